package logdir

import (
	"errors"
	"maps"
	"slices"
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

func TestUnchangedCheckpointsAreRarelyWritten(t *testing.T) {
	const points, starts = "/data/" + checkpoint.RecoveryPointFile, "/data/" + checkpoint.LogStartOffsetFile
	writes, scheduler := map[string]int{}, &byHand{}
	fsys := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, name string) error {
		if file := strings.TrimSuffix(name, ".tmp"); op == faultfs.WriteAt && (file == points || file == starts) {
			writes[file]++
		}
		return nil
	}))
	s := openSet(t, testOptions(fsys, scheduler, "/data"))
	log, err := s.Create(checkpoint.TopicPartition{Topic: "a"}, [16]byte{1}, commitlog.DefaultConfig())
	must(t, err)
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
	expect("ten runs", 10, map[string]int{points: 1, starts: 1})
	expect("the eleventh", 1, map[string]int{points: 1, starts: 1})
	appendOne(t, log, "v")
	appendOne(t, log, "v")
	must(t, log.Flush())
	expect("after a flush", 1, map[string]int{points: 1})
	must(t, log.SetStartOffset(1))
	expect("after a deletion", 1, map[string]int{starts: 1})
	must(t, s.Close(1))
}

func TestCleanerPassMakesNoListOfOtherLogs(t *testing.T) {
	s := openSet(t, testOptions(stoppedDisk(t, 3), &byHand{}, "/data"))
	log, err := s.Log(checkpoint.TopicPartition{Topic: "a", Partition: 1})
	must(t, err)
	config := log.Config()
	config.CleanupPolicy = commitlog.CleanupCompact
	log.UpdateConfig(config)
	if got := s.cleanable(true); cap(got) != 1 || got[0].Log != log || len(s.cleanable(false)) != 3 {
		t.Errorf("got the compacted logs %v in room for %d, want only a-1", got, cap(got))
	}
	must(t, s.Close(2))
}

func TestListOfCompactedLogsFollowsChanges(t *testing.T) {
	s := openSet(t, testOptions(stoppedDisk(t, 2), &byHand{}, "/data"))
	expect := func(when string, want ...string) {
		t.Helper()
		for range 2 { // the second list comes from the cache
			var got []string
			list := s.listCompacted()
			for _, p := range list {
				got = append(got, p.Name.String())
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
			clear(list)
		}
	}
	expect("at the start")
	compact := commitlog.DefaultConfig()
	compact.CleanupPolicy = commitlog.CleanupCompact
	old, err := s.Log(checkpoint.TopicPartition{Topic: "a", Partition: 1})
	must(t, err)
	old.UpdateConfig(compact)
	expect("new policy", "a-1")
	fresh := checkpoint.TopicPartition{Topic: "b"}
	_, err = s.Create(fresh, [16]byte{2}, compact)
	must(t, err)
	expect("new partition", "a-1", "b-0")
	must(t, s.Delete(fresh))
	expect("deleted partition", "a-1")
	s.fail(s.all()[0], errors.New("the disk is gone"))
	expect("offline directory")
}

func TestIdleJobsDoNotVisitPartitions(t *testing.T) {
	s := openSet(t, testOptions(stoppedDisk(t, 2), &byHand{}, "/data"))
	var saved savedOffsets
	visits := 0
	run := func(times int) {
		for range times {
			must(t, saved.write(s, "/data/file", idleSkips, func() checkpoint.Offsets {
				visits++
				return checkpoint.Offsets{}
			}))
		}
	}
	if run(1 + idleSkips); visits != 1 {
		t.Errorf("%d visits without a change, want 1", visits)
	}
	run(1)
	log, err := s.Log(checkpoint.TopicPartition{Topic: "a"})
	must(t, err)
	log.UpdateConfig(log.Config())
	if run(3); visits != 3 {
		t.Errorf("%d visits, want 3: the first, that of the forced write, and one after the change", visits)
	}
	must(t, s.Close(2))
}

func TestHighWatermarksStale(t *testing.T) {
	disk := stoppedDisk(t, 2)
	s := openSet(t, testOptions(disk, &byHand{}, "/data"))
	expectStale := func(when string) {
		t.Helper()
		before := s.HighWatermarksStale()
		s.WriteHighWatermarks(func(checkpoint.TopicPartition) (int64, bool) { return 1, true })
		if after := s.HighWatermarksStale(); !before || after {
			t.Errorf("%s: stale is %t before the write and %t after it", when, before, after)
		}
	}
	expectStale("at the start")
	must(t, s.Delete(checkpoint.TopicPartition{Topic: "a"}))
	expectStale("deleted partition")
	must(t, disk.Remove("/data/"+checkpoint.HighWatermarkFile))
	expectStale("missing file")
	must(t, s.Close(2))
}
