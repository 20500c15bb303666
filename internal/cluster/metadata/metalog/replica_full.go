package metalog

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// On a full disk, a Replica continues in memory. The broker must keep following the cluster, in particular to learn of
// the deletion that frees the space. A crash loses nothing, because the node acknowledges nothing in the meantime.

// UseMemory redirects all later writes to memory. A log that was loaded stays usable, as after [Replica.Reopen].
func (r *Replica) UseMemory(cause error) error {
	r.moveTo(vfs.Overlay(r.o.FS), nil)
	r.o.Logger.Error("the disk is full: the metadata log continues in memory until space is freed", "dir", r.dir,
		"error", cause)
	if r.outline.Load() == nil {
		return nil
	}
	if err := r.Reopen(); err != nil {
		return errors.Join(cause, err)
	}
	return nil
}

// Reopen recovers a loaded log after a failed write, which may have left a part of its batches. If Install has failed,
// the log may continue from that snapshot; see [Log.ReloadIfBehind].
func (r *Replica) Reopen() error {
	committed := r.Committed()
	if _, err := r.Load(); err != nil {
		return err
	}
	if r.EndOffset() < committed {
		return fmt.Errorf("the metadata log %s is incomplete after a failed write", r.dir)
	}
	r.Commit(committed)
	return nil
}

// ReturnToDisk continues the log on the disk, if there is space. The records that the replay has not applied may have
// to be fetched again.
//
// The log on disk is kept if it reaches the replay's position, and otherwise restarts at a snapshot of the image. Each
// dropped record is then in the snapshot or conflicts with it, so a voter may keep voting. That matters if all voters'
// disks were full.
func (r *Replica) ReturnToDisk(replay *Replay) (returned bool, err error) {
	if commitlog.NoRoomToOpen(r.o.FS, r.dir) {
		return false, nil
	}
	o := r.o
	o.Clean = false
	disk := NewReplica(o)
	epoch, _ := r.EpochAt(replay.Next() - 1)
	id := SnapshotID{replay.Next(), epoch}
	err = r.loadDisk(disk)
	keepLog := err == nil && (id.EndOffset <= disk.Committed() || disk.holds(id))
	restart := err == nil && !keepLog && replay.snapshotID() == id
	if restart {
		writeErr := replay.writeSnapshot(r.o.FS, r.snapshotFile(id), r.o.Clock())
		_, err = listSnapshots(r.o.FS, r.dir) // removes what a failed write has left
		err = errors.Join(writeErr, err)
	}
	if err != nil || !keepLog && !restart {
		_ = disk.Abandon() // the next attempt recovers it
		if IsDiskFull(err) {
			err = nil
		}
		return false, err
	}
	r.unload()
	defer r.loaded.Store(true)
	r.moveTo(nil, disk.segments())
	r.o.Logger.Info("metadata log written after disk space was freed", "dir", r.dir, "end_offset", id.EndOffset)
	if restart {
		r.committed.Store(id.EndOffset) // so that Reopen does not expect later records if the disk fills up again
		return true, r.restart(append(slices.Clip(disk.Snapshots()), id), replay.Voters())
	}
	disk.Commit(id.EndOffset)
	r.setSnapshots(disk.Snapshots(), disk.Start().EndOffset > 0)
	r.committed.Store(disk.Committed())
	r.outline.Store(disk.outline.Load())
	return true, nil
}

// loadDisk loads the on-disk log and copies the in-memory quorum-state to it. A corrupt on-disk log is discarded, and
// gets no quorum-state.
func (r *Replica) loadDisk(disk *Replica) error {
	state, stored, err := r.ReadState()
	if err == nil && !stored {
		err = disk.RemoveState()
	}
	if err != nil {
		return err
	}
	in, err := disk.inspect(nil)
	if err != nil {
		return err
	}
	if err = in.corruption; err == nil {
		_, err = disk.Load()
	}
	if IsCorruption(err) {
		r.o.Logger.Warn("metadata log on the disk is corrupt: renaming its files", "dir", r.dir, "error", err)
		// The in-memory quorum-state goes too, or a later attempt would copy it to the log that has lost its records.
		if err := r.RemoveState(); err != nil {
			return err
		}
		if err := disk.discardExcept(layout.MetadataRepairFile); err != nil {
			return err
		}
		_, err = disk.Load()
		return err
	}
	if err != nil || !stored {
		return err
	}
	return disk.WriteState(state)
}
