package segment

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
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

// fileSet is the published description of a segment's files. A handle gets a descriptor from the file cache when it is
// used. The handles are nil until the first call of [Segment.files], because most segments are never used.
type fileSet struct {
	log *filecache.File
	indexSet
	suffix      string     // appended to the file names, such as DeletedSuffix
	deleted     bool       // the last Release removes the files
	logInMemory bool       // see [OpenMissing]
	successor   *successor // nil until [Segment.Replace]
	// generation changes when the log is truncated in place. It is also the cache key of the [timeSteps].
	generation uint64
	modifiedNs int64 // cached by [Segment.Stat]; 0 if unknown
}

// fileKinds lists the files of a segment in the order in which Kafka renames them.
var fileKinds = [...]string{layout.Log, layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex}

type handle interface {
	Rename(newName string) error
	SetName(newName string)
	BeginSync() (succeeded func())
}

// all returns the handles in the order of fileKinds.
func (f *fileSet) all() [len(fileKinds)]handle {
	if !f.stored(HasIndex) {
		return [...]handle{f.log, noFile{}, noFile{}, f.txns}
	}
	return [...]handle{f.log, f.offsets, f.times, f.txns}
}

// noFile takes the place of an index that has no file.
type noFile struct{}

func (noFile) Rename(string) error { return nil }
func (noFile) SetName(string)      {}
func (noFile) BeginSync() func()   { return func() {} }

func (s *Segment) has(p PresentFiles) bool { return s.current.load().has(p) }

func (s *Segment) setPresent(p PresentFiles) {
	if s.current.load().present&p != p {
		s.current.update(func(f *fileSet) { f.present |= p })
	}
}

// files returns the current set with its handles. It does no I/O.
func (s *Segment) files() *fileSet {
	if f := s.current.load(); f.log != nil {
		return f
	}
	return s.current.update(func(f *fileSet) {
		if f.log == nil {
			s.backend.addHandles(f)
		}
	})
}

func (s localSegment) addHandles(f *fileSet) {
	f.log = s.env.Files.File(s.pathWith(layout.Log, f.suffix), os.O_RDWR)
	f.offsets = index.OpenOffsetIndex(s.indexOptions(s.pathWith(layout.OffsetIndex, f.suffix), f.has(HasIndex)))
	f.times = index.OpenTimeIndex(s.indexOptions(s.pathWith(layout.TimeIndex, f.suffix), f.has(HasTime)))
	f.txns = index.OpenTxnIndex(s.indexOptions(s.pathWith(layout.TxnIndex, f.suffix), f.has(HasTxn)))
}

// CloseFiles gives the descriptors back to the file cache. The next use opens the files again.
func (s *Segment) CloseFiles() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeFilesLocked()
}

func (s *Segment) closeFilesLocked() error {
	s.summary.closeFile()
	f := s.current.load()
	if f.log == nil || f.successor != nil {
		return nil
	}
	return errors.Join(f.log.Close(), f.offsets.Close(), f.times.Close(), f.txns.Close())
}

func (s *Segment) path(kind string) string {
	f := s.current.load()
	if kind == layout.Log && f.log != nil {
		return f.log.Name() // right even while the files are being renamed
	}
	return s.pathWith(kind, f.suffix)
}

func (s *Segment) pathWith(kind, suffix string) string {
	return s.env.join(layout.FileName(s.base, kind) + suffix)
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
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.closeFilesLocked()
	s.current.update(func(f *fileSet) {
		f.log = nil
		f.offsets = nil
		f.times = nil
		f.txns = nil
	})
	s.backend.unloadLocked()
	return err
}

func (s localSegment) unloadLocked() {
	s.summary.unload()
	rebuilt := s.current.load().unstored != 0
	for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
		rebuilt = vfs.Forget(s.env.Files.FS(), s.path(suffix)) || rebuilt
	}
	if rebuilt {
		s.resetTrust() // the faulty files on the disk are visible again
	}
}

// LastModified returns the modification time of the .log file. For a remote segment, its largest timestamp is used
// instead.
func (s *Segment) LastModified() (time.Time, error) { return s.backend.lastModified() }

func (s localSegment) lastModified() (time.Time, error) {
	info, err := s.statLog()
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// statLog tries again if the file is renamed meanwhile, because its old name is then unused or belongs to another file.
func (s *Segment) statLog() (fs.FileInfo, error) {
	for {
		name := s.path(layout.Log)
		info, err := s.env.Files.FS().Stat(name)
		if name == s.path(layout.Log) {
			return info, err
		}
	}
}

// SetLastModified sets the modification time of the log and of the offset and time index. That time is used as the
// timestamp of records that have none, so compaction must preserve it.
func (s *Segment) SetLastModified(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.current.update(func(f *fileSet) { f.modifiedNs = 0 })
	fsys := s.env.Files.FS()
	for _, kind := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
		if err := fsys.Chtimes(s.path(kind), t); err != nil {
			return err
		}
	}
	return nil
}

// IndexSizes returns the sizes of the offset and the time index in bytes. A missing file has the size 0.
func (s *Segment) IndexSizes() (offsets, times int64, err error) {
	names := [2]string{s.path(layout.OffsetIndex), s.path(layout.TimeIndex)}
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

// Generation identifies the batches of an inactive segment, so a job can keep results under it. No other segment of the
// log has the same value, and a truncation changes it.
func (s *Segment) Generation() uint64 { return s.current.load().generation }

// nextGeneration invalidates what is cached about the positions of batches.
func (s *Segment) nextGeneration() {
	s.current.update(func(f *fileSet) {
		f.generation = s.env.Pages.NewGeneration()
		f.modifiedNs = 0
	})
}
