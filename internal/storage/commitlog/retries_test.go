package commitlog

import (
	"errors"
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// retryLog has six batches of producer 1, with two records each and other batches between them.
type retryLog struct {
	*testLog
	first   int32
	offsets []int64
}

func newRetryLog(t *testing.T, cfg Config, first int32) *retryLog {
	w := &retryLog{testLog: newTestLog(t, cfg), first: first}
	must.Succeed(t, w.open())
	t.Cleanup(func() { _ = w.log.Close() })
	for i := range 6 {
		for range 30 {
			must.Value(w.append(record.None, 2, []row{{ts: w.nowMs}, {ts: w.nowMs}, {ts: w.nowMs}}))
		}
		w.offsets = append(w.offsets, must.Value(w.send(i, 0)).BaseOffset)
	}
	w.log.UpdateHighWatermark(w.log.EndOffset())
	return w
}

func (w *retryLog) send(i int, maxBytes int64) (AppendInfo, error) {
	return w.sendRecords((w.first+int32(2*i))&math.MaxInt32, maxBytes)
}

func (w *retryLog) sendRecords(sequence int32, maxBytes int64) (AppendInfo, error) {
	return w.log.AppendSearching(maxBytes, func() (AppendInfo, error) {
		return w.log.AppendAsLeader(newBatch(record.None, 1, sequence, []row{{ts: w.nowMs}, {ts: w.nowMs}}), AppendOptions{})
	})
}

func (w *retryLog) restart(t *testing.T) {
	must.Succeed(t, w.close())
	must.Succeed(t, w.open())
}

func (w *retryLog) wantStored(t *testing.T, batches ...int) {
	t.Helper()
	for _, i := range batches {
		if info, err := w.send(i, RetrySearchBytes); err != nil || !info.Duplicate || info.BaseOffset != w.offsets[i] {
			t.Errorf("batch %d: %+v, %v; want offset %d", i, info, err, w.offsets[i])
		}
	}
}

func (w *retryLog) wantRemoved(t *testing.T, i int) {
	t.Helper()
	info, err := w.send(i, RetrySearchBytes)
	if err != nil || !info.Duplicate || info.BaseOffset != -1 || info.LastOffset <= w.offsets[i] {
		t.Errorf("batch %d: %+v, %v; want a duplicate without an offset", i, info, err)
	}
}

func (w *retryLog) wantOutOfOrder(t *testing.T, sequence int32) {
	t.Helper()
	info, err := w.sendRecords(sequence&math.MaxInt32, RetrySearchBytes)
	if !errors.As(err, new(*producerstate.OutOfOrderSequenceError)) {
		t.Errorf("sequence %d: %+v, %v; want it to be out of order", sequence, info, err)
	}
}

func TestRetriesAfterRestart(t *testing.T) {
	for _, cfg := range []Config{DefaultConfig(), smallConfig()} {
		for _, first := range []int32{0, math.MaxInt32 - 4} {
			t.Run(fmt.Sprint(cfg.SegmentBytes, first), func(t *testing.T) {
				w := newRetryLog(t, cfg, first)
				w.restart(t)
				w.wantStored(t, 3, 1, 2, 4, 5)
				w.restart(t)
				w.wantOutOfOrder(t, first+7) // overlaps two batches
				w.wantOutOfOrder(t, first)   // cannot be in flight
			})
		}
	}
}

func TestRetrySearchContinuesAfterItsLimit(t *testing.T) {
	w := newRetryLog(t, DefaultConfig(), 0)
	w.restart(t)
	for tries := range w.log.EndOffset() {
		info, err := w.send(1, 1)
		if errors.As(err, new(*producerstate.SearchNeededError)) {
			continue
		}
		if err != nil || info.BaseOffset != w.offsets[1] || tries < 4 {
			t.Errorf("after %d tries: %+v, %v", tries, info, err)
		}
		return
	}
	t.Error("the search does not end")
}

func TestRetriesAfterTruncation(t *testing.T) {
	w := newRetryLog(t, smallConfig(), 0)
	must.Succeed(t, w.log.TruncateTo(w.offsets[5]))
	w.wantStored(t, 0, 1, 2, 3, 4)
	if info, err := w.send(5, RetrySearchBytes); err != nil || info.Duplicate {
		t.Errorf("the truncated batch: %+v, %v", info, err)
	}
}

func TestRetryOfDeletedBatch(t *testing.T) {
	w := newRetryLog(t, DefaultConfig(), 0)
	must.Succeed(t, w.log.SetStartOffset(w.offsets[3]))
	w.restart(t)
	w.wantOutOfOrder(t, 4) // the log would look the same if this batch had been overtaken
	w.wantStored(t, 3, 4, 5)
}

func TestRetriesAroundCorruptBatch(t *testing.T) {
	w := newRetryLog(t, DefaultConfig(), 0)
	slice := must.Value(w.log.Read(w.offsets[3], ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: math.MaxInt64}))
	pos := slice.Pos + record.HeaderSize
	slice.Release()
	must.Succeed(t, w.close())
	f := must.Value(w.fs.OpenFile(testDir+"/00000000000000000000.log", os.O_RDWR, 0))
	must.Value(f.WriteAt([]byte{0xff}, pos))
	must.Succeed(t, errors.Join(f.Close(), w.open()))
	w.wantStored(t, 1, 2)
	w.wantRemoved(t, 3)
	w.wantStored(t, 4, 5)
	w.nowMs += defaultProducerExpirationMs
	w.wantOutOfOrder(t, 6) // the producer may have expired before its next batch
}

func TestOvertakenBatchIsNotAcknowledged(t *testing.T) {
	w := newRetryLog(t, smallConfig(), 10)
	must.Succeed(t, w.log.TruncateTo(w.offsets[1]))
	must.Succeed(t, w.log.SetStartOffset(6))
	w.restart(t)
	w.wantOutOfOrder(t, 8)

	w.log.ExpireProducers(time.UnixMilli(math.MaxInt64 / 2))
	must.Succeed(t, w.log.SetStartOffset(w.log.EndOffset()))
	must.Value(w.sendRecords(20, 0))
	w.wantOutOfOrder(t, 18)
	w.restart(t)
	w.wantOutOfOrder(t, 18)
}
