package commitlog

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier/upload"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// testJobs holds the background jobs of an open testLog, which run only when a test calls them.
type testJobs struct {
	keys        *keyindexer.Indexer
	keyRequests int
	preparer    upload.Preparer
	scrubber    scrub.Scrubber
	rereadAfter time.Duration
}

// changed is Options.Changed.
func (w *testLog) changed(l *Log, found segment.Finding) {
	if found.Kind == segment.IndexesUnchecked {
		w.buildIndexes(func() { scrub.CheckIndexes(l, found.Segment) })
	}
	if w.keys.Changed(l, found) {
		w.keyRequests++
	}
}

func (w *testLog) scrub(budget int64) (read int64, done bool, err error) {
	o := scrub.Options{RereadAfter: w.rereadAfter, Clock: w.clock, Reread: &w.log.o.Metrics.Reread}
	return w.scrubber.Step(w.log, budget, o)
}

// appendSeal writes a seal as data format 4 did, without the flag that its transaction index was checked.
func (w *testLog) appendSeal(seal segment.Seal) error {
	name, body := w.log.path(verification.File), seal.AppendTo(nil)
	body[48] &^= 2
	data := binary.BigEndian.AppendUint32(must.Value(vfs.ReadFile(w.fs, name)), uint32(len(body)))
	data = binary.BigEndian.AppendUint32(data, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return vfs.WriteFileAtomic(w.fs, name, append(data, body...))
}
