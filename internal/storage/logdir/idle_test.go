package logdir

import (
	"maps"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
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
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	hw := int64(0)
	expect := func(when string, want checkpoint.Offsets) {
		t.Helper()
		writes = 0
		for range 3 {
			s.WriteHighWatermarks(func(kafka.TopicPartition) (int64, bool) { return hw, true })
		}
		if got, err := checkpoint.ReadOffsets(fsys, file); err != nil || writes != 1 || !maps.Equal(got, want) {
			t.Errorf("%s: %d writes left %v, want one write of %v (%v)", when, writes, got, want, err)
		}
	}
	expect("at the start", nil)
	tp := kafka.TopicPartition{Topic: "a"}
	log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
	must.Succeed(t, err)
	expect("new partition", checkpoint.Offsets{tp: 0})
	hw = appendOne(t, log, "v") + 1
	expect("new high watermark", checkpoint.Offsets{tp: 1})
	must.Succeed(t, fsys.Remove(file))
	expect("missing file", checkpoint.Offsets{tp: 1})
	must.Succeed(t, s.Delete(tp))
	expect("deleted partition", nil)
	must.Succeed(t, s.Close(1))
}

func TestUnchangedCheckpointsAreNotWritten(t *testing.T) {
	const points, starts = "/data/" + checkpoint.RecoveryPointFile, "/data/" + checkpoint.LogStartOffsetFile
	writes, scheduler := map[string]int{}, &byHand{}
	fsys := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
		if file := strings.TrimSuffix(name, ".tmp"); op == faultfs.WriteAt && (file == points || file == starts) {
			writes[file]++
		}
		return nil
	}))
	s := openManager(t, testOptions(fsys, scheduler, "/data"))
	log, err := s.Create(kafka.TopicPartition{Topic: "a"}, kafka.UUID{1}, commitlog.DefaultConfig())
	must.Succeed(t, err)
	expect := func(when string, runs int, want map[string]int) {
		t.Helper()
		clear(writes)
		for range runs {
			for _, task := range scheduler.every {
				task()
			}
		}
		if !maps.Equal(writes, want) {
			t.Errorf("%s: got the writes %v, want %v", when, writes, want)
		}
	}
	expect("twenty runs", 20, map[string]int{points: 1, starts: 1})
	appendOne(t, log, "v")
	appendOne(t, log, "v")
	must.Succeed(t, log.Flush())
	expect("after a flush", 1, map[string]int{points: 1})
	must.Succeed(t, log.SetStartOffset(1))
	expect("after a deletion", 1, map[string]int{starts: 1})
	must.Succeed(t, s.Close(1))
}

func TestCleanerPassMakesNoListOfOtherLogs(t *testing.T) {
	s := openManager(t, testOptions(stoppedDisk(t, 3), &byHand{}, "/data"))
	log, err := s.Log(kafka.TopicPartition{Topic: "a", Partition: 1})
	must.Succeed(t, err)
	config := log.Config()
	config.CleanupPolicy = commitlog.CleanupCompact
	log.UpdateConfig(config)
	if got := s.cleanable(true); cap(got) != 1 || got[0].Log != log || len(s.cleanable(false)) != 3 {
		t.Errorf("got the compacted logs %v in room for %d, want only a-1", got, cap(got))
	}
	must.Succeed(t, s.Close(2))
}
