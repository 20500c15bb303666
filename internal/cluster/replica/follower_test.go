package replica

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// files returns the content of the partition's files whose names contain part.
func (n *node) files(part string) (all []string) {
	entries, err := n.disk.ReadDir("/data/a-0")
	n.w.must(err)
	for _, e := range entries {
		if strings.Contains(e.Name(), part) {
			data, err := vfs.ReadFile(n.disk, "/data/a-0/"+e.Name())
			n.w.must(err)
			all = append(all, string(data))
		}
	}
	return all
}

func TestNewFollowerKeepsRecordsAboveItsHighWatermark(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(3)
	w.nodes[1].fetch()
	w.nodes[1].expectHighWatermark(0)
	w.elect(2, 1, 2)
	w.publish()
	if w.nodes[1].p.log.EndOffset() != 3 {
		t.Error("the follower truncated without asking its leader")
	}
}

// A log is reopened when its full disk has space again.
func TestReopenedLogKeepsItsHighWatermark(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(3)
	w.expectEqual()
	for _, n := range w.nodes {
		n.expectHighWatermark(3)
		w.must(n.p.reopen(n.p.log, 0))
		n.expectHighWatermark(3)
	}
}

// The followers have the records, but not yet the high watermark that covers them. The next leader dies too, so the
// last broker would lose them if it had truncated to its own mark.
func TestLeaderDiesRightAfterEachAcknowledgement(t *testing.T) {
	w, rounds := newTestCluster(t, 0), trial.Count(500, 20)
	for range rounds {
		leader := w.leader()
		info, stored, err := leader.produce(2, record.DefaultBuilderOptions())
		w.must(err)
		for i, acknowledged := int32(0), false; !acknowledged; i++ {
			w.nodes[i%3].fetch()
			acknowledged, err = leader.p.Replicated(info.LeaderEpoch, info.LastOffset)
			w.must(err)
		}
		w.crash(leader.id, 1)
		w.publish()
		w.crash(w.leader().id, 1)
		w.expectEqual()
		if w.leader().batches(info.LastOffset)[info.LastOffset] != string(stored) {
			t.Fatalf("offset %d was acknowledged and is lost", info.LastOffset)
		}
	}
}

func TestResponsesThatMustNotBeAppended(t *testing.T) {
	for name, spoil := range map[string]func(*testCluster, record.Batch){
		"batch of a later epoch": func(_ *testCluster, b record.Batch) { b.SetLeaderEpoch(2) },
		"damaged batch":          func(_ *testCluster, b record.Batch) { b[len(b)-2]++ },
		"new leader":             func(w *testCluster, _ record.Batch) { w.elect(2, 0, 1, 2) },
		"own election":           func(w *testCluster, _ record.Batch) { w.elect(1, 0, 1, 2) },
	} {
		w := newTestCluster(t, 0)
		w.leader().write(3)
		f := w.nodes[1].fetcher()
		x, _ := f.plan()
		response := w.leader().serve(x.request).(*kmsg.FetchResponse)
		spoil(w, response.Topics[0].Partitions[0].RecordBatches)
		w.publish()
		f.finish(x, response, nil)
		if w.nodes[1].p.log.EndOffset() != 0 {
			t.Errorf("%s: appended", name)
		}
		w.expectEqual()
	}
}

func TestLogStartInsideABatch(t *testing.T) {
	for _, start := range []int64{3, 5, 7, 25, 26} {
		w := newTestCluster(t, 0)
		l := w.leader()
		l.write(5)
		w.expectEqual()
		l.write(20, 1)
		w.run(1)
		_, err := l.p.DeleteRecords(start)
		w.must(err)
		w.run(1)
		if low, _ := l.p.LowWatermark(); low != 0 {
			t.Errorf("start %d: low watermark %d while a live follower lags", start, low)
		}
		w.expectEqual()
		if low, _ := l.p.LowWatermark(); low != start || w.nodes[2].p.log.StartOffset() != start {
			t.Errorf("start %d: low watermark %d", start, low)
		}
	}
}

