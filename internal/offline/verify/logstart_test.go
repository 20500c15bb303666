package verify_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

const txnLogDir = "/data/t-0"

// txnLog is a log with transactions, in a log directory without metadata.
type txnLog struct {
	*commitlog.Log
	t  *testing.T
	fs vfs.FS
}

func newTxnLog(t *testing.T) *txnLog {
	l := &txnLog{t: t, fs: vfs.NewMem()}
	must.Succeed(t, l.fs.MkdirAll(txnLogDir, 0o755))
	l.open(0, true)
	return l
}

func (l *txnLog) open(start int64, clean bool) {
	cfg := commitlog.DefaultConfig()
	cfg.SegmentIndexBytes = 240
	l.Log = must.Value(commitlog.Open(commitlog.Options{FS: l.fs, Dir: txnLogDir, Topic: "t", TopicID: kafka.UUID{1},
		Config: cfg, Clock: time.Now, LastRun: recovery.LastRun{StartOffset: start, Clean: clean}}))
}

func (l *txnLog) write(producer int64) {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: l.EndOffset(), ProducerID: producer, Transactional: true})
	must.Succeed(l.t, b.Append(time.Now().UnixMilli(), []byte("k"), []byte("v"), nil))
	must.Value(l.AppendAsFollower(b.Bytes()))
}

func (l *txnLog) end(producer int64, commit bool) {
	o := record.BuilderOptions{BaseOffset: l.EndOffset(), ProducerID: producer}
	marker := must.Value(record.EndTxnMarker(o, time.Now().UnixMilli(), record.EndTxn{Commit: commit}))
	must.Value(l.AppendAsFollower(marker))
}

func (l *txnLog) closeAndVerify() []verify.Finding {
	starts := checkpoint.Offsets{{Topic: "t"}: l.StartOffset()}
	must.Succeed(l.t, errors.Join(l.Close(), checkpoint.WriteCleanShutdown(l.fs, "/data", 1),
		checkpoint.WriteOffsets(l.fs, "/data/"+checkpoint.RecoveryPointFile, nil),
		checkpoint.WriteOffsets(l.fs, "/data/"+checkpoint.LogStartOffsetFile, starts)))
	return offlinetest.Verify(l.t, l.fs, txnLogDir)
}

func TestOnlyVisibleAbortedRecordsNeedAnIndexEntry(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		for start := range int64(4) {
			l := newTxnLog(t)
			l.write(7)
			l.write(7)
			l.end(7, false)
			if compacted {
				must.Value(l.AppendAsFollower(record.EmptyBatch(record.Header{Magic: 2, BaseOffset: 3, LastOffset: 3,
					ProducerID: -1, MaxTimestamp: time.Now().UnixMilli()})))
			}
			name := txnLogDir + "/" + layout.FileName(0, layout.TxnIndex)
			must.Succeed(t, errors.Join(l.Roll(), l.SetStartOffset(start), l.fs.Remove(name)))
			if found := l.closeAndVerify(); offlinetest.HasFinding(found, verify.TxnMissing, name) != (start < 2) {
				t.Errorf("compacted %t, log start offset %d:\n%s", compacted, start, offlinetest.Texts(found))
			}
		}
	}
}

// A restart forgets what producers did below the log start offset. The files that it writes afterwards are correct.
func TestRestartsAfterDeleteRecordsLeaveNoFindings(t *testing.T) {
	for seed := range trial.Seeds(t, 300) {
		l, rng := newTxnLog(t), rand.New(rand.NewPCG(seed, 0))
		for range 25 {
			switch n := rng.IntN(16); {
			case n < 6:
				l.write(rng.Int64N(3))
			case n < 11:
				l.end(rng.Int64N(3), n == 6)
			case n < 12:
				must.Succeed(t, l.Roll())
			case n < 14:
				must.Succeed(t, l.SetStartOffset(l.EndOffset()-rng.Int64N(3)))
			default:
				must.Succeed(t, l.Close())
				l.open(l.StartOffset(), n == 14)
			}
		}
		if found := l.closeAndVerify(); len(found) > 0 {
			t.Fatalf("seed %d, log start offset %d:\n%s", seed, l.StartOffset(), offlinetest.Texts(found))
		}
	}
}

// After the cleaner has removed offset 0, a rebuilt snapshot lets the transaction begin at offset 1.
func TestSnapshotThatWasRebuiltFromACompactedLog(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		l := newTxnLog(t)
		l.write(7)
		l.write(7)
		must.Succeed(t, l.Roll())
		l.write(8)
		l.end(8, false)
		l.end(7, false)
		entries := must.Value(rawlog.ReadSnapshot(l.fs, txnLogDir, 2))
		entries[0].CurrentTxnFirstOffset = 1
		offlinetest.Replace(t, l.fs, txnLogDir+"/"+producerstate.SnapshotName(2), producerstate.EncodeSnapshot(entries))
		if compacted {
			must.Succeed(t, checkpoint.WriteOffsets(l.fs, "/data/"+checkpoint.CleanerOffsetFile,
				checkpoint.Offsets{{Topic: "t"}: 2}))
		}
		found := l.closeAndVerify()
		name := txnLogDir + "/" + layout.FileName(2, layout.TxnIndex)
		if offlinetest.HasFinding(found, verify.TxnEntryWrong, name) == compacted {
			t.Errorf("compacted %t:\n%s", compacted, offlinetest.Texts(found))
		}
	}
}

func TestEntryThatCoversEarlierCommitsOfACompactedLog(t *testing.T) {
	l := newTxnLog(t)
	l.write(7)
	l.end(7, true)
	must.Succeed(t, l.Roll())
	l.write(7)
	l.end(7, false)
	must.Succeed(t, l.Roll())
	must.Succeed(t, checkpoint.WriteOffsets(l.fs, "/data/"+checkpoint.CleanerOffsetFile,
		checkpoint.Offsets{{Topic: "t"}: 2}))
	name := txnLogDir + "/" + layout.FileName(2, layout.TxnIndex)
	offlinetest.Replace(t, l.fs, name, index.EncodeTxns([]index.AbortedTxn{
		{ProducerID: 7, FirstOffset: 0, LastOffset: 3, LastStableOffset: 4}}))
	if found := l.closeAndVerify(); !offlinetest.HasFinding(found, verify.TxnEntryWrong, name) {
		t.Errorf("found:\n%s", offlinetest.Texts(found))
	}
}

func TestForgottenProducerReturnsInARemoteSegment(t *testing.T) {
	l := newTxnLog(t)
	for producer := range int64(2) {
		l.write(producer)
		l.end(producer, true)
	}
	must.Succeed(t, l.Roll())
	l.write(0)
	l.end(1, true)
	must.Succeed(t, errors.Join(l.Roll(), l.Close()))
	offlinetest.Replace(t, l.fs, txnLogDir+"/"+producerstate.SnapshotName(4), producerstate.EncodeSnapshot(nil))
	remote := verify.RemoteSegment{FS: l.fs, Target: target.Target{Dir: txnLogDir}, Base: 4, Next: 6, Snapshots: []int64{4,
		6}}
	if found := must.Value(remote.Check()).Findings; len(found) > 0 {
		t.Errorf("found:\n%s", offlinetest.Texts(found))
	}
}
