package commitlog

import (
	"errors"
	"slices"
	"testing"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestLastStableOffsetFollowsEveryChange(t *testing.T) {
	l := newReplica(t, 5).log
	want := func(err error, highWatermark, want int64) {
		t.Helper()
		if got := l.LastStableOffset(highWatermark); got != want || err != nil {
			t.Fatalf("last stable offset %d, %v, want %d", got, err, want)
		}
	}
	for offset := int64(5); offset <= 8; offset++ { // the marker at 8 is not replicated yet
		want(l.Replicate(leaderBatch(t, offset), 99, 0), offset+1, 5)
	}
	want(nil, 4, 4)
	l.UpdateHighWatermark(9)
	want(nil, 9, 9)
	want(l.TruncateTo(8), 8, 5)
	want(l.SetStartOffset(6), 8, 6)
	want(l.Replicate(slices.Concat(leaderBatch(t, 8), leaderBatch(t, 9)), 99, 9), 10, 10)
	want(l.Replicate(leaderBatch(t, 10), 99, 9), 11, 10)
	want(l.TruncateFully(20), 20, 20)
}

func TestFirstReadFindsTheAbortInAnySegment(t *testing.T) {
	stopped := newReplica(t, 25)
	must.Succeed(t, stopped.close())
	for offset := int64(0); offset < 25; offset += 5 {
		l := stopped.clone(t).opened().log
		s, err := l.Read(offset, ReadOptions{MinOneBatch: true, UpTo: 25, Isolation: ReadCommitted})
		s.Release()
		want := index.AbortedTxn{
			ProducerID: offset / 5, FirstOffset: offset, LastOffset: offset + 3, LastStableOffset: offset + 4,
		}
		if !slices.Contains(s.AbortedTxns, want) {
			t.Errorf("%v, %v, want %v", s.AbortedTxns, err, want)
		}
	}
}

// A late write that opened a transaction would never get a marker.
func TestOnlyAVerifiedWriteOpensATransaction(t *testing.T) {
	l := newReplica(t, 0).log
	l.ConfigureProducers(0, true)
	write := func(epoch int16, sequence int32, verified bool, want error) {
		t.Helper()
		b := record.NewBuilder(record.BuilderOptions{ProducerEpoch: epoch, BaseSequence: sequence, Transactional: true})
		must.Succeed(t, b.Append(1, nil, nil, nil))
		if _, err := l.AppendAsLeader(b.Bytes(), AppendOptions{VerifiedTransaction: verified}); !errors.Is(err, want) {
			t.Fatalf("error %v, want %v", err, want)
		}
	}
	commit := func(version int16) error {
		_, err := l.AppendAsLeader(marker(t, 0, 0, 1, true),
			AppendOptions{Origin: OriginCoordinator, TransactionVersion: version})
		return err
	}
	write(0, 0, false, ErrInvalidTxnState)
	write(0, 0, true, nil)
	write(0, 1, false, nil)
	write(1, 0, false, ErrInvalidTxnState)
	if err := commit(2); !errors.As(err, new(*producerstate.InvalidProducerEpochError)) {
		t.Errorf("a marker of version 2 without a new epoch: %v", err)
	}
	must.Succeed(t, errors.Join(commit(1), commit(1)))
	write(0, 2, false, ErrInvalidTxnState)
	_, err := l.AppendAsLeader(newBatch(record.None, 9, 0, make([]row, 1)), AppendOptions{})
	must.Succeed(t, err)
}

func TestPlainBatchInATransactionIsRejectedWithKafkasText(t *testing.T) {
	w := newUploadLog(t)
	w.write(7, true)
	_, err := w.append(record.None, 7, []row{{ts: 1}})
	const want = "Expected transactional write from producer 7 at offset (offset=1, segment=[-1:-1]) in partition t-0"
	if err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}
