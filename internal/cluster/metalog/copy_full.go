package metalog

import (
	"errors"
	"fmt"
	"math"

	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

// On a full disk, a copy continues in memory. The broker must keep following the cluster, not least to learn of the
// deletion that frees the space. A crash loses nothing, because the node acknowledges nothing meanwhile.

// UseMemory redirects all later writes to memory. A log that was loaded stays usable, as after [Copy.Reopen].
func (c *Copy) UseMemory(cause error) error {
	c.moveTo(vfs.Overlay(c.o.FS), nil)
	c.diskEnd, c.changed = math.MaxInt64, false
	c.o.Logger.Error("the disk is full: the metadata log continues in memory until space is freed", "dir", c.dir,
		"error", cause)
	if c.outline.Load() == nil {
		return nil
	}
	if err := c.Reopen(); err != nil {
		return errors.Join(cause, err)
	}
	return nil
}

// Reopen recovers a loaded log after a failed write, which may have left a part of its batches. If Install has failed,
// the log may go on from that snapshot; see [Log.Overtakes].
func (c *Copy) Reopen() error {
	committed := c.Committed()
	if _, err := c.Load(); err != nil {
		return err
	}
	if c.EndOffset() < committed {
		return fmt.Errorf("the metadata log %s is incomplete after a failed write", c.dir)
	}
	c.Commit(committed)
	return nil
}

// ForgetMemory goes back to the files on the disk, if there is space and no record has changed in memory. It reports
// whether it did. A load must follow.
func (c *Copy) ForgetMemory() bool {
	if c.changed || commitlog.NoRoomToOpen(c.o.FS, c.dir) {
		return false
	}
	c.moveTo(nil, nil)
	return true
}

// CoversDisk reports whether the image of a replay has passed every record that the log has on the disk.
func (c *Copy) CoversDisk(r *Replay) bool { return r.place().EndOffset >= c.diskEnd }

// ReturnToDisk restarts the log on the disk at a snapshot of the replay's image, if there is space. The later records
// must be fetched again. quorum-state survives if [Copy.CoversDisk] holds.
func (c *Copy) ReturnToDisk(r *Replay) (returned bool, err error) {
	id := r.place()
	if id.EndOffset == 0 || id.EndOffset != r.Next() || commitlog.NoRoomToOpen(c.o.FS, c.dir) {
		return false, nil
	}
	list, segments, err := c.prepareDisk(r, id)
	if IsFull(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	c.moveTo(nil, segments)
	c.o.Logger.Info("metadata log written after disk space was freed", "dir", c.dir, "end_offset", id.EndOffset)
	return true, c.restart(list, r.Voters())
}

// prepareDisk writes the state and the snapshot, and opens the segments on the disk.
func (c *Copy) prepareDisk(r *Replay, id SnapshotID) ([]SnapshotID, *commitlog.Log, error) {
	state, stored, err := c.ReadState()
	if err != nil {
		return nil, nil, err
	}
	if stored && c.CoversDisk(r) {
		err = state.write(c.o.FS, c.dir)
	} else {
		err = errors.Join(c.RemoveState(), removeState(c.o.FS, c.dir))
	}
	if err != nil {
		return nil, nil, err
	}
	written := r.writeSnapshot(c.o.FS, c.snapshotFile(id), c.o.Clock())
	list, err := listSnapshots(c.o.FS, c.dir) // removes what a failed write has left
	if err = errors.Join(written, err); err != nil {
		return nil, nil, err
	}
	segments, err := c.openSegments(nil, false)
	return list, segments, err
}