func TestUncleanElectionKeepsTheTruncatedRecords(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(1)
	w.expectEqual()
	w.leader().write(slices.Repeat([]int{10}, 12)...)
	w.run(1)
	before := strings.Join(w.nodes[1].files(".log"), "")
	w.elect(2, 2)
	w.expectEqual()
	n := w.nodes[1]
	if n.batches(0)[0]+strings.Join(n.files("cut-"), "") != before || n.Replication.UncleanTruncations.Load() != 1 {
		t.Errorf("%d cut files do not hold the lost records, or the truncation was not counted", len(n.files("cut-")))
	}
}

func TestDeletedRecordsAreNotReportedAsLost(t *testing.T) {
	for highWatermark, wantReports := range map[int64]int64{1: 0, 4: 1} {
		w := newTestCluster(t, 0)
		n := w.leader()
		n.write(1)
		w.expectEqual()
		n.write(1, 1, 1)
		n.p.setHighWatermark(n.p.log, highWatermark)
		w.elect(2, 1, 2)
		w.publish()
		w.leader().write(1, 1, 1)
		w.nodes[1].catchUp()
		w.must(w.leader().deleteRecords(3))

		// A follower that cannot fetch adopts the log start offset. The next leader has not learned that offset, so it
		// reports that the logs diverge at offset 1.
		if !n.p.adoptStart(w.partition.LeaderEpoch, 3) {
			t.Fatal("the follower did not adopt the log start offset")
		}
		w.elect(1, 1, 2)
		w.expectEqual()
		truncations, reports := n.Replication.Truncations.Load(), n.Replication.UncleanTruncations.Load()
		if truncations != 1 || reports != wantReports {
			t.Errorf("high watermark %d: %d truncations and %d reports of a loss; want 1 and %d", highWatermark,
				truncations, reports, wantReports)
		}
	}
}

func TestOnlyCommittedRecordsWaitForSpaceToBeSaved(t *testing.T) {
	for name, fillDisk := range map[string]func(*node){
		"too little free space": func(n *node) { n.p.log.Space().Short = func(int64) bool { return true } },
		"failed write": func(n *node) {
			n.fault.Store(new(faultfs.Func(func(op faultfs.Op, name string) error {
				if op == faultfs.WriteAt && strings.Contains(name, "cut-") {
					return syscall.ENOSPC
				}
				return nil
			})))
		},
	} {
		for committed, wantEnd := range map[bool]int64{false: 1, true: 4} {
			w := newTestCluster(t, 0)
			n := w.leader()
			n.write(1)
			w.expectEqual()
			n.write(3)
			n.p.acknowledgedEnd = 4
			if committed {
				n.p.setHighWatermark(n.p.log, 4)
			}
			fillDisk(n)
			w.elect(2, 2)
			w.publish()
			n.fetch()
			if end, saved := n.p.log.EndOffset(), len(n.files("cut-")); end != wantEnd || saved > 0 {
				t.Errorf("%s, committed %t: the log ends at %d, with %d cut files", name, committed, end, saved)
			}
			if !committed && n.p.log.Space().Awaited() > 0 {
				t.Errorf("%s: the log still reports that it waits for space", name)
			}
			n.p.log.Space().Short = nil
			n.fault.Store(nil)
			w.expectEqual()
			if saved := len(n.files("cut-")) > 0; saved != committed {
				t.Errorf("%s, committed %t: saved %t once the disk has room", name, committed, saved)
			}
		}
	}
}

// A producer repeats its batch after each change of leader. Half of the first attempts are truncated.
func TestProducerStateFollowsTruncations(t *testing.T) {
	w := newTestCluster(t, 0)
	for sequence := range int32(100) {
		o, copied := record.BuilderOptions{ProducerID: 7, BaseSequence: sequence}, sequence%2 == 0
		_, _, err := w.leader().produce(1, o)
		w.must(err)
		next := w.nodes[(w.partition.Leader+1)%3]
		if copied {
			next.catchUp()
		}
		for range 1 + w.rand.IntN(3) {
			w.elect((w.partition.Leader+1)%3, 0, 1, 2)
			w.publish()
			for _, n := range w.nodes {
				n.catchUp()
			}
		}
		info, _, err := w.leader().produce(1, o)
		if err != nil || info.BaseOffset != int64(sequence) || info.Duplicate != copied {
			t.Fatalf("sequence %d: %+v, %v", sequence, info, err)
		}
		for _, n := range w.nodes {
			n.catchUp()
		}
	}
	w.expectEqual()
}

