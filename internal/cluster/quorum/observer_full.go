package quorum

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

// On a full disk, the observer continues its log in memory. The broker must keep following the cluster, not least to
// learn of the deletion that frees the space. A crash loses nothing, because the controllers have the records.

// returnInterval is the time between attempts to return to the disk.
const returnInterval = 10 * time.Second

func isFull(err error) bool { return vfs.IsFull(err) || errors.Is(err, commitlog.ErrDiskFull) }

// useMemory closes the log and redirects all later writes.
func (ob *Observer) useMemory(cause error) {
	if ob.log != nil {
		_ = ob.log.Abandon() // the next Open recovers it
	}
	ob.disk = new(ob.o)
	ob.o.FS, ob.o.Files, ob.o.Pages, ob.o.Clean = vfs.Overlay(ob.disk.FS), nil, nil, false
	ob.o.Logger.Error("the disk is full: the metadata log continues in memory until space is freed", "dir", ob.dir,
		"error", cause)
}

// fetchDespiteFullDisk is fetch with the moves between disk and memory.
func (f *fetcher) fetchDespiteFullDisk() error {
	err := f.fetch()
	switch {
	case isFull(err) && f.disk == nil:
		return f.leaveDisk(err)
	case err == nil && f.disk != nil && f.o.Clock().Sub(f.triedDisk) >= returnInterval:
		return f.returnToDisk()
	}
	return err
}

func (f *fetcher) leaveDisk(cause error) error {
	<-f.turn
	defer f.turn.release()
	f.useMemory(cause)
	f.triedDisk = f.o.Clock()
	log, err := commitlog.Open(f.logOptions(false))
	if err != nil {
		return errors.Join(cause, err)
	}
	if f.setLog(log); log.StartOffset() > f.replayed || log.EndOffset() < f.committed {
		return fmt.Errorf("the metadata log %s is incomplete after a failed write: %w", f.dir, cause)
	}
	f.lastEpoch, err = f.epochAtEnd()
	return err
}

// returnToDisk restarts the log on disk at a snapshot of the published image, if there is space. The later records are
// fetched again.
func (f *fetcher) returnToDisk() error {
	<-f.turn
	defer f.turn.release()
	image := f.Image()
	if f.reloaded || image.Offset()+1 != f.replayed { // the loader holds records that the image lacks
		return nil
	}
	f.triedDisk = f.o.Clock()
	if commitlog.NoRoomToOpen(f.disk.FS, f.dir) {
		return nil
	}
	id, disk := SnapshotID{f.replayed, image.Epoch()}, journal{o: *f.disk, dir: f.dir}
	written := writeSnapshot(f.disk.FS, filepath.Join(f.dir, id.FileName()), id.Epoch, image.TimestampMs(), f.triedDisk,
		f.voters, image.Records())
	list, err := listSnapshots(f.disk.FS, f.dir) // removes what a failed write has left
	if err = errors.Join(written, err); err == nil {
		disk.log, err = commitlog.Open(disk.logOptions(false))
	}
	if isFull(err) {
		return nil
	}
	if err != nil {
		return err
	}
	_ = f.log.Abandon() // the log in memory has nothing to flush
	f.setLog(disk.log)
	f.o.FS, f.o.Files, f.o.Pages, f.disk = disk.o.FS, disk.o.Files, disk.o.Pages, nil
	f.committed, f.lastEpoch, f.storedEpoch = id.EndOffset, id.Epoch, -1
	f.o.Logger.Info("metadata log written after disk space was freed", "dir", f.dir, "end_offset", id.EndOffset)
	return f.restartAt(id, list)
}
