package segment

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index/summary"
	"tidemark/vfs"
)

func (m *summaryStore) path() string { return m.env.join(layout.SummaryName(m.base)) }

func (m *summaryStore) logName() string { return m.env.join(layout.FileName(m.base, layout.Log)) }

// handle does no I/O.
func (m *summaryStore) handle() *filecache.File {
	if h := m.state.Load().handle; h != nil {
		return h
	}
	return m.update(m.addHandle).handle
}

func (m *summaryStore) addHandle(st *summaryState) {
	if st.handle == nil {
		st.handle = m.env.Files.DisposableFile(m.path(), os.O_RDWR)
	}
}

func (m *summaryStore) closeFile() {
	if h := m.state.Load().handle; h != nil {
		_ = h.Close() // a lost write only invalidates the summary
	}
}

func (m *summaryStore) dirMoved() {
	m.names.mu.Lock()
	defer m.names.mu.Unlock()
	if h := m.state.Load().handle; h != nil {
		h.SetName(m.path())
	}
}

// load returns the summary, or nil if there is none. It keeps the summary in memory.
func (m *summaryStore) load(log summarizedLog) *summary.Summary { return m.find(log, true) }

// peek is like load, but does not keep the summary in memory.
func (m *summaryStore) peek(log summarizedLog) *summary.Summary { return m.find(log, false) }

// find reads the file without the lock, and starts over if the state has changed meanwhile.
func (m *summaryStore) find(log summarizedLog, keep bool) *summary.Summary {
	for {
		before := m.state.Load()
		if before.sum != nil || before.file != fileComplete {
			return before.sum
		}
		if before.handle == nil {
			m.update(m.addHandle)
			continue
		}
		sum, err := readSummary(before.handle, log)
		unchanged := m.ifUnchanged(before, func() {
			if err != nil {
				m.rejectLocked(err)
			} else if keep {
				m.updateLocked(func(st *summaryState) { st.sum = sum })
			}
		})
		if unchanged && err == nil {
			return sum
		}
	}
}

func readSummary(file *filecache.File, log summarizedLog) (*summary.Summary, error) {
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	sum, stored, err := summary.Read(file, size)
	if err != nil {
		return nil, err
	}
	return sum, matchFingerprint(log, stored)
}

// eachBlock yields the blocks before the position end that can hold a record matching q, until yield returns false. The
// result is false if sum is nil, or if it could not be read and was discarded. bytesRead may be nil.
func (m *summaryStore) eachBlock(sum *summary.Summary, q summary.Query, end int64, bytesRead *int64,
	yield func(summary.Block) bool,
) bool {
	if sum == nil {
		return false
	}
	var file io.ReaderAt = m.handle()
	if bytesRead != nil {
		file = countingReader{file, bytesRead}
	}
	err := sum.Search(file, q, func(b summary.Block) bool { return b.Pos < end && yield(b) })
	if err != nil {
		m.discard(sum, err)
	}
	return err == nil
}

// discard drops an unusable summary, unless another has taken its place meanwhile.
func (m *summaryStore) discard(sum *summary.Summary, cause error) {
	m.names.mu.Lock()
	defer m.names.mu.Unlock()
	if current := m.state.Load().sum; current == sum || current == nil {
		m.rejectLocked(cause)
	}
}

func (m *summaryStore) rejectLocked(cause error) {
	if m.names.state == namesOwned {
		m.env.Logger.Info("the timestamp summary of a segment cannot be used; it will be built again",
			"segment", m.logName(), "reason", cause)
	}
	m.discardLocked()
}

func (m *summaryStore) discardLocked() {
	if m.hasFile() && m.names.state == namesOwned {
		m.removeFileLocked()
	}
	m.updateLocked(func(st *summaryState) {
		st.sum = nil
		st.file = fileMissing
		st.sufficient = false
	})
}

// removeRejected removes a file that was rejected while the segment was read-only.
func (m *summaryStore) removeRejected() {
	m.names.mu.Lock()
	defer m.names.mu.Unlock()
	if !m.hasFile() {
		m.removeFileLocked()
	}
}

func (m *summaryStore) removeFileLocked() {
	if err := ignoreMissing(m.env.Files.FS().Remove(m.path())); err != nil {
		m.env.Logger.Warn("cannot remove a timestamp summary", "file", m.path(), "error", err)
	}
	m.closeFile()
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// writableLocked returns the file for writing, or false if the summary must stay in memory: the name belongs to another
// segment, or writes would only reach memory anyway.
func (m *summaryStore) writableLocked() (summary.File, bool) {
	if m.names.state != namesOwned || vfs.IsOverlay(m.env.Files.FS()) {
		return nil, false
	}
	st := m.updateLocked(func(st *summaryState) {
		m.addHandle(st)
		st.file = filePartial
	})
	st.handle.CreateOnNextUse()
	return st.handle, true
}

// writePagesLocked moves the full pages from memory to the file.
func (m *summaryStore) writePagesLocked(sum *summary.Summary) {
	if file, ok := m.writableLocked(); ok {
		_ = sum.WritePages(file) // the pages stay in memory, and store reports a persistent error
	}
}

// store completes the file of a finished log, and frees the memory unless lookups need the summary. It takes the
// fingerprint without the lock, and starts over if the state has changed meanwhile.
func (m *summaryStore) store(log summarizedLog, sufficient bool) {
	for done := false; !done; {
		before := m.state.Load()
		size, finished := log.finishedSize()
		if before.sum == nil || !finished {
			return
		}
		var fingerprint summary.Fingerprint
		var err error
		if size > smallLogBytes && before.file != fileComplete && !vfs.IsOverlay(m.env.Files.FS()) {
			fingerprint, err = log.fingerprint(before.sum.LastPos())
		}
		done = m.ifUnchanged(before, func() {
			if now, finished := log.finishedSize(); !finished || now != size {
				return
			}
			if err == nil {
				err = m.storeLocked(size, fingerprint)
			}
			m.updateLocked(func(st *summaryState) { st.sufficient = sufficient })
		})
		if done && ignoreMissing(err) != nil { // a reader may outlast the directory of a deleted or moved partition
			m.env.Logger.Warn("the timestamp summary of a segment cannot be stored; it stays in memory",
				"segment", m.logName(), "error", err)
		}
	}
}

func (m *summaryStore) storeLocked(size int64, fingerprint summary.Fingerprint) error {
	if size <= smallLogBytes {
		m.discardLocked()
		return nil
	}
	if st := m.state.Load(); st.file != fileComplete {
		file, ok := m.writableLocked()
		if !ok {
			return nil
		}
		if err := st.sum.Store(file, fingerprint); err != nil {
			return err
		}
	}
	m.updateLocked(func(st *summaryState) {
		st.file = fileComplete
		if !m.needed() {
			st.sum = nil
		}
	})
	return nil
}
