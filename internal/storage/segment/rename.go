package segment

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// Suffixes that follow the ordinary name of a segment's file.
const (
	DeletedSuffix   = ".deleted" // a file that is waiting to be removed
	CleanedSuffix   = ".cleaned" // a replacement that is still being written
	SwapSuffix      = ".swap"    // a complete replacement
	TemporarySuffix = ".tmp"     // an incomplete copy; Kafka ignores such a file
)

// CreateReplacement creates a segment that is to replace others. The names of its files end in suffix until
// [Segment.Rename]. Files that an earlier attempt left under these names are removed first.
func CreateReplacement(env *Env, base int64, cfg Config, suffix string) (*Segment, error) {
	if err := removeFiles(env, base, suffix); err != nil {
		return nil, err
	}
	cfg.PreallocateBytes = 0
	s, err := create(env, base, cfg, suffix)
	if err != nil {
		return nil, err
	}
	if err := s.makeOffsetIndex(s.files()); err != nil { // Kafka creates it even if the segment stays empty
		s.Discard()
		return nil, err
	}
	return s, nil
}

// Rename gives the files of a replacement another suffix: .swap, or "" for the ordinary names. If one file cannot be
// renamed, the others get their old names back. A segment that was deleted meanwhile is left alone.
func (s *Segment) Rename(suffix string) error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	old := s.disk.suffix
	if s.disk.deleted || suffix == old {
		return nil
	}
	all := s.filesLocked().all()
	renamed, err := s.renameLocked(all[:], suffix)
	if err == nil {
		s.names.setSuffix(suffix)
		return nil
	}
	_, undoErr := s.renameLocked(all[:renamed], old)
	return errors.Join(err, undoErr)
}

// renameLocked stops at the first error, and returns the number of files that it renamed.
func (s *Segment) renameLocked(handles []handle, suffix string) (int, error) {
	s.disk.suffix = suffix
	for i, h := range handles {
		if err := h.Rename(s.pathLocked(fileKinds[i])); err != nil {
			return i, err
		}
	}
	return len(handles), nil
}

// DirMoved updates the paths of the files. Call it after the directory was renamed and [Env.SetDir] was called.
func (s *Segment) DirMoved() {
	s.summary.dirMoved()
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if f := s.disk.handles.Load(); f != nil {
		for i, h := range f.all() {
			h.SetName(s.pathLocked(fileKinds[i]))
		}
	}
}

// Delete renames the files to *.deleted. They stay readable until the last reference is released, so the caller can
// delay their removal by holding a reference.
func (s *Segment) Delete() error {
	s.disownFiles()
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.disk.deleted {
		return nil
	}
	f := s.filesLocked()
	s.disk.suffix, s.disk.deleted = DeletedSuffix, true
	var errs []error
	for i, h := range f.all() {
		if err := h.Rename(s.pathLocked(fileKinds[i])); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Evict drops a large segment from the page cache before its removal; see [vfs.Evict]. It does nothing if readers still
// hold the segment.
func (s *Segment) Evict(stop func() bool) {
	size := s.size.Load()
	if size < vfs.ManyPagesBytes || s.Shared() {
		return
	}
	if log, err := s.Pin(); err == nil {
		defer s.Unpin()
		vfs.Evict(log, size, stop)
	}
}

// Deleted reports whether the files will be removed with the last reference.
func (s *Segment) Deleted() bool {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	return s.disk.deleted
}

// Discard releases a new segment that never became part of a log, and removes its files.
func (s *Segment) Discard() {
	s.disownFiles()
	s.disk.mu.Lock()
	s.disk.deleted = true
	s.disk.mu.Unlock()
	s.Release()
}

// SetAside takes the segment out of the log without destroying records: it gives the .log file another name in the same
// directory and removes the indexes. The caller must be the segment's only user.
func (s *Segment) SetAside(name string) error {
	s.disownFiles()
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	f := s.filesLocked()
	if err := f.log.Rename(filepath.Join(s.env.Dir(), name)); err != nil {
		return err
	}
	return errors.Join(f.offsets.Remove(), f.times.Remove(), f.txns.Remove())
}

func removeFiles(env *Env, base int64, suffix string) error {
	var errs []error
	for _, kind := range fileKinds {
		if err := env.Files.FS().Remove(env.join(layout.FileName(base, kind) + suffix)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
