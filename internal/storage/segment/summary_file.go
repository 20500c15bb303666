package segment

import (
	"errors"
	"io/fs"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/summary"
	"tidemark/vfs"
)

// smallLogBytes is the size up to which a lookup may as well scan the whole log. Such a segment gets no timestamp
// summary file.
const smallLogBytes = 64 << 10

// summaryState holds the segment's summary. No failure here fails an operation: the segment then has no summary, and
// lookups scan until it gets a new one.
type summaryState struct {
	// current covers every indexed batch. It is nil if there is no summary, or if it is only in its file.
	current atomic.Pointer[summary.Summary]

	mu       locks.Mutex // held to change current, and to load, write or remove the file
	disowned bool        // another segment owns the file name, or may soon

	stored       atomic.Bool  // the summary file is up to date
	needed       atomic.Bool  // a lookup has hit a gap in the time index, so later ones begin with the summary
	sufficient   atomic.Bool  // see Summarized
	scannedBytes atomic.Int64 // bytes that lookups have scanned because there was no summary
	builtBytes   atomic.Int64 // log bytes from which new summaries were built
}

var errOutdated = errors.New("the log has changed since the file was written")

// loadSummary returns the summary, or nil if there is none. It keeps the summary in memory.
func (s *Segment) loadSummary() *summary.Summary { return s.findSummary(true) }

// peekSummary is like loadSummary, but does not keep the summary in memory.
func (s *Segment) peekSummary() *summary.Summary { return s.findSummary(false) }

func (s *Segment) findSummary(keep bool) *summary.Summary {
	if sum := s.summary.current.Load(); sum != nil || !s.has(HasSummary) {
		return sum
	}
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	if sum := s.summary.current.Load(); sum != nil || !s.has(HasSummary) {
		return sum
	}
	sum, err := s.readSummary()
	if err != nil {
		s.discardSummaryLocked(err)
		return nil
	}
	if keep {
		s.summary.current.Store(sum)
		s.summary.stored.Store(true)
	}
	return sum
}

func (s *Segment) readSummary() (*summary.Summary, error) {
	file := s.files().summary
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	sum, fingerprint, err := summary.Read(file, size)
	if err != nil {
		return nil, err
	}
	return sum, s.backend.checkFingerprint(fingerprint)
}

func (s localSegment) checkFingerprint(stored summary.Fingerprint) error {
	now, err := s.fingerprint(stored.LastPos)
	if err == nil && !stored.Matches(now) {
		err = errOutdated
	}
	return err
}

// fingerprintAfterScan completes a fingerprint that was taken before the log was read. The result does not match the
// log if another process has changed it meanwhile.
func (s *Segment) fingerprintAfterScan(before summary.Fingerprint, lastPos int64) (fp summary.Fingerprint, err error) {
	fp = before
	fp.LastPos = lastPos
	fp.Last, err = s.headerSum(lastPos, fp.SizeBytes)
	return fp, err
}

// fingerprint returns the current fingerprint of the log. Unlike the one in a [Seal], it includes the modification
// time, because the smallest timestamp of a batch in the middle can change without affecting the indexes.
func (s *Segment) fingerprint(lastPos int64) (summary.Fingerprint, error) {
	size, err := s.Size()
	if err != nil {
		return summary.Fingerprint{}, err
	}
	modified, err := s.LastModified()
	if err != nil {
		return summary.Fingerprint{}, err
	}
	fp := summary.Fingerprint{BaseOffset: s.base, SizeBytes: size, ModifiedNs: modified.UnixNano(), LastPos: lastPos}
	fp.First, fp.Last, err = s.headerSums(size, lastPos)
	return fp, err
}

// discardSummary drops an unusable summary, unless another has taken its place meanwhile.
func (s *Segment) discardSummary(sum *summary.Summary, cause error) {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	if current := s.summary.current.Load(); current == sum || current == nil {
		s.discardSummaryLocked(cause)
	}
}

