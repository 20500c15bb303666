package logdir

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// replicaKind says whether a log belongs to a cluster, and whether it is the only replica of its partition.
type replicaKind struct{ inCluster, sole bool }

// open loads a log directory in which every partition has the given cleanup policy.
func (k replicaKind) open(t *testing.T, fsys vfs.FS, policy commitlog.CleanupPolicy) *Manager {
	t.Helper()
	o := testOptions(fsys, &byHand{}, "/one")
	o.Replicated, o.Settings.Cleaner = k.inCluster, cleaner.Config{DedupeBufferBytes: 1 << 20, LoadFactor: 0.9}
	config := commitlog.DefaultConfig()
	config.SegmentBytes, config.CleanupPolicy = 400, policy
	s := must.Value(Open(o))
	must.Succeed(t, s.Format("testcluster", 1))
	must.Succeed(t, s.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment {
		return Assignment{Assigned: true, Sole: k.sole, Config: config}
	}))
	return s
}

func (k replicaKind) lead(log *commitlog.Log) {
	if k.inCluster {
		log.Attach(commitlog.Role{Leads: true, HasPeers: !k.sole})
	}
	log.UpdateHighWatermark(log.EndOffset())
}

// diskWithKeys returns a disk on which everything is durable, also the verification records. Each key has a segment.
func (k replicaKind) diskWithKeys(t *testing.T, keys string) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem()
	s := k.open(t, disk, commitlog.CleanupDelete)
	log := must.Value(s.Create(partitionA, kafka.UUID{1}, commitlog.DefaultConfig()))
	k.lead(log)
	for _, key := range keys {
		appendKey(t, log, string(key), strings.Repeat("v", 100))
		must.Succeed(t, log.Roll())
	}
	must.Succeed(t, s.Close(-1))
	disk.SyncAll()
	return disk
}

func (k replicaKind) interruptedCompactions(t *testing.T, keys string, shares ...float64) []*vfs.Mem {
	t.Helper()
	return logtest.CrashesBefore(faultfs.Rename, k.diskWithKeys(t, keys), shares, func(fsys vfs.FS) {
		s := k.open(t, fsys, commitlog.CleanupCompact)
		k.lead(must.Value(s.Log(partitionA)))
		if !s.Cleaner().Pass(t.Context()) {
			t.Fatal("not compacted")
		}
	})
}

func (k replicaKind) wantIntact(t *testing.T, disk *vfs.Mem, policy commitlog.CleanupPolicy, end int) {
	t.Helper()
	copied := disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 1)
	log := must.Value(k.open(t, copied, policy).Log(partitionA))
	if log.HasHoles() || log.EndOffset() != int64(end) {
		t.Fatalf("policy %v: the log ends at %d, with the holes %v, after a start on:\n%v", policy, log.EndOffset(),
			log.Holes(), disk)
	}
}

// The cleaner writes its checkpoint last, so after an interruption, only the cleanup policy still explains the gaps.
// That policy may have changed by the next startup.
func TestInterruptedCompactionLeavesNoHoles(t *testing.T) {
	const keys = "abbbbb"
	for _, kind := range []replicaKind{{sole: true}, {inCluster: true, sole: true}, {inCluster: true}} {
		t.Run(fmt.Sprintf("%+v", kind), func(t *testing.T) {
			for _, disk := range kind.interruptedCompactions(t, keys, 0, 0.5, 1) {
				kind.wantIntact(t, disk, commitlog.CleanupCompact, len(keys))
				kind.wantIntact(t, disk, commitlog.CleanupDelete, len(keys))
			}
		})
	}
}

func TestInterruptedRecoveryOfACompactionLeavesNoHoles(t *testing.T) {
	const keys = "abbb"
	kind := replicaKind{sole: true}
	restart := func(fsys vfs.FS) { kind.open(t, fsys, commitlog.CleanupDelete) }
	for _, killed := range kind.interruptedCompactions(t, keys, 1) {
		for _, disk := range logtest.CrashesBefore(faultfs.Remove, killed, []float64{0, 0.5, 1}, restart) {
			kind.wantIntact(t, disk, commitlog.CleanupDelete, len(keys))
		}
	}
}
