package dataloss

import (
	"testing"

	"tidemark/internal/storage/format/checkpoint"
)

func TestManifestAfterAnotherBroker(t *testing.T) {
	for name, c := range map[string]struct {
		segments   []int64
		firstDirty int64
		lost       bool
	}{
		"removed segment":          {[]int64{0, 20}, 20, true},
		"compaction":               {[]int64{0, 30}, 30, false},
		"interrupted compaction":   {[]int64{0, 20, 30}, 20, false},
		"retention of all records": {[]int64{30}, 0, false},
	} {
		l := Log{Clean: true, Segments: c.segments, FirstDirty: c.firstDirty, Others: []string{checkpoint.LeaderEpochFile},
			Manifest: Manifest{CompactedTo: 20, Sizes: map[int64]int64{0: 100, 10: 100}}}
		gaps, err := l.Gaps(nil, func(int) (int64, error) { return 100, nil },
			func(i int) (int64, error) { return l.Segments[i] + 5, nil })
		if lost := len(gaps) > 0 || l.Start().Certain; err != nil || lost != c.lost {
			t.Errorf("%s: gaps %v, start %v, error %v", name, gaps, l.Start(), err)
		}
	}
}
