package web

import (
	"cmp"
	"fmt"

	"tidemark/internal/observe/timeline"
)

// nextDeletion returns the earliest deletion in any partition, summed over those where it falls in the same minute.
func (v *view) nextDeletion() (next timeline.Deletion) {
	// As an unsigned number, "not by time" sorts last.
	minute := func(d timeline.Deletion) uint64 { return uint64(d.DueMs) / uint64(timeline.Minute) }
	for _, p := range v.parts {
		d := p.deletion
		order := cmp.Compare(minute(d), minute(next))
		if order == 0 && d.DueMs < 0 {
			order = cmp.Compare(d.Growth, next.Growth)
		}
		switch {
		case d.Segments == 0:
		case next.Segments == 0 || order < 0:
			next = d
		case order == 0:
			next.Segments, next.Bytes, next.UpTo = next.Segments+d.Segments, next.Bytes+d.Bytes, max(next.UpTo, d.UpTo)
		}
	}
	return next
}

func (v *view) deletionText(d timeline.Deletion) string {
	switch {
	case d.DueMs == 0:
		return size(d.Bytes) + " will be deleted by the next pass"
	case d.DueMs < 0:
		return fmt.Sprintf("%s will be deleted once its partition has grown by %s", size(d.Bytes), size(d.Growth))
	}
	return size(d.Bytes) + " will be deleted " + v.moment(d.DueMs)
}

func (v *view) retention() {
	v.Put(`<section class="card"><h2>Retention</h2>`)
	cfg := v.parts[0].log.Config()
	if d := v.nextDeletion(); d.Segments == 0 {
		v.Put("<p>Nothing is deleted by age or size.")
	} else {
		v.Put("<p>%v because of %v: %v, with records up to %v.", v.deletionText(d), d.Reason,
			phrase.Count(int64(d.Segments), "segment"), v.moment(d.UpTo))
		if d.DueMs > 0 && d.Growth > 0 {
			v.Put(" That happens earlier if the partition grows by %v.", size(d.Growth))
		}
	}
	v.Put("%v %v</p>\n", when(cfg.CleanupPolicy.Compact(), " Compaction keeps the last record of each key."),
		v.parts[0].RetentionNote)
	if cfg.CleanupPolicy.Delete() {
		limit := func(n int64, format func(int64) string) string {
			if n < 0 {
				return "no limit"
			}
			return format(n)
		}
		v.Put(`<div class="tiles">`)
		v.Tile(limit(cfg.RetentionMs, phrase.Span), "retention.ms")
		v.Tile(limit(cfg.RetentionBytes, size), "retention.bytes")
		v.Put("</div>")
	}
	v.Put("</section>\n")
}
