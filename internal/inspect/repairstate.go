package inspect

import (
	"errors"
	"fmt"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// eachHeader calls a function for the batches of a partition from the segment that holds an offset on; entry reads the
// current one. Damage ends a segment. The function may end the walk with errStop.
func eachHeader(fsys vfs.FS, t Target, from int64,
	each func(h record.Header, entry func() ([]byte, error)) error) error {
	f, err := readFolder(fsys, t.Dir)
	if err != nil {
		return err
	}
	for i, base := range f.logs {
		if next := f.nextBase(i); next >= 0 && next <= from {
			continue
		}
		err := headersOf(fsys, filepath.Join(t.Dir, segment.Name(base, segment.LogSuffix)), each)
		if errors.Is(err, errStop) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errStop = errors.New("enough")

func headersOf(fsys vfs.FS, name string, each func(h record.Header, entry func() ([]byte, error)) error) error {
	size, err := fileSize(fsys, name)
	if err != nil || size <= 0 {
		return err
	}
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	sc := record.NewScanner(f, 0, size)
	sc.MaxBatchBytes = maxDecoded
	for sc.Next() {
		if err := each(sc.Header(), sc.Batch); err != nil {
			return err
		}
	}
	if isDamage(sc.Err()) {
		return nil
	}
	return sc.Err()
}

// replayTo is the state of producers at an offset, replayed from the snapshot at start, or from nothing at 0.
func replayTo(fsys vfs.FS, t Target, start, end int64) (*replay, error) {
	_, err := readSnapshot(fsys, t.Dir, start)
	r, newErr := newReplay(fsys, t, start, err == nil)
	if newErr != nil {
		return nil, newErr
	}
	err = eachHeader(fsys, t, start, func(h record.Header, entry func() ([]byte, error)) error {
		if h.BaseOffset >= end {
			return errStop
		}
		if h.LastOffset < start || h.Magic < 2 {
			return nil
		}
		var data []byte
		if h.IsControl() {
			var err error
			if data, err = entry(); err != nil {
				return err
			}
		}
		_, _, err := r.batch(h, data)
		return err
	})
	r.m.SetEndOffset(end)
	return r, err
}

// writeSnapshot writes the snapshot at an offset anew; one that lies behind the end of the log goes.
func writeSnapshot(fsys vfs.FS, t Target, start, at int64) error {
	end := int64(0)
	err := eachHeader(fsys, t, at, func(h record.Header, _ func() ([]byte, error)) error {
		end = h.NextOffset()
		return nil
	})
	if err != nil {
		return err
	}
	name := filepath.Join(t.Dir, producerstate.SnapshotName(at))
	if at > end && end > 0 {
		if err := fsys.Remove(name); err != nil && !isAbsent(err) {
			return err
		}
		return fsys.SyncDir(t.Dir)
	}
	r, err := replayTo(fsys, t, start, at)
	if err != nil {
		return fmt.Errorf("replay producers up to offset %d: %w", at, err)
	}
	return vfs.WriteFileAtomic(fsys, name, producerstate.EncodeSnapshot(r.m.ActiveProducers()))
}

// planEpochs writes the leader epochs anew from the batches, unless there are others in remote storage: Kafka finds
// those by their epochs, and deletes them when the file does not name them any more.
func (p *partitionPlan) planEpochs() {
	if p.epochs || p.tiered || p.target.Segments != nil || !p.has(-1, EpochsMissing, EpochsWrong) {
		return
	}
	name := p.path(checkpoint.LeaderEpochFile)
	p.steps = append(p.steps, step{
		action: Action{File: name, What: "write the leader epochs anew from the batches", WriteBytes: 4096},
		do:     func(fsys vfs.FS) error { return writeEpochs(fsys, p.target) },
	})
	p.answer(func(f Finding) bool { return f.Kind == EpochsMissing || f.Kind == EpochsWrong })
}

func writeEpochs(fsys vfs.FS, t Target) error {
	name := filepath.Join(t.Dir, checkpoint.LeaderEpochFile)
	old, err := vfs.ReadFile(fsys, name)
	if err != nil && !isAbsent(err) {
		return err
	}
	entries, err := commitlog.RestoreEpochs(fsys, t.Dir, old)
	if err != nil {
		return err
	}
	return checkpoint.NewLeaderEpochs(fsys, name, entries).Flush()
}
