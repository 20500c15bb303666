package replica

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// partitionDir is the partition's directory on the disk of a stopped broker.
type partitionDir struct {
	w     *testCluster
	disk  *vfs.Mem
	bases []int64
}

func (f partitionDir) path(i int, kind string) string {
	return "/data/a-0/" + layout.FileName(f.bases[(i+len(f.bases))%len(f.bases)], kind)
}

func (f partitionDir) remove(prefix string) {
	entries, err := f.disk.ReadDir("/data/a-0")
	f.w.must(err)
	for _, e := range entries {
		if name := "/data/a-0/" + e.Name(); strings.HasPrefix(name, prefix) {
			f.w.must(f.disk.Remove(name))
		}
	}
}

// change replaces the bytes of segment i, which counts from the end if it is negative.
func (f partitionDir) change(i int, change func([]byte) []byte) {
	data, err := vfs.ReadFile(f.disk, f.path(i, layout.Log))
	f.w.must(err)
	file, err := f.disk.OpenFile(f.path(i, layout.Log), os.O_WRONLY|os.O_TRUNC, 0)
	f.w.must(err)
	_, err = file.WriteAt(change(data), 0)
	f.w.must(err)
	f.w.must(file.Close())
}

func emptied([]byte) []byte    { return nil }
func torn(b []byte) []byte     { return b[:len(b)-7] }
func halved(b []byte) []byte   { return b[:12+int(b[11])] } // keeps the first batch
func zeroed(b []byte) []byte   { return append(b[:len(b)-20], make([]byte, 20)...) }
func allZeros(b []byte) []byte { return make([]byte, len(b)) }

// losses are the ways in which a stopped replica can lose records. atEnd says that the log then ends earlier.
var losses = []struct {
	name  string
	atEnd bool
	lose  func(partitionDir)
}{
	{"all segments", true, func(f partitionDir) { f.remove("/data/a-0/0") }},
	{"all files", true, func(f partitionDir) { f.remove("/data/a-0/") }},
	{"last segment", true, func(f partitionDir) { f.remove(f.path(-1, "")) }},
	{"last log file", true, func(f partitionDir) { f.remove(f.path(-1, layout.Log)) }},
	{"last segment and epochs", true, func(f partitionDir) {
		f.remove(f.path(-1, ""))
		f.remove("/data/a-0/" + checkpoint.LeaderEpochFile)
	}},
	{"last emptied", true, func(f partitionDir) { f.change(-1, emptied) }},
	{"last shortened", true, func(f partitionDir) { f.change(-1, halved) }},
	{"last torn", true, func(f partitionDir) { f.change(-1, torn) }},
	{"last batch damaged", true, func(f partitionDir) { f.change(-1, zeroed) }},
	{"last zeroed", true, func(f partitionDir) { f.change(-1, allZeros) }},
	{"last two emptied", true, func(f partitionDir) { f.change(-1, emptied); f.change(-2, emptied) }},
	{"first segment", false, func(f partitionDir) { f.remove(f.path(0, "")) }},
	{"first segment, seals and epochs", false, func(f partitionDir) {
		f.remove(f.path(0, ""))
		f.remove("/data/a-0/" + verification.File)
		f.remove("/data/a-0/" + checkpoint.LeaderEpochFile)
	}},
	{"middle segment and seals", false, func(f partitionDir) {
		f.remove(f.path(1, ""))
		f.remove("/data/a-0/" + verification.File)
	}},
	{"repaired last segment", false, func(f partitionDir) {
		f.change(-1, func(b []byte) []byte { return b[len(halved(b)):] })
		f.remove(f.path(-1, layout.OffsetIndex))
		f.w.must(vfs.WriteFileAtomic(f.disk, "/data/a-0/"+layout.HoleMarkerName(f.bases[len(f.bases)-1]), nil))
	}},
	{"all but the last", false, func(f partitionDir) {
		for i := range len(f.bases) - 1 {
			f.remove(f.path(i, ""))
		}
	}},
	{"first emptied", false, func(f partitionDir) { f.change(0, emptied) }},
	{"middle segment", false, func(f partitionDir) { f.remove(f.path(1, "")) }},
	{"middle log file", false, func(f partitionDir) { f.remove(f.path(2, layout.Log)) }},
	{"middle emptied", false, func(f partitionDir) { f.change(1, emptied) }},
	{"middle shortened", false, func(f partitionDir) { f.change(1, halved) }},
	{"middle torn", false, func(f partitionDir) { f.change(1, torn) }},
}

