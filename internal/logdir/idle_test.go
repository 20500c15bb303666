package logdir

import (
	"maps"
	"strings"
	"testing"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestHighWatermarksAreWrittenOnlyAfterAChange(t *testing.T) {
	const file = "/data/" + checkpoint.HighWatermarkFile
	writes := 0
	fsys := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.WriteAt && strings.HasPrefix(name, file) {
			writes++
		}
		return nil
	}))
	s := openSet(t, testOptions(fsys, &byHand{}, "/data"))
	hw := int64(0)
	expect := func(when string, want checkpoint.Offsets) {
		t.Helper()
		writes = 0
		for range 3 {
			s.WriteHighWatermarks(func(checkpoint.TopicPartition) (int64, bool) { return hw, true })
		}
		if got, err := checkpoint.ReadOffsets(fsys, file); err != nil || writes != 1 || !maps.Equal(got, want) {
			t.Errorf("%s: %d writes left %v, want one write of %v (%v)", when, writes, got, want, err)
		}
	}
	expect("at the start", nil)
	tp := checkpoint.TopicPartition{Topic: "a"}
	_, err := s.Create(tp, [16]byte{1}, commitlog.DefaultConfig())
	must(t, err)
	expect("new partition", checkpoint.Offsets{tp: 0})
	hw = 5
	expect("new high watermark", checkpoint.Offsets{tp: 5})
	must(t, fsys.Remove(file))
	expect("missing file", checkpoint.Offsets{tp: 5})
	must(t, s.Delete(tp))
	expect("deleted partition", nil)
	must(t, s.Close(1))
}
