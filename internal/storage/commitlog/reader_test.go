package commitlog_test

import (
	"math/rand/v2"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/test/golden"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// TestReaderResults opens every golden directory, the corrupt ones too, for reading only: it must open, answer as the
// same directory opened by a broker after a clean shutdown where that one opens, and write nothing.
func TestReaderResults(t *testing.T) {
	for _, c := range trial.Sample(4, golden.Cases(t)) {
		for _, tree := range []golden.Tree{golden.Dir0, golden.Before, golden.After} {
			if !c.Has(tree) {
				continue
			}
			t.Run(c.Name+"/"+string(tree), func(t *testing.T) {
				fsys := vfs.NewMem()
				dir := "/data/" + c.PartitionName()
				c.CopyTo(t, fsys, tree, dir)
				before := fsys.String()
				log, err := commitlog.OpenReader(commitlog.Options{
					FS: fsys, Dir: dir, Topic: c.Info.Topic, Config: commitlog.DefaultConfig(),
				})
				if err != nil {
					t.Fatal(err)
				}
				defer log.Close()
				compareReader(t, c, tree, fsys, dir, log)
				if after := fsys.String(); after != before {
					t.Errorf("the directory was changed:\n%s\nbefore:\n%s", after, before)
				}
			})
		}
	}
}

func compareReader(t *testing.T, c golden.Case, tree golden.Tree, fsys *vfs.Mem, dir string, log *commitlog.Reader) {
	var times []int64
	if !c.Refused() {
		for _, q := range c.ListOffsets(t) {
			if q.Query >= 0 {
				times = append(times, q.Query)
			}
		}
	}
	answers := func(l *commitlog.Reader) (out []commitlog.TimestampOffset) {
		for _, ts := range times {
			f, _, err := l.OffsetForTime(ts, l.EndOffset(), nil)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, f)
		}
		return out
	}
	got := answers(log)
	twin := fsys.CrashClone(rand.New(rand.NewPCG(1, 1)), 1)
	open, err := commitlog.Open(commitlog.Options{
		FS: twin, Dir: dir, Topic: c.Info.Topic, Config: commitlog.DefaultConfig(),
		LastRun: recovery.LastRun{Clean: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer open.Abandon() //nolint:errcheck // thrown away
	want := answers(&open.Reader)
	for i, ts := range times {
		if got[i] != want[i] && !(tree == golden.Before && want[i] == commitlog.TimestampOffset{}) {
			t.Errorf("time %d: %+v, opened for writing %+v", ts, got[i], want[i])
		}
	}
}
