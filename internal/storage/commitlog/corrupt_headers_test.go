package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Positions of the lowest byte of two fields in a batch header.
const leaderEpochByte, producerIDByte = 15, 50

// logWithEpochs is like agedLog, but is replicated, and has one batch of producer 4 for each given leader epoch.
func logWithEpochs(t *testing.T, epochs ...int32) (w *testLog, batches [][]byte) {
	cfg := DefaultConfig()
	cfg.SegmentIndexBytes = 240
	w = newTestLog(t, cfg)
	w.replicated = true
	must.Succeed(t, w.open())
	for i, epoch := range epochs {
		batch := newBatch(record.None, 4, int32(2*i), []row{{ts: w.nowMs}, {ts: w.nowMs}})
		_, err := w.log.AppendAsLeader(batch, AppendOptions{LeaderEpoch: epoch})
		must.Succeed(t, err)
		batch, err = readBytes(w.log, int64(2*i), 1)
		must.Succeed(t, err)
		batches = append(batches, batch)
		if i == 5 {
			must.Succeed(t, w.log.Roll())
		}
	}
	w.highWatermark = w.log.EndOffset()
	w.log.UpdateHighWatermark(w.highWatermark)
	w.nowMs += 60_000
	return w, batches
}

// detectAndRepair expects that reads find one bad batch, and that all batches can be read after a repair.
func detectAndRepair(t *testing.T, l *Log, batches [][]byte, bad int) {
	t.Helper()
	l.Attach(Role{Leads: true, HasPeers: true})
	must.Succeed(t, checkReadsAround(l, batches[:6], bad, 0))
	fetch := func(_ context.Context, offset int64) ([]byte, error) { return batches[offset/2], nil }
	_, err := l.Restorer().Repair(t.Context(), oneSource(l.EndOffset(), fetch), nil)
	must.Succeed(t, err)
	must.Succeed(t, checkReadsAround(l, batches[:6], -1, 0))
}

func TestFlippedEpochIsRepairedAfterACrash(t *testing.T) {
	epochs := []int32{0, 0, 1, 1, 4, 4, 4}
	for _, n := range []int{6, 7} { // with six batches, the last segment is empty
		for bad := range 6 {
			for bit := range 4 {
				t.Run(fmt.Sprintf("batch %d of %d, bit %d", bad, n, bit), func(t *testing.T) {
					w, batches := logWithEpochs(t, epochs[:n]...)
					want := w.log.Epochs()
					w.kill()
					must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), int64(bad*len(batches[0])+leaderEpochByte), bit))
					must.Succeed(t, w.open())
					if got := w.log.Epochs(); !slices.Equal(got, want) {
						t.Fatalf("epochs %v, want %v", got, want)
					}
					detectAndRepair(t, w.log, batches, bad)
				})
			}
		}
	}
}

func TestReplicaConfirmsABatchAgainstAWrongEpochCache(t *testing.T) {
	w, batches := logWithEpochs(t, 0, 0, 0, 1, 1, 1)
	_, err := w.log.epochs.Note(1, 4)
	must.Succeed(t, err)
	detectAndRepair(t, w.log, batches, 2)
	w.nowMs += 60_000
	must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
}

func TestRecoveryCompletesAStaleEpochCheckpoint(t *testing.T) {
	w, _ := logWithEpochs(t, 0, 0, 0, 0, 0, 1, 2, 3)
	want := w.log.Epochs()
	w.kill()
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, w.log.path(checkpoint.LeaderEpochFile), checkpoint.FormatEpochs(want[:1])))
	must.Succeed(t, w.open())
	if got := w.log.Epochs(); !slices.Equal(got, want) {
		t.Errorf("epochs %v, want %v", got, want)
	}
}

func TestRestoredEpochsOmitARaisedOne(t *testing.T) {
	for _, bad := range []int{0, 1, 3, 5} {
		w, batches := logWithEpochs(t, 0, 0, 1, 1, 1, 1, 2)
		must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), int64(bad*len(batches[0])+leaderEpochByte), 6))
		if got, err := leaderepoch.Restore(w.mem, w.log.Dir(), nil); err != nil || !slices.Equal(got, w.log.Epochs()) {
			t.Errorf("batch %d: epochs %v, want %v: %v", bad, got, w.log.Epochs(), err)
		}
	}
}

// Either flip gives the epochs 0, 0, 1, 0, 1, 1, and without the checkpoint nothing shows which batch is wrong.
func TestAmbiguousEpochIsNotServedAfterTheCheckpointIsLost(t *testing.T) {
	for bad, epochs := range map[int][]int32{2: {0, 0, 0, 0, 1, 1, 1}, 3: {0, 0, 1, 1, 1, 1, 1}} {
		w, batches := logWithEpochs(t, epochs...)
		want := w.log.Epochs()
		must.Succeed(t, w.close(), w.mem.Remove(testDir+"/"+checkpoint.LeaderEpochFile))
		must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), int64(bad*len(batches[0])+leaderEpochByte), 0))
		must.Succeed(t, w.open())
		if got, err := readBytes(w.log, int64(2*bad), 1); err == nil {
			t.Errorf("batch %d is served with epoch %d", bad, record.Batch(got).Header().LeaderEpoch)
		}
		fetch := func(_ context.Context, offset int64) ([]byte, error) { return batches[offset/2], nil }
		for offset := range w.log.EndOffset() {
			_, _ = readBytes(w.log, offset, 1) // finds the other batch
		}
		must.Value(w.log.Restorer().Repair(t.Context(), oneSource(w.log.EndOffset(), fetch), nil))
		must.Succeed(t, checkReadsAround(w.log, batches[:6], -1, 0))
		if got := w.log.Epochs(); !slices.Equal(got, want) {
			t.Errorf("batch %d: epochs %v, want %v", bad, got, want)
		}
	}
}

