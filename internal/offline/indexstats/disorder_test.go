package indexstats

import (
	"strings"
	"testing"

	"tidemark/record"
)

func TestOnlyAnEarlyRecordGetsAppendTimeAdvice(t *testing.T) {
	for name, c := range map[string]struct {
		minutes []int64
		after   int64
		early   bool
	}{
		"one early record":    {[]int64{500, 501, 540, 502, 503}, 2, true},
		"two early records":   {[]int64{500, 540, 501, 550, 502, 503}, 3, true},
		"backfill":            {[]int64{500, 501, 100, 101, 102}, 1, false},
		"backfill at a start": {[]int64{500, 100, 101}, 0, false},
		"late events":         {[]int64{500, 510, 490, 505, 480}, 1, false},
	} {
		var d Disorder
		for i, minute := range c.minutes {
			h := record.Header{LastOffset: int64(i), MaxTimestamp: minute * 60_000, ProducerID: int64(70 + i), SizeBytes: 100}
			d.Follow(h)
			d.Raise(h, func() int64 { return h.LastOffset })
		}
		fix := d.Largest.Fix()
		if !strings.Contains(fix, RecordName(c.after, ProducerOf(record.Header{ProducerID: 70 + c.after}))) ||
			strings.Contains(fix, "LogAppendTime") != c.early || strings.HasSuffix(fix, AppendTimeAdvice) != c.early {
			t.Errorf("%s: %s", name, fix)
		}
	}
}