// stopWithSegments fills the partition and stops broker 1.
func stopWithSegments(t *testing.T, clean bool) (*testCluster, partitionDir) {
	w := newTestCluster(t, 0)
	w.leader().write(slices.Repeat([]int{5}, 38)...)
	w.expectEqual()
	return w, w.stop(1, clean)
}

// stop ends a broker with everything flushed, sealed and checkpointed. Unless clean is set, it leaves no clean shutdown
// marker.
func (w *testCluster) stop(id int32, clean bool) partitionDir {
	n := w.nodes[id]
	f := partitionDir{w: w, disk: n.disk}
	segments, err := n.p.log.Segments()
	w.must(err)
	for _, s := range segments {
		f.bases = append(f.bases, s.BaseOffset)
	}
	n.CheckpointHighWatermarks()
	w.must(n.opts.Dirs.Close(5))
	if !clean {
		w.must(n.disk.Remove("/data/" + checkpoint.CleanShutdownFile))
	}
	w.fence(id)
	return f
}

// survey returns what the broker would report to the controller about its log.
func (f partitionDir) survey(sole bool) error {
	dirs, err := logdir.Open(logdir.Options{FS: f.disk, Dirs: []string{"/data"}, Clock: f.w.clock})
	f.w.must(err)
	defer func() { f.w.must(dirs.Close(-1)) }()
	v, err := dirs.Inventory()
	f.w.must(err)
	return v.Check(logdir.ExpectedLog{Partition: kafka.TopicPartition{Topic: "a"}, TopicID: f.w.partition.TopicID,
		BrokerEpoch: -1, Sole: sole})
}

func TestReplicaFetchesWhatItHasLost(t *testing.T) {
	for _, c := range losses {
		for _, clean := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/clean=%t", c.name, clean), func(t *testing.T) {
				w, f := stopWithSegments(t, clean)
				w.must(f.survey(false))
				c.lose(f)
				if f.survey(false) == nil {
					t.Error("the log counts as whole")
				}
				w.start(1, f.disk)
				w.expectEqual()
				w.elect(1, 0, 1, 2)
				w.expectEqual()
				for _, n := range w.nodes {
					if got := len(n.batches(0)); got != 38 {
						t.Errorf("broker %d has %d of 38 batches", n.id, got)
					}
				}
				w.elect(0, 0, 1, 2)
				w.publish()
				w.must(w.stop(1, true).survey(false))
			})
		}
	}
}

// A follower learns of a commit only with its next fetch, so its checkpoint lags.
func TestLossAboveTheHighWatermarkCounts(t *testing.T) {
	w, f := stopWithSegments(t, true)
	w.must(checkpoint.WriteOffsets(f.disk, "/data/"+checkpoint.HighWatermarkFile, checkpoint.Offsets{{Topic: "a"}: 5}))
	f.change(-1, halved)
	if f.survey(false) == nil {
		t.Error("the log counts as whole")
	}
}

// A replica keeps its later records and finds its holes again at every startup, even as the leader. They become a part
// of the log when no other replica is left.
func TestHolesOutlastTheOtherReplicas(t *testing.T) {
	for _, c := range losses {
		if c.atEnd {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			w, f := stopWithSegments(t, true)
			c.lose(f)
			w.start(1, f.disk)
			_, _, err := new(scrub.Scrubber).Step(w.nodes[1].p.log, 1<<30, scrub.Options{})
			w.must(err)
			if w.stop(1, true).survey(false) == nil {
				t.Error("the second start takes the log for whole")
			}
			w.elect(1, 1)
			w.start(1, f.disk)
			if end := w.nodes[1].p.log.EndOffset(); end != 38*5 {
				t.Errorf("the leader's log ends at %d", end)
			}
			p := w.nodes[1].p
			if !p.log.HasHoles() || p.log.StartOffset() != 0 {
				t.Errorf("the leader has accepted the loss, and starts at %d", p.log.StartOffset())
			}
			alone := p.State()
			alone.Replicas = []int32{1}
			w.must(p.apply(alone))
			if !p.log.HasHoles() || w.stop(1, true).survey(false) == nil {
				t.Error("the only replica has accepted the loss")
			}
		})
	}
}

