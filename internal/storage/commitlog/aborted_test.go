package commitlog

import (
	"errors"
	"fmt"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// Below the log start offset, the cleaners of Kafka and of data format 4 keep an aborted record, give its marker a
// delete horizon, and drop the index entry. A crash can then lower that offset again.
func TestAbortedRecordWhoseEntryCompactionDropped(t *testing.T) {
	for _, c := range []struct{ hasRecord, rolls, sealed bool }{
		{true, false, false}, {true, true, false}, {true, false, true}, {true, true, true},
		{false, false, false}, {false, true, true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			w := newTestLog(t, smallConfig())
			if c.rolls {
				w.cfg.CleanupPolicy |= CleanupCompact
			}
			must.Succeed(t, w.open())
			b := record.NewBuilder(record.BuilderOptions{ProducerID: 7, Transactional: true})
			must.Succeed(t, b.Append(1, []byte("k"), []byte("aborted"), nil))
			data := b.Bytes()
			if !c.hasRecord {
				data = record.EmptyBatch(record.Batch(data).Header())
			}
			must.Value(w.log.AppendAsFollower(data))
			if c.rolls {
				must.Succeed(t, w.log.Roll())
			}
			b = record.NewBuilder(record.BuilderOptions{BaseOffset: 1, ProducerID: 7, BaseSequence: -1,
				Transactional: true, Control: true, HasDeleteHorizon: true, DeleteHorizon: 2})
			must.Succeed(t, b.Append(1, make([]byte, 4), make([]byte, 6), nil)) // an abort marker
			must.Value(w.log.AppendAsFollower(b.Bytes()))
			base := w.log.ActiveBaseOffset()
			must.Succeed(t, w.log.Roll())
			if c.sealed {
				seal := must.Value(verification.Read(w.fs, testDir))[base]
				seal.Aborts, seal.Indexes[2] = false, segment.FileSum{SizeBytes: -1}
				must.Succeed(t, w.appendSeal(seal))
			}
			must.Succeed(t, errors.Join(w.close(), w.fs.Remove(w.log.path(layout.FileName(base, layout.TxnIndex))), w.open()))

			s := must.Value(w.log.Read(0, ReadOptions{MinOneBatch: true, UpTo: 2, Isolation: ReadCommitted}))
			defer s.Release()
			if listed := len(s.AbortedTxns) == 1 && s.AbortedTxns[0].FirstOffset == 0; listed != c.hasRecord {
				t.Errorf("aborted transactions: %v", s.AbortedTxns)
			}
		})
	}
}

// A corrupt index entry must not hide a committed transaction whose marker is far ahead.
func TestLongTransactionIsAbortedOnlyByItsMarker(t *testing.T) {
	for _, commit := range []bool{false, true} {
		w := newWriter(t, tierOptions(1<<20, 200))
		w.inTxn(7, t0)
		w.plain(t0, longTxnBytes)
		w.plain(t0, 1)
		w.end(7, t0, commit)
		listed := []index.AbortedTxn{{ProducerID: 7, LastOffset: 3, LastStableOffset: 4}}
		if aborted := w.log.confirmAborted(w.log.view.Load(), 0, 0, 1, listed); aborted == commit {
			t.Errorf("committed: %t, confirmed as aborted: %t", commit, aborted)
		}
	}
}

func TestChangedFirstOffsetOfAnAbortIsRestored(t *testing.T) {
	const firstOffsetByte = 34 + 17 // in the second entry
	for _, rolls := range []bool{false, true} {
		w := newTestLog(t, DefaultConfig())
		must.Succeed(t, w.open())
		must.Succeed(t, errors.Join(abortOne(w.log, 5, 0), abortOne(w.log, 5, 1)))
		if rolls {
			must.Succeed(t, w.log.Roll())
		}
		must.Succeed(t, errors.Join(w.close(), w.mem.FlipBit(segmentPath(0, layout.TxnIndex), firstOffsetByte, 0), w.open()))
		s := must.Value(w.log.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: 4, Isolation: ReadCommitted}))
		if len(s.AbortedTxns) != 2 || s.AbortedTxns[1].FirstOffset != 2 {
			t.Errorf("rolled %t: aborted transactions %v", rolls, s.AbortedTxns)
		}
		s.Release()
	}
}

// An entry that ends too late would hide the producer's later transactions.
func TestRaisedLastOffsetOfAnAbortIsDropped(t *testing.T) {
	const lastOffsetByte = 24
	w := newTestLog(t, DefaultConfig())
	must.Succeed(t, w.open())
	must.Succeed(t, errors.Join(abortOne(w.log, 5, 0), w.log.Roll(), w.close(),
		w.mem.FlipBit(segmentPath(0, layout.TxnIndex), lastOffsetByte, 3), w.open()))
	s := must.Value(w.log.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: 2, Isolation: ReadCommitted}))
	s.Release()
	stored := must.Value(w.log.view.Load().segments[0].StoredAborted())
	if len(stored) != 1 || stored[0].LastOffset != 1 {
		t.Errorf("the transaction index has %v", stored)
	}
}
