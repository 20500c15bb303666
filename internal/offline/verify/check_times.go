package verify

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/human"
	"tidemark/internal/storage/format/layout"
)

// futureTimes reports the first segment with a timestamp in the future. The later ones cause no further harm.
func (v *verifier) futureTimes(p *partitionCheck) []Finding {
	if v.o.NowMs <= 0 || p.target.IsMetadata() {
		return nil
	}
	for i := range p.reports {
		r := &p.reports[i]
		if !human.InFuture(r.largest.Timestamp, v.o.NowMs) {
			continue
		}
		found := findings{target: p.target}
		found.add(Finding{
			Severity: Warning, Kind: FutureTime, File: filepath.Join(p.target.Dir, layout.FileName(r.Base, layout.Log)),
			Pos: -1, Offset: r.largest.Offset, Base: r.Base,
			What: fmt.Sprintf("future timestamp: the batch that ends here has a timestamp %s in the future",
				human.FormatDuration(r.largest.Timestamp-v.o.NowMs)),
			Breaks: "timestamp lookups stop at this record, and time-based retention keeps this segment and all later ones",
			Repair: "none: fix the producer's clock; message.timestamp.after.max.ms rejects such records",
		})
		return found.list
	}
	return nil
}