// A replica without others keeps the rules of a single node: it stays online, and only the lost offsets fail.
func TestSoleReplicaReusesNoOffset(t *testing.T) {
	for _, c := range losses {
		_, f := stopWithSegments(t, true)
		c.lose(f)
		if err := f.survey(true); err != nil && !strings.HasSuffix(err.Error(), "has no segment") {
			t.Errorf("%s: the survey says %v", c.name, err)
		}
		log, err := commitlog.Open(commitlog.Options{FS: f.disk, Files: filecache.New(f.disk, 100), Dir: "/data/a-0",
			Topic: "a", Config: f.w.config.Log, FindHoles: true, Kind: recovery.OnlyReplica,
			LastRun: recovery.LastRun{Clean: true, RecoveryPoint: 38 * 5}})
		f.w.must(err)
		if end := log.EndOffset(); end != 38*5 {
			t.Errorf("%s: the log ends at %d", c.name, end)
		}
		_, _, err = new(scrub.Scrubber).Step(log, 1<<30, scrub.Options{})
		f.w.must(err)
		if _, found := log.FirstCorruption(); !found && !strings.HasPrefix(c.name, "repaired") {
			t.Errorf("%s: reads skip the lost offsets", c.name)
		}
	}
}

func TestDeletedSegmentsAreNoHoles(t *testing.T) {
	w, f := stopWithSegments(t, true)
	w.start(1, f.disk)
	w.expectEqual()
	w.elect(1, 0, 1, 2)
	w.publish()
	n := w.nodes[1]
	var disks []*vfs.Mem
	n.onRename(func() { disks = append(disks, n.disk.CrashClone(newRand(0), 1), n.disk.CrashClone(newRand(0), 0)) })
	config := w.config.Log
	config.RetentionBytes = 1500
	n.p.log.UpdateConfig(config)
	if deleted, err := n.p.log.DeleteOldSegments(w.now); deleted == 0 || err != nil {
		t.Fatalf("retention deleted %d segments: %v", deleted, err)
	}
	for _, f.disk = range append(disks, n.disk.CrashClone(newRand(0), 1)) {
		w.must(f.survey(false))
	}
}

func (n *node) onRename(call func()) {
	n.fault.Store(new(faultfs.Func(func(op faultfs.Op, _ string) error {
		if op == faultfs.Rename {
			call()
		}
		return nil
	})))
}

// A follower that fetches its log again gets the gaps of its leader, even where it had a segment of its own.
func TestGapsOfTheLeaderAreNoHoles(t *testing.T) {
	w, f := stopWithSegments(t, true)
	leader := w.stop(0, true)
	leader.remove(leader.path(1, ""))
	w.elect(0, 0)
	w.start(0, leader.disk)
	w.nodes[0].p.log.AcceptHoles()
	f.remove("/data/a-0/0")
	w.start(1, f.disk)
	w.run(1)
	if log := w.nodes[1].p.log; log.StartOffset() != 0 || log.EndOffset() != 38*5 {
		t.Fatalf("the follower has the range %d to %d", log.StartOffset(), log.EndOffset())
	}
	w.must(w.stop(1, true).survey(false))
}

// The start offset belongs to an earlier topic of that name, and no other file shows that.
func TestReplicaIgnoresAStartOffsetBeyondItsEnd(t *testing.T) {
	w, f := stopWithSegments(t, false)
	w.must(checkpoint.WriteOffsets(f.disk, "/data/"+checkpoint.LogStartOffsetFile, checkpoint.Offsets{{Topic: "a"}: 555}))
	w.start(1, f.disk)
	w.expectEqual()
	if got := len(w.nodes[1].batches(0)); got != 38 {
		t.Errorf("the replica has %d of 38 batches", got)
	}
}

// The follower's segments end at a gap of its leader, and it is the last replica in sync when it is killed.
func TestCopiedGapsAreNoLossesOfACrash(t *testing.T) {
	w, f := stopWithSegments(t, true)
	leader := w.stop(0, true)
	leader.remove(leader.path(1, ""))
	w.elect(0, 0)
	w.start(0, leader.disk)
	w.nodes[0].p.log.AcceptHoles()
	f.remove("/data/a-0/0")
	w.start(1, f.disk)
	w.run(1)
	w.elect(1, 1)
	w.crash(1, 1)
	if end := w.nodes[1].p.log.EndOffset(); end != 38*5 {
		t.Errorf("the log ends at %d", end)
	}
}
