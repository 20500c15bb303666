package logdir

import (
	"math/rand/v2"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// If all replicas counted as lost after a power loss, their partition would stay without a leader.
func TestPowerLossDoesNotMakeAReplicaLost(t *testing.T) {
	for name, deletedSegments := range map[string]int{"new log": 0, "after retention": 5} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			o := testOptions(disk, &byHand{}, "/a", "/b")
			o.Replicated = true
			s := openManager(t, o)
			e := ExpectedLog{Partition: kafka.TopicPartition{Topic: "t"}, TopicID: kafka.UUID{1},
				Directory: s.Directories()[0].ID}
			log := must.Value(s.Create(e.Partition, e.TopicID, commitlog.DefaultConfig()))
			for i := range deletedSegments {
				if i > 0 {
					must.Succeed(t, log.Roll())
				}
				appendOne(t, log, "v")
				must.Succeed(t, log.Flush())
			}
			log.UpdateHighWatermark(log.EndOffset())
			log.Attach(commitlog.Role{Leads: true, HasPeers: log.HasPeers()})
			if n := must.Value(log.DeleteOldSegments(time.Now().AddDate(10, 0, 0))); n != deletedSegments {
				t.Fatalf("retention deleted %d segments, want %d", n, deletedSegments)
			}
			for seed := range uint64(50) {
				if err := inventory(t, disk.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5)).Check(e); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		})
	}
}
