package segment

import (
	"errors"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// PresentFiles records which of a segment's index and timestamp summary files exist.
type PresentFiles uint32

// The members of a [PresentFiles].
const (
	HasIndex PresentFiles = 1 << iota
	HasTime
	HasTxn
	HasSummary
	HasKeyIndex // only for listings; a segment looks for the file whenever it needs it
)

// diskState holds the names and handles of a segment's files.
type diskState struct {
	handles atomic.Pointer[files] // nil until the first use

	mu      locks.Mutex // guards suffix, deleted and changes of handles
	suffix  string      // appended to the file names: "", DeletedSuffix, CleanedSuffix or SwapSuffix
	deleted bool        // the last Release removes the files

	present       atomic.Uint32 // holds a PresentFiles value
	presentAtOpen PresentFiles

	// replaced is set by Replace, under check.mu. The .log file is then unlinked and stays pinned for the remaining
	// readers. The index files belong to the new segment and must not be written through this one.
	replaced atomic.Bool
}

// fileKinds lists the files of a segment in the order in which Kafka renames them.
var fileKinds = [...]string{layout.Log, layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex}

// files holds the handles of a segment's files. A handle gets a descriptor from the file cache when it is used.
type files struct {
	log     *filecache.File
	offsets *index.OffsetIndex
	times   *index.TimeIndex
	txns    *index.TxnIndex
}

type handle interface {
	Rename(newName string) error
	SetName(newName string)
}

// all returns the handles in the order of fileKinds.
func (f *files) all() [len(fileKinds)]handle { return [...]handle{f.log, f.offsets, f.times, f.txns} }

func (s *Segment) has(p PresentFiles) bool { return PresentFiles(s.disk.present.Load())&p != 0 }

func (s *Segment) setPresent(p PresentFiles) { s.disk.present.Or(uint32(p)) }

// files returns the handles. It does no I/O.
func (s *Segment) files() *files {
	if f := s.disk.handles.Load(); f != nil {
		return f
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	return s.filesLocked()
}

func (s *Segment) filesLocked() *files {
	if f := s.disk.handles.Load(); f != nil {
		return f
	}
	f := s.backend.newFilesLocked()
	s.disk.handles.Store(f)
	return f
}

func (s localSegment) newFilesLocked() *files {
	options := func(suffix string) index.Options {
		return index.Options{
			Files: s.env.Files, Pages: s.env.Pages, Name: s.pathLocked(suffix),
			BaseOffset: s.base, MaxSizeBytes: s.cfg.MaxIndexBytes,
		}
	}
	return &files{
		log:     s.env.Files.File(s.pathLocked(layout.Log), os.O_RDWR),
		offsets: index.OpenOffsetIndex(options(layout.OffsetIndex)),
		times:   index.OpenTimeIndex(options(layout.TimeIndex)),
		txns:    index.OpenTxnIndex(options(layout.TxnIndex)),
	}
}

// CloseFiles gives the descriptors back to the file cache. The next use opens the files again. The segment must not
// have been replaced.
func (s *Segment) CloseFiles() error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	return s.closeFilesLocked()
}

func (s *Segment) closeFilesLocked() error {
	s.summary.closeFile()
	f := s.disk.handles.Load()
	if f == nil {
		return nil
	}
	if s.disk.replaced.Load() {
		f.log.Release()
	}
	return errors.Join(f.log.Close(), f.offsets.Close(), f.times.Close(), f.txns.Close())
}

func (s *Segment) path(suffix string) string {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	return s.pathLocked(suffix)
}

func (s *Segment) pathLocked(suffix string) string {
	return s.env.join(layout.FileName(s.base, suffix) + s.disk.suffix)
}

// LogName returns the current path of the .log file.
func (s *Segment) LogName() string { return s.files().log.Name() }

// Pin returns the .log file and keeps it open until Unpin. The caller must hold a reference, and must read only at
// explicit positions that it knows to be written.
func (s *Segment) Pin() (vfs.File, error) { return s.files().log.Acquire() }

// Unpin ends a Pin.
func (s *Segment) Unpin() { s.files().log.Release() }

// Unload closes the files and frees the summary and indexes that were rebuilt in the memory of a [vfs.Overlay], so that
// a tool can read many segments in turn with bounded memory. The segment stays usable and keeps its largest timestamp.
// The caller must be its only user, and must not have appended to it.
func (s *Segment) Unload() error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	err := s.closeFilesLocked()
	s.disk.handles.Store(nil)
	s.backend.unloadLocked()
	return err
}

func (s localSegment) unloadLocked() {
	s.summary.unload()
	rebuilt := false
	for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
		rebuilt = vfs.Forget(s.env.Files.FS(), s.pathLocked(suffix)) || rebuilt
	}
	if rebuilt {
		s.resetTrust() // the faulty files on the disk are visible again
	}
}

// LastModified returns the modification time of the .log file. For a remote segment, its largest timestamp is used
// instead.
func (s *Segment) LastModified() (time.Time, error) { return s.backend.lastModified() }

func (s localSegment) lastModified() (time.Time, error) {
	info, err := s.env.Files.FS().Stat(s.path(layout.Log))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// SetLastModified sets the modification time of the log and of the offset and time index. That time is used as the
// timestamp of records that have none, so compaction must preserve it.
func (s *Segment) SetLastModified(t time.Time) error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	fsys := s.env.Files.FS()
	for _, kind := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
		if err := fsys.Chtimes(s.pathLocked(kind), t); err != nil {
			return err
		}
	}
	return nil
}

// IndexSizes returns the sizes of the offset and the time index in bytes. A missing file has the size 0.
func (s *Segment) IndexSizes() (offsets, times int64, err error) {
	s.disk.mu.Lock()
	names := [2]string{s.pathLocked(layout.OffsetIndex), s.pathLocked(layout.TimeIndex)}
	s.disk.mu.Unlock()
	var sizes [2]int64
	for i, name := range names {
		info, err := s.env.Files.FS().Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return 0, 0, err
		}
		sizes[i] = info.Size()
	}
	return sizes[0], sizes[1], nil
}
