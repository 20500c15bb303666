package storage_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/jobs/retentionwarn"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/tier/upload"
	"tidemark/test/harness/leaks"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// A job is work that reads a log without its lock. run may fail only because it was interrupted.
type job struct {
	name         string
	prepare, run func(*replica) error

	without                  []string // extensions of the files that the log lacks at first
	fault                    *fault
	noTimestamps             bool
	expires, compacts, loses bool   // see model
	everyStepFor             string // a change that is tried at every step even with -short
}

var (
	sealsFile  = path.Ext(verification.File)
	unverified = []string{sealsFile}
	unindexed  = []string{sealsFile, layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex}
	later      = now().Add(2 * time.Hour)
)

var jobs = []job{
	{name: "retention", run: applyRetention, expires: true, without: unverified},
	{name: "retention by file time", run: applyRetention, expires: true, noTimestamps: true, everyStepFor: "append"},
	{name: "retention of a tiered log", run: applyRetention, expires: true, noTimestamps: true,
		prepare: func(r *replica) error {
			r.options.Config.RemoteStorageEnable, r.options.Config.RemoteLogCopyDisable = true, true
			r.UpdateConfig(r.options.Config)
			return nil
		}},
	{name: "retention warnings", run: func(r *replica) error { return errorOf(retentionwarn.Check(r.Log, later)) }},
	{name: "compaction", compacts: true, run: func(r *replica) error {
		r.cleaner.Pass(context.Background())
		return nil
	}},
	{name: "repair", fault: corruptBatch, prepare: findCorruption, run: repair},
	{name: "accepted loss", fault: corruptBatch, prepare: findCorruption, run: acceptLoss, loses: true},
	{name: "backfill", fault: missingSegment, prepare: fetchBackfill, run: commitBackfill},
	{name: "epoch correction", fault: wrongEpochs, prepare: findWrongEpochs, run: correctEpochs},
	{name: "scrub", without: unverified, run: func(r *replica) error {
		_, _, err := new(scrub.Scrubber).Step(r.Log, 1<<30, scrub.Options{})
		return err
	}},
	{name: "index rebuild", without: unindexed, run: func(r *replica) error {
		for _, s := range r.Listing().Segments[2:] {
			scrub.CheckIndexes(r.Log, s)
		}
		return nil
	}},
	{name: "key indexer", run: func(r *replica) error {
		return new(keyindexer.Indexer).Build(context.Background(), r.Log, nil)
	}},
	{name: "upload", run: uploadSegment},
	{name: "metadata", without: []string{sealsFile, layout.TxnIndex}, run: storeMetadata},
	{name: "producer snapshot", without: []string{layout.Snapshot}, run: rebuildProducerSnapshot},
	{name: "flush", run: func(r *replica) error { return r.Flush() },
		prepare: func(r *replica) error { return r.appendUpTo(oldEnd+1, false) }},
	{name: "flush after a roll", run: func(r *replica) error { return r.Roll() },
		prepare: func(r *replica) error { return r.appendUpTo(oldEnd+1, false) }},
	{name: "disk move", run: copyToFuture},
	{name: "fetch", run: fetch},
	{name: "lookup", without: unverified, run: lookUp},
	{name: "prefetch", fault: corruptBatch, prepare: findCorruption, run: func(r *replica) error {
		for _, offset := range []int64{4, 12} {
			if e := r.Locate(offset, commitlog.ReadOptions{MaxBytes: 1000, UpTo: oldEnd}); e.SizeBytes > 0 {
				e.Load(func(vfs.File, int64, int64) {})
			}
		}
		return nil
	}},
}

func applyRetention(r *replica) error { return errorOf(r.DeleteOldSegments(later)) }

func uploadSegment(r *replica) error {
	u, err := new(upload.Preparer).Next(context.Background(), r.Log, new(keyindexer.Indexer), 8, oldEnd)
	if u == nil {
		return err
	}
	data, err := io.ReadAll(u.Log)
	u.Release()
	r.finish = func() error {
		if u.Outdated() {
			return nil
		}
		stored := must.Value(vfs.ReadFile(r.disk, path.Join(partitionDir, layout.FileName(u.Base, layout.Log))))
		if !bytes.Equal(data, stored) {
			return fmt.Errorf("the upload of segment %d differs from the log", u.Base)
		}
		return nil
	}
	return err
}

// storeMetadata checks only the ends of the indexes, so it does not notice a missing transaction index.
func storeMetadata(r *replica) error {
	s := r.Listing().Segments[2]
	return r.WithSegment(s, func(*logview.Snapshot, int) error {
		_, err := s.LargestTimestamp()
		r.Seals().Add(s)
		return err
	})
}

// rebuildProducerSnapshot rebuilds the snapshot at offset 4, where the transaction at offset 1 is open.
func rebuildProducerSnapshot(r *replica) error {
	data, err := r.ProducerSnapshot(r.Listing(), 1)
	if err != nil {
		return err
	}
	if first, err := producerstate.OldestOpenTxn(data); first != 1 {
		return fmt.Errorf("the oldest open transaction begins at %d: %v", first, err)
	}
	return nil
}

func copyToFuture(r *replica) error {
	resume := r.cleaner.Pause(partition)
	o := r.options
	o.FS, o.RecoveryPoint = vfs.NewMem(), 0
	if err := o.FS.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	future := must.Value(commitlog.Open(o))
	r.finish = func() error {
		defer resume()
		if r.closed() {
			return leaks.Check(future)
		}
		return cmp.Or(future.CompleteFuture(r.Log), r.compare(future, r.end), leaks.Check(future))
	}
	for {
		if n, err := future.CopyFrom(r.Log, 1000); n == 0 || err != nil {
			return err
		}
	}
}

// fetch must get only records that were appended, and no error from a truncation after its range.
func fetch(r *replica) error {
	rows, err := readRows(r.Log, oldEnd-1)
	if slices.ContainsFunc(rows, func(got row) bool { got.aborted = false; return got != newRow(got.offset, got.epoch) }) {
		return fmt.Errorf("fetched %v", rows)
	}
	if errors.As(err, new(*commitlog.OffsetOutOfRangeError)) {
		return nil
	}
	return withoutRetry(err)
}

func lookUp(r *replica) error {
	want := newRow(12, oldEpoch)
	got, ok, err := r.OffsetForTime(want.timestamp, oldEnd, nil)
	if err != nil {
		return withoutRetry(err)
	}
	r.finish = func() error {
		truncated := !slices.Contains(r.rows, want)
		if ok && got.Offset == want.offset || truncated && (!ok || got.Timestamp == newRow(got.Offset, newEpoch).timestamp) {
			return nil
		}
		return fmt.Errorf("the lookup returns %+v, %t", got, ok)
	}
	return nil
}

// withoutRetry makes ErrChanged a failure, because the log has to repeat a request itself.
func withoutRetry(err error) error {
	if errors.Is(err, logview.ErrChanged) {
		return errors.New(err.Error())
	}
	return err
}
