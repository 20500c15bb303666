package segment

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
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
func CreateReplacement(env *Env, base int64, cfg Config, suffix string) (*Writer, error) {
	if err := removeFiles(env, base, suffix); err != nil {
		return nil, err
	}
	cfg.PreallocateBytes = 0
	s, err := create(env, base, cfg, suffix)
	if err != nil {
		return nil, err
	}
	if err := s.makeOffsetIndex(); err != nil { // Kafka creates it even if the segment stays empty
		s.Discard()
		return nil, err
	}
	return s, nil
}

// Rename gives the files of a replacement another suffix: .swap, or "" for the ordinary names. If one file cannot be
// renamed, the others get their old names back. A segment that was deleted meanwhile is left alone.
func (s *Segment) Rename(suffix string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.current.load().suffix
	if s.Deleted() || suffix == old {
		return nil
	}
	all := s.files().all()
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
	s.current.update(func(f *fileSet) { f.suffix = suffix })
	for i, h := range handles {
		if err := h.Rename(s.pathWith(fileKinds[i], suffix)); err != nil {
			return i, err
		}
	}
	return len(handles), nil
}

// DirMoved updates the paths of the files. Call it after the directory was renamed and [Env.SetDir] was called.
func (s *Segment) DirMoved() {
	s.summary.dirMoved()
	s.mu.Lock()
	defer s.mu.Unlock()
	// The update makes a concurrent call of files start over, which may have used the old directory.
	if f := s.current.update(func(*fileSet) {}); f.log != nil {
		for i, h := range f.all() {
			h.SetName(s.pathWith(fileKinds[i], f.suffix))
		}
	}
}

// Delete renames the files to *.deleted. They stay readable until the last reference is released, so the caller can
// delay their removal by holding a reference.
func (s *Segment) Delete() error {
	s.disownFiles()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Deleted() {
		return nil
	}
	f := s.files()
	s.current.update(func(f *fileSet) {
		f.suffix = DeletedSuffix
		f.deleted = true
	})
	var errs []error
	for i, h := range f.all() {
		if err := h.Rename(s.pathWith(fileKinds[i], DeletedSuffix)); !errors.Is(err, fs.ErrNotExist) {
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
func (s *Segment) Deleted() bool { return s.current.load().deleted }

// Discard releases a new segment that never became part of a log, and removes its files.
func (s *Segment) Discard() {
	s.disownFiles()
	s.current.update(func(f *fileSet) { f.deleted = true })
	s.Release()
}

// SetAside takes the segment out of the log without destroying records: it gives the .log file another name in the same
// directory and removes the indexes. The caller must be the segment's only user.
func (s Recovering) SetAside(name string) error {
	s.disownFiles()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files()
	if err := s.RenameLog(name); err != nil {
		return err
	}
	return errors.Join(f.offsets.Remove(), f.times.Remove(), f.txns.Remove())
}

// RenameLog gives the .log file another name in the same directory. Readers can still open it, and it is not removed
// with a deleted segment.
func (s *Segment) RenameLog(name string) error {
	return s.files().log.Rename(filepath.Join(s.env.Dir(), name))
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