func TestTruncationDoesNotReplayACorruptHeader(t *testing.T) {
	w, batches := logWithEpochs(t, 0, 0, 0, 0)
	must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), int64(len(batches[0])+producerIDByte), 0))
	must.Succeed(t, w.log.TruncateTo(6))
	if got, corrupt := w.log.ActiveProducers(), w.log.CorruptRanges(); len(got) != 1 || len(corrupt) != 1 {
		t.Errorf("producers %+v, corruption %+v", got, corrupt)
	}
}

// Kafka replays headers without verifying them, so its snapshots can have such a producer.
func TestRepairRemovesAProducerThatIsNotInTheLog(t *testing.T) {
	repairWithExtraProducer(t, CleanupDelete)
	repairWithExtraProducer(t, CleanupCompact)
}

func TestRepairKeepsAProducerWhoseBatchesWereCompacted(t *testing.T) {
	r := newReplicaOf(t, logOf("..aA..........."), 15)
	must.Succeed(t, r.close())
	corruptBatch(t, r.testLog, 0, 1, inRecord)
	r.opened().repairCompacted(1, 2, 3)
	if stored, _ := r.log.readSnapshot(4); len(stored) != 1 || len(r.log.ActiveProducers()) != 1 {
		t.Errorf("snapshot %+v, producers %+v", stored, r.log.ActiveProducers())
	}
}

func repairWithExtraProducer(t *testing.T, policy CleanupPolicy) {
	w, batches := logWithEpochs(t, 0, 0, 0, 0, 0, 0)
	w.cfg.CleanupPolicy = policy
	stored := slices.Repeat(w.log.ActiveProducers(), 2)
	stored[1].ProducerID++
	must.Succeed(t, w.close())
	name := w.log.path(producerstate.SnapshotName(12))
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, producerstate.EncodeSnapshot(stored)))
	must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), producerIDByte, 0))
	must.Succeed(t, w.open())
	detectAndRepair(t, w.log, batches, 0)
	if stored, _ = w.log.readSnapshot(12); len(stored) != 1 || len(w.log.ActiveProducers()) != 1 {
		t.Errorf("snapshot %+v, producers %+v", stored, w.log.ActiveProducers())
	}
}

// No neighbor has the epoch of the last batch, so only the other replica can show that the checkpoint is stale.
func TestConfirmedEpochIsNotReportedAgain(t *testing.T) {
	w, batches := logWithEpochs(t, 0, 0, 0, 0, 0, 1)
	stale := checkpoint.FormatEpochs(w.log.Epochs()[:1])
	w.kill()
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, w.log.path(checkpoint.LeaderEpochFile), stale))
	must.Succeed(t, w.open())
	must.Succeed(t, w.log.AssignEpoch(2))
	detectAndRepair(t, w.log, batches, 5)
	w.nowMs += 60_000
	must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
}

// Reads do not verify what was just appended, and no checksum covers the base offset.
func TestBatchesReportsAnOffsetThatGoesBack(t *testing.T) {
	r := newReplica(t, 3)
	must.Succeed(t, r.mem.FlipBit(segmentPath(0, layout.Log), int64(len(leaderBatch(t, 0)))+7, 0))
	var last error
	for _, err := range r.log.Batches(t.Context(), Span{To: 3}) {
		last = err
	}
	if last == nil {
		t.Error("the corruption was not reported")
	}
}

// A restart and a truncation take the largest timestamp from unverified headers. A corrupt one must not put the next
// entry of the time index out of order, which would take the log directory offline.
func TestLogStaysWritableWithACorruptMaxTimestamp(t *testing.T) {
	const inMaxTimestamp = 36
	for name, event := range map[string]func(*replicaLog) error{
		"restart":    func(r *replicaLog) error { return errors.Join(r.close(), r.open()) },
		"truncation": func(r *replicaLog) error { return r.log.TruncateReplica(8, false) },
	} {
		for corrupt := range int64(8) {
			t.Run(fmt.Sprint(name, "/", corrupt), func(t *testing.T) {
				r := newReplica(t, 0)
				for offset, ts := range []int64{1, 2, 3, 4, 5, 6, 6, 6, 7} {
					replicate(t, r.log, fetched(int64(offset), t0+ts, 0))
				}
				pos := corrupt*int64(len(fetched(0, t0, 0))) + inMaxTimestamp
				must.Succeed(t, errors.Join(r.mem.FlipBit(segmentPath(0, layout.Log), pos, 0), event(r)))
				replicate(t, r.log, fetched(r.log.EndOffset(), t0+8, 0))
				must.Succeed(t, r.log.Roll())
			})
		}
	}
}
