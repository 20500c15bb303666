package recovery

import (
	"errors"
	"io/fs"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/vfs"
)

// storeDerived writes the producer snapshots and the indexes that the survey has left in memory.
func (a *applier) storeDerived() error {
	if err := a.rewriteLastRoll(); err != nil {
		return err
	}
	if err := a.storeSnapshots(); err != nil {
		return err
	}
	for i := range a.segments {
		s := a.at(i)
		var err error
		if a.survey.Segments[i].Verified {
			if err = s.StoreRecovered(); err == nil {
				err = s.ResetAborted(a.derived.aborted[s.BaseOffset()])
			}
		}
		if err == nil {
			err = s.MakeWritable()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rewriteLastRoll rewrites the files of the roll that began the first verified segment. Recovery does not derive them
// again, but the recovery point can get there before they are synced.
func (a *applier) rewriteLastRoll() error {
	if a.o.Clean || len(a.segments) == 0 {
		return nil
	}
	first := a.floor(a.o.RecoveryPoint)
	base := a.segments[first].BaseOffset()
	if base == 0 {
		return nil
	}
	names := []string{layout.FileName(base, layout.Snapshot)}
	if first > 0 && base == a.o.RecoveryPoint {
		rolled := a.segments[first-1].BaseOffset()
		names = append(names, layout.FileName(rolled, layout.OffsetIndex), layout.FileName(rolled, layout.TimeIndex))
	}
	for _, name := range names {
		err := vfs.RewriteFile(a.o.Dir.FS, a.o.Dir.Join(name), !a.o.SyncFollows)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// storeSnapshots deletes the producer snapshots that the replay has dropped, and stores those that it has written.
func (a *applier) storeSnapshots() error {
	dir := a.o.Dir
	d := &a.derived
	a.producers = a.o.Host.NewProducers(dir.FS, a.found.Snapshots)
	if d.producers == nil {
		return nil
	}
	a.producers.TakeSavepoints(d.producers)
	valid := d.producers.Snapshots()
	written := union(nil, d.written)
	for _, offset := range a.found.Snapshots {
		_, isValid := slices.BinarySearch(valid, offset)
		if _, replaced := slices.BinarySearch(written, offset); !isValid || replaced {
			if err := a.producers.DeleteSnapshot(offset); err != nil {
				return err
			}
		}
	}
	for _, offset := range written {
		if _, isValid := slices.BinarySearch(valid, offset); !isValid {
			continue
		}
		data, err := vfs.ReadFile(d.memory, dir.Join(producerstate.SnapshotName(offset)))
		if err == nil {
			err = a.producers.AddSnapshot(offset, data)
		}
		if err == nil && !a.o.SyncFollows {
			err = producerstate.SyncSnapshot(dir.FS, dir.Path, offset)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