func TestFollowerWritesTheFilesOfItsLeader(t *testing.T) {
	w := newTestCluster(t, 0)
	l, f := w.leader(), w.nodes[1]
	w.config.Log.MessageTimestampType = record.LogAppendTime
	l.p.reconfigure(w.config)
	f.p.reconfigure(w.config)
	for i := range int32(30) {
		w.pass(time.Millisecond)
		o := record.BuilderOptions{ProducerID: int64(i / 2), BaseSequence: i % 2, Transactional: true}
		_, _, err := l.produce(1, o)
		w.must(err)
		o.BaseSequence = -1
		marker, err := record.EndTxnMarker(o, baseTime, record.EndTxn{Commit: i%3 == 0})
		w.must(err)
		_, err = l.p.Append(marker, AppendOptions{Origin: commitlog.OriginCoordinator, LeaderEpoch: NoEpoch})
		w.must(err)
	}
	w.expectEqual()
	read, err := f.p.Read(ReadRequest{LastFetchedEpoch: NoEpoch, Replica: Consumer, AnyReplica: true, MaxBytes: 1000,
		Isolation: commitlog.ReadCommitted})
	read.Slice.Release()
	if err != nil || read.LastStableOffset != 60 || len(read.Slice.AbortedTxns) < 4 {
		t.Errorf("read_committed on the follower: %+v, %v", read, err)
	}
	w.must(errors.Join(l.p.log.Close(), f.p.log.Close()))
	for _, kind := range []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch"} {
		if want := l.files(kind); len(want) == 0 || !slices.Equal(f.files(kind), want) {
			t.Errorf("the %s files differ", kind)
		}
	}
}

func TestFollowerWithSmallerSegments(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(1, 1, 1, 30, 1, 1)
	w.config.Log.SegmentBytes = 200
	w.nodes[1].p.reconfigure(w.config)
	w.expectEqual()
}

func TestRetentionOnAFollowerWhoseClockIsAhead(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(50, 50)
	w.expectEqual()
	w.leader().write(50, 50)
	f := w.nodes[1]
	f.catchUp()
	_, err := f.p.log.DeleteOldSegments(w.now.AddDate(1, 0, 0))
	if start := f.p.log.StartOffset(); err != nil || start != 0 {
		t.Errorf("the log starts at %d (%v), but the leader's at 0", start, err)
	}
	w.expectEqual()
	if start := w.leader().p.log.StartOffset(); start != 0 {
		t.Errorf("the leader's log starts at %d", start)
	}
}

// The rejected response spans two leader epochs, which must not confuse the next attempt.
func TestFollowerOnAFullDisk(t *testing.T) {
	w := newTestCluster(t, 0)
	l, f := w.leader(), w.nodes[1]
	l.write(2)
	w.expectEqual()
	l.write(2)
	w.elect(0, 0, 1, 2)
	w.publish()
	l.write(2)
	f.fault.Store(new(faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.WriteAt && strings.HasSuffix(name, ".log") {
			return syscall.ENOSPC
		}
		return nil
	})))
	w.run(1)
	w.expectISR(0)
	w.pass(time.Minute)
	if x, _ := f.fetcher().plan(); x == nil || !x.requested[0].polling {
		t.Error("the follower does not ask for the leader's log start offset")
	}
	w.pass(2 * time.Second)
	if f.fetch() || !f.p.Health().Stalled || l.Replication.ISRExpands.Load() != 0 {
		t.Errorf("the follower still fetches: %+v", f.p.Health())
	}
	f.fault.Store(nil)
	w.expectEqual()
	if got, want := f.files("leader-epoch"), l.files("leader-epoch"); !slices.Equal(got, want) || f.p.Health().Stalled {
		t.Errorf("leader epochs %q, want %q; %+v", got, want, f.p.Health())
	}
}

func TestPowerLossLeavesNoHole(t *testing.T) {
	for seed := range trial.Seeds(t, 20) {
		w := newTestCluster(t, seed)
		w.leader().write(slices.Repeat([]int{5}, 30)...)
		w.expectEqual()
		w.crash(1, 0.8)
		w.expectEqual()
		if start := w.nodes[1].p.log.StartOffset(); start != 0 {
			t.Errorf("seed %d: the log starts at %d", seed, start)
		}
	}
}

