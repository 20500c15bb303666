package commitlog

import (
	"errors"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// newCompactedReplica has the segments 0 and 4, and ends at offset 7. It does not flush after a roll.
func newCompactedReplica(t *testing.T) *replicaLog {
	r := newReplica(t, 0)
	r.configure(func(c *Config) { c.CleanupPolicy = CleanupCompact })
	r.log.o.Background = func(func()) {}
	must.Succeed(t, r.fetchTo(7))
	return r
}

func TestCompactedReplicaFindsRecordsLostInACrash(t *testing.T) {
	for want, left := range [][]byte{nil, leaderBatch(t, 0)} {
		r := newCompactedReplica(t)
		r.kill()
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(0, layout.Log), left))
		if end := r.opened().log.EndOffset(); end != int64(want) {
			t.Errorf("the log ends at %d, but lacks offset %d", end, want)
		}
	}
}

func TestGapsOfCompactionSurviveCrashes(t *testing.T) {
	for name, makeGap := range map[string]func(*Log) error{
		"own": func(l *Log) error {
			return l.Commit(logview.Edit{Old: l.view.Load().segments[:1],
				New: []*segment.Segment{replacement(t, l, 0, leaderBatch(t, 1))}})
		},
		"the leader's": func(l *Log) error {
			cfg := l.Config()
			cfg.SegmentBytes = 100 // the next batch begins a segment
			l.UpdateConfig(cfg)
			return errors.Join(l.Replicate(leaderBatch(t, 11), 99, 0), l.Replicate(leaderBatch(t, 12), 99, 0))
		},
	} {
		r := newCompactedReplica(t)
		must.Succeed(t, makeGap(r.log))
		want := r.log.EndOffset()
		for range 2 {
			r.kill()
			if end := r.opened().log.EndOffset(); end != want {
				t.Errorf("%s: the log ends at %d, want %d", name, end, want)
			}
		}
	}
}
