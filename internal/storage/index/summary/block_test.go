package summary

import (
	"math"
	"testing"

	"tidemark/record"
)

func TestSmallestTimestampOfAHeader(t *testing.T) {
	const gzip, logAppendTime = 1, 8
	for name, c := range map[string]struct {
		h    record.Header
		want int64
	}{
		"no record":               {record.Header{Magic: 2, MaxTimestamp: 7}, math.MaxInt64},
		"one record":              {record.Header{Magic: 2, Count: 1, MaxTimestamp: 7}, 7},
		"one record, maybe older": {record.Header{Magic: 2, Count: 1, MaxTimestamp: -1}, Unknown},
		"two records":             {record.Header{Magic: 2, Count: 2, MaxTimestamp: 7}, Unknown},
		"LogAppendTime":           {record.Header{Magic: 2, Count: 2, MaxTimestamp: 7, Attributes: logAppendTime}, 7},
		"magic 1":                 {record.Header{Magic: 1, Count: 1, MaxTimestamp: 7}, 7},
		"magic 1, compressed":     {record.Header{Magic: 1, Count: -1, MaxTimestamp: 7, Attributes: gzip}, Unknown},
		"magic 0":                 {record.Header{Count: 1, MaxTimestamp: -1}, -1},
	} {
		if got := BatchOf(c.h, 0).Smallest; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
