package metalog

import (
	"bytes"
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

// If a single node has used up its reserve, or has started without any free space, it cannot store config changes, and
// a restart would lose them. In that state, deleting a topic is the only metadata change that it accepts, and a new
// idempotent producer may get no id. If the node crashes before the deletion reaches the disk, the topic comes back
// empty.

// UseMemory redirects all later writes to memory. Without that, a single node on a full disk could neither start nor
// delete a topic to free space. Load or Reopen must follow.
func (s *Standalone) UseMemory(cause error) {
	s.moveTo(vfs.Overlay(s.o.FS), nil)
	s.unwritten = nil
	s.o.Logger.Error("the disk is full: the metadata log continues in memory and accepts only topic deletions "+
		"until space is freed", "dir", s.dir, "error", cause)
}

// Reopen opens the segments of a loaded log again.
func (s *Standalone) Reopen() error {
	end := s.EndOffset()
	if err := s.reopen(false); err != nil {
		return err
	}
	if s.EndOffset() != end {
		return fmt.Errorf("the metadata log ends at %d instead of %d", s.EndOffset(), end)
	}
	return nil
}

// minFreeBytes is the free space needed before the log tries to write to the disk again.
const minFreeBytes = 64 << 10

// ReturnToDisk writes the changes that were kept in memory, if the disk has space. It reports whether everything is on
// the disk.
func (s *Standalone) ReturnToDisk() (bool, error) {
	if !s.InMemory() {
		return true, nil
	}
	if free, known := s.freeBytes(); known && free < minFreeBytes || commitlog.NoRoomToOpen(s.o.FS, s.dir) {
		return false, nil
	}
	segments, err := s.openSegments(nil, false)
	if err == nil {
		if err = s.writeMissing(segments); err != nil {
			err = errors.Join(err, segments.Abandon())
		}
	}
	if vfs.IsFull(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	s.moveTo(nil, segments)
	s.unwritten = nil
	s.o.Logger.Info("metadata log written after disk space was freed", "dir", s.dir, "end_offset", s.EndOffset())
	return true, nil
}

func (s *Standalone) writeMissing(segments *commitlog.Log) error {
	if err := s.state.write(s.o.FS, s.dir); err != nil {
		return err
	}
	if err := segments.AssignEpoch(s.state.Epoch); err != nil {
		return err
	}
	for _, batch := range s.unwritten {
		if batch.Header().BaseOffset < segments.EndOffset() {
			continue // an earlier attempt wrote this batch
		}
		if err := appendAsLeader(segments, bytes.Clone(batch)); err != nil {
			return err
		}
		if err := segments.Flush(); err != nil { // see [Log.CheckCorruption]
			return err
		}
	}
	segments.UpdateHighWatermark(segments.EndOffset())
	return nil
}