// The second batch keeps its checksum, but now claims the offsets of the first.
func TestPowerLossZeroesABaseOffset(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(2, 2, 2)
	w.expectEqual()
	f, err := w.nodes[1].disk.OpenFile("/data/a-0/00000000000000000000.log", os.O_WRONLY, 0)
	w.must(err)
	_, err = f.WriteAt(make([]byte, len(w.leader().batches(0)[1])+8), 0)
	w.must(errors.Join(err, f.Close()))
	w.crash(1, 1)
	w.expectEqual()
	if !slices.Equal(w.nodes[1].files(".log")[:1], w.leader().files(".log")) {
		t.Error("the segment differs from the leader's")
	}
}

func TestDivergenceBelowALogStartThatACrashUndid(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(2) // no other broker gets it
	w.elect(1, 1, 2)
	w.publish()
	w.leader().write(2, 2, 2)
	w.run(2)
	_, err := w.leader().p.DeleteRecords(4)
	w.must(err)
	w.setISR(1)
	w.crash(1, 1)
	w.expectEqual()
}

func TestConsumersOnAFollower(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(2)
	w.expectEqual()
	w.leader().write(2)
	w.elect(0, 0, 1, 2)
	w.publish()
	f := w.nodes[1]
	f.catchUp()
	read := func(r ReadRequest) ([]byte, error) {
		r.LeaderEpoch, r.LastFetchedEpoch, r.MaxBytes = 1, NoEpoch, 1000
		result, err := f.p.Read(r)
		defer result.Slice.Release()
		data, readErr := result.Slice.Bytes()
		return data, errors.Join(err, readErr)
	}
	for offset, want := range map[int64]string{0: f.batches(0)[1], 2: "", 4: ""} {
		if got, err := read(ReadRequest{Offset: offset, Replica: Consumer, AnyReplica: true}); err != nil ||
			!bytes.Equal(got, []byte(want)) {
			t.Errorf("offset %d: %d bytes, %v, want %d", offset, len(got), err, len(want))
		}
	}
	if _, err := read(ReadRequest{Offset: 5, Replica: Consumer, AnyReplica: true}); w.code(err) != 1 {
		t.Errorf("past the end: %v", err)
	}
	for _, f.cluster.Standby = range []bool{false, true} {
		_, oldFetch := read(ReadRequest{Replica: Consumer})
		found, latest := f.p.ListOffset(OffsetQuery{Timestamp: Latest, Replica: Consumer, LeaderEpoch: 1})
		end, epoch := f.p.EpochEnd(1, 1)
		for _, err := range []error{oldFetch, latest, epoch} {
			if errors.Is(err, ErrNotLeader) == f.cluster.Standby || err == nil && (found.Offset != 2 || end.EndOffset != 4) {
				t.Errorf("standby %v: %+v, %+v, %v", f.cluster.Standby, found, end, err)
			}
		}
		if _, err := read(ReadRequest{Replica: 2, AnyReplica: true}); !errors.Is(err, ErrNotLeader) {
			t.Errorf("another follower: %v", err)
		}
	}
}

func TestFetchersShareAndRotatePartitions(t *testing.T) {
	w := newTestCluster(t, 0)
	second := w.partition
	second.PartitionID = 1
	w.records = append(w.records, &second)
	w.publish()
	w.leader().write(1)
	n := w.nodes[1]
	n.fetch() // answers only partition 0
	w.pass(time.Second)
	if x, _ := n.fetcher().plan(); len(x.requested) != 2 || x.requested[0].partition.ID != 1 {
		t.Error("the partition that got nothing does not come first")
	}
	w.settings.Fetchers = 2
	w.records = append(w.records, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker,
		Name: "num.replica.fetchers", Value: new("2")})
	w.publish()
	if len(n.cluster.fetchers) != 2 {
		t.Errorf("%d fetchers, want 2", len(n.cluster.fetchers))
	}
	w.expectEqual()
	w.records = append(w.records, &metadata.RemoveTopicRecord{TopicID: second.TopicID})
	w.publish()
	if len(n.cluster.fetchers)+len(n.cluster.assigned) != 0 {
		t.Error("fetchers outlive the topic")
	}
}