func (s *Segment) discardSummaryLocked(cause error) {
	if !s.summary.disowned {
		s.env.Logger.Info("the timestamp summary of a segment cannot be used; it will be built again",
			"segment", s.LogName(), "reason", cause)
	}
	s.summary.current.Store(nil)
	s.summary.sufficient.Store(false)
	s.removeSummaryLocked()
}

func (s *Segment) removeSummaryLocked() {
	if !s.has(HasSummary) {
		return
	}
	s.disk.present.And(^uint32(HasSummary))
	file := s.files().summary
	if err := errors.Join(file.Close(), ignoreMissing(s.env.Files.FS().Remove(file.Name()))); err != nil {
		s.env.Logger.Warn("cannot remove a timestamp summary", "file", file.Name(), "error", err)
	}
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// disownFiles removes the summary and the key index of a segment that leaves the log. They are not renamed with the
// other files, because Kafka would not know what to do with them after a crash.
func (s *Segment) disownFiles() {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	s.removeSummaryLocked()
	s.removeKeyIndexLocked(s.env.Files.FS())
	s.summary.disowned = true
}

// passSummary gives the summary and its file to the segment that replaces s, and removes the key index.
func (s *Segment) passSummary(to *Segment) {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	to.summary.current.Store(s.summary.current.Swap(nil))
	s.removeKeyIndexLocked(s.env.Files.FS())
	s.summary.disowned = true
	s.disk.present.And(^uint32(HasSummary))
}

func (s *Segment) ownsNames() bool {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	return s.ownsNamesLocked()
}

// ownsNamesLocked reports whether the segment may write and remove the summary and the key index of its base offset.
// The caller holds summary.mu.
func (s *Segment) ownsNamesLocked() bool {
	return !s.summary.disowned && s.path(layout.Log) == s.env.join(layout.FileName(s.base, layout.Log))
}

// summaryFileLocked returns the file for writing, or false if the summary must stay in memory: the name belongs to
// another segment, or writes would only reach memory anyway. The caller holds summary.mu.
func (s *Segment) summaryFileLocked() (summary.File, bool) {
	if !s.ownsNamesLocked() || vfs.IsOverlay(s.env.Files.FS()) {
		return nil, false
	}
	s.setPresent(HasSummary)
	file := s.files().summary
	file.CreateOnNextUse()
	return file, true
}

// writeSummaryPages moves the full pages from memory to the file. The caller holds writer.mu.
func (s *Segment) writeSummaryPages(sum *summary.Summary) {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	if s.summary.current.Load() != sum {
		return
	}
	if file, ok := s.summaryFileLocked(); ok {
		_ = sum.WritePages(file) // the pages stay in memory, and storeSummaryLocked reports a persistent error
	}
}

// StoreSummary completes the summary file of a finished segment, and frees the summary's memory until it is needed.
// Call it once the log has its final name and modification time.
func (s *Segment) StoreSummary() {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	if !s.active.Load() {
		s.storeSummaryLocked()
	}
}

// storeSummaryLocked requires an inactive segment. The caller holds writer.mu.
func (s *Segment) storeSummaryLocked() {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	sum := s.summary.current.Load()
	if sum == nil {
		return
	}
	s.summary.sufficient.Store(s.Verified())
	if s.size.Load() <= smallLogBytes {
		s.removeSummaryLocked()
		s.summary.current.Store(nil)
		return
	}
	if !s.summary.stored.Load() {
		file, ok := s.summaryFileLocked()
		if !ok {
			return
		}
		if err := s.writeSummary(sum, file); err != nil {
			if ignoreMissing(err) != nil { // a reader may outlast the directory of a deleted or moved partition
				s.env.Logger.Warn("the timestamp summary of a segment cannot be stored; it stays in memory",
					"segment", s.LogName(), "error", err)
			}
			return
		}
		s.summary.stored.Store(true)
	}
	if !s.summary.needed.Load() {
		s.summary.current.Store(nil)
	}
}

func (s *Segment) writeSummary(sum *summary.Summary, file summary.File) error {
	fingerprint, err := s.fingerprint(sum.LastPos())
	if err != nil {
		return err
	}
	return sum.Store(file, fingerprint)
}
