package logdir

import (
	"math"
	"math/rand/v2"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Each case begins with a log that syncs each append and is listed, and ends with a power loss.
func TestSyncedLogsAfterAPowerLoss(t *testing.T) {
	const epoch = 7
	tp := kafka.TopicPartition{Topic: "t"}
	withFlushMessages := func(n int64) commitlog.Config {
		c := commitlog.DefaultConfig()
		c.FlushMessages = n
		return c
	}
	always := func(kafka.TopicPartition) bool { return true }
	never := func(kafka.TopicPartition) bool { return false }
	relax := func(t *testing.T, log *commitlog.Log) {
		log.UpdateConfig(withFlushMessages(math.MaxInt64))
		appendOne(t, log, "unsynced")
	}
	for name, c := range map[string]struct {
		change    func(*testing.T, *Manager, *commitlog.Log)
		lastEpoch int64
		synced    bool
		end       int64
	}{
		"unchanged":        {func(*testing.T, *Manager, *commitlog.Log) {}, epoch, true, 1},
		"another run":      {func(*testing.T, *Manager, *commitlog.Log) {}, epoch + 1, false, 1},
		"out of sync":      {func(_ *testing.T, s *Manager, _ *commitlog.Log) { s.RecordSyncedLogs(8, never) }, 8, true, 1},
		"unsynced appends": {func(t *testing.T, _ *Manager, log *commitlog.Log) { relax(t, log) }, epoch, false, 1},
		"config without an append": {func(_ *testing.T, _ *Manager, log *commitlog.Log) {
			log.UpdateConfig(withFlushMessages(2))
		}, epoch, true, 1},
		"synced again": {func(t *testing.T, s *Manager, log *commitlog.Log) {
			relax(t, log)
			log.UpdateConfig(withFlushMessages(1))
			s.RecordSyncedLogs(epoch, always)
		}, epoch, true, 2},
		"synced again but out of sync": {func(t *testing.T, s *Manager, log *commitlog.Log) {
			relax(t, log)
			log.UpdateConfig(withFlushMessages(1))
			s.RecordSyncedLogs(epoch, never)
		}, epoch, false, 1},
		"recreated": {func(t *testing.T, s *Manager, _ *commitlog.Log) {
			must.Succeed(t, s.Delete(tp))
			must.Value(s.Create(tp, kafka.UUID{2}, withFlushMessages(1)))
		}, epoch, false, 0},
		"malformed": {func(t *testing.T, s *Manager, _ *commitlog.Log) {
			must.Succeed(t, vfs.WriteFileAtomic(s.opts.FS, "/d/"+layout.SyncedLogsFile, []byte(`{"brokerEpoch":7,`)))
		}, epoch, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			o := testOptions(disk, &byHand{}, "/d")
			o.GroupCommit = true
			s := openManager(t, o)
			log := must.Value(s.Create(tp, kafka.UUID{1}, withFlushMessages(1)))
			appendOne(t, log, "v")
			s.RecordSyncedLogs(epoch, always)
			c.change(t, s, log)

			o = testOptions(disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0), &byHand{}, "/d")
			o.LastBrokerEpoch = func() int64 { return c.lastEpoch }
			s = openManager(t, o)
			var end int64
			if log, err := s.Log(tp); err == nil {
				end = log.EndOffset()
			}
			if got := s.AppendsSynced(tp); got != c.synced || end != c.end {
				t.Errorf("the log ends at %d, and is listed: %t; want %d and %t", end, got, c.end, c.synced)
			}
		})
	}
}

func TestNoListWithoutSyncedLogs(t *testing.T) {
	disk := vfs.NewMem()
	s := openManager(t, testOptions(disk, &byHand{}, "/d"))
	must.Value(s.Create(kafka.TopicPartition{Topic: "t"}, kafka.UUID{1}, commitlog.DefaultConfig()))
	s.RecordSyncedLogs(7, func(kafka.TopicPartition) bool { return true })
	if exists(t, disk, "/d/"+layout.SyncedLogsFile) {
		t.Error("the file was written")
	}
}
