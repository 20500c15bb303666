package storage_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// A fault is injected into the closed log. Its repair runs after the job, which a change may have interrupted.
type fault struct {
	inject func(*vfs.Mem) error
	repair func(*replica) error
}

const corruptOffset = 5

var (
	secondSegment = path.Join(partitionDir, layout.FileName(4, layout.Log))

	corruptBatch   = &fault{func(disk *vfs.Mem) error { return disk.FlipBit(secondSegment, 145, 0) }, repair}
	missingSegment = &fault{func(disk *vfs.Mem) error { return disk.Remove(secondSegment) }, backfill}
	wrongEpochs    = &fault{writeWrongEpochs, correctEpochs}
)

func findCorruption(r *replica) error {
	if _, err := readRows(r.Log, oldEnd); !errors.Is(err, commitlog.ErrCorruptMessage) {
		return fmt.Errorf("a read of the corrupt log returns %v", err)
	}
	return nil
}

func repair(r *replica) error {
	source := selfheal.Source{AgreesBelow: oldEnd, Fetch: func(_ context.Context, offset int64) ([]byte, error) {
		r.pause.Load().step("fetch", "from another replica")
		return newRow(offset, oldEpoch).batch(), nil
	}}
	return errorOf(r.cleaner.Repair(context.Background(), partition, r.Log, []selfheal.Source{source}))
}

func acceptLoss(r *replica) error {
	consent := selfheal.LossConsent{Approve: func(*selfheal.LossReport) error { return nil }}
	return errorOf(r.cleaner.AcceptLoss(context.Background(), partition, r.Log, nil, consent))
}

func backfill(r *replica) error {
	if err := fetchBackfill(r); err != nil || r.backfill == nil {
		return err
	}
	return commitBackfill(r)
}

// fetchBackfill is not a part of the job, because a follower does this under the partition's lock.
func fetchBackfill(r *replica) (err error) {
	r.backfill, err = r.BeginBackfill(r.deletedBelow)
	for complete := r.backfill == nil; err == nil && !complete; {
		complete, err = r.backfill.Add(r.rows[r.backfill.Offset()].batch(), newEpoch, r.end)
	}
	return err
}

func commitBackfill(r *replica) error {
	return r.cleaner.CommitBackfill(context.Background(), partition, r.Log, r.backfill)
}

// writeWrongEpochs leaves the last epoch correct, because Open checks that one.
func writeWrongEpochs(disk *vfs.Mem) error {
	f := must.Value(disk.OpenFile(path.Join(partitionDir, "leader-epoch-checkpoint"), os.O_WRONLY|os.O_TRUNC, 0))
	return errors.Join(errorOf(f.WriteAt([]byte("0\n2\n0 0\n1 6\n"), 0)), f.Close())
}

func findWrongEpochs(r *replica) error {
	if err := r.CheckEpochEnd(0); !errors.Is(err, commitlog.ErrEpochsInDoubt) {
		return fmt.Errorf("a check of the wrong epoch returns %v", err)
	}
	return nil
}

func correctEpochs(r *replica) error { return r.CorrectEpochs(context.Background()) }
