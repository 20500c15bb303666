package commitlog

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"

	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// bytesRead is what was read from the files of one segment.
type bytesRead struct {
	log, index, summary int64
	// laterWindows is the part of index that searches have read because their first window did not have the target.
	laterWindows int64
}

// An index search first reads a window of pages where it expects its target. If the keys are spaced unevenly, it needs
// further windows, but only a few in an index of 1 MiB.
const (
	firstWindowPages = 12
	maxLaterWindows  = 4
)

func isFirstWindow(kind string, n int64) bool {
	const pageBytes = 4096
	return kind == "index" && n == firstWindowPages*pageBytes ||
		kind == "timeindex" && n == firstWindowPages*(pageBytes-pageBytes%index.TimeEntrySize)
}

type segmentFile struct {
	base int64
	kind string
}

// meter is a file system that counts the bytes read from each segment. Every read and write yields the processor, so
// that goroutines interleave there even on one core.
type meter struct {
	vfs.FS
	mu   sync.Mutex
	read map[int64]bytesRead // by base offset
	// windowsLeft is the number of reads of a file that may still be later windows of a search.
	windowsLeft map[segmentFile]int

	written atomic.Int64
}

// take returns what was read since the last call.
func (m *meter) take() map[int64]bytesRead {
	m.mu.Lock()
	defer m.mu.Unlock()
	read := m.read
	m.read, m.windowsLeft = nil, nil
	return read
}

func (m *meter) count(base int64, kind string, n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.read == nil {
		m.read, m.windowsLeft = make(map[int64]bytesRead), make(map[segmentFile]int)
	}
	r := m.read[base]
	switch kind {
	case "log":
		r.log += n
	case "summary":
		r.summary += n
	default:
		r.index += n
	}
	file := segmentFile{base, kind}
	left, searched := m.windowsLeft[file]
	if left > 0 {
		r.laterWindows += n
		m.windowsLeft[file]--
	} else if !searched && isFirstWindow(kind, n) {
		m.windowsLeft[file] = maxLaterWindows
	}
	m.read[base] = r
}

func (m *meter) Open(name string) (vfs.File, error) {
	f, err := m.FS.Open(name)
	return m.wrap(f, name), err
}

func (m *meter) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := m.FS.OpenFile(name, flag, perm)
	return m.wrap(f, name), err
}

var segmentFileName = regexp.MustCompile(`(\d{20})\.(log|index|timeindex|txnindex|summary)`)

func (m *meter) wrap(f vfs.File, name string) vfs.File {
	parts := segmentFileName.FindStringSubmatch(filepath.Base(name))
	if f == nil || parts == nil {
		return f
	}
	base, _ := strconv.ParseInt(parts[1], 10, 64)
	return &meteredFile{f, m, base, parts[2]}
}

type meteredFile struct {
	vfs.File
	meter *meter
	base  int64
	kind  string
}

func (f *meteredFile) ReadAt(p []byte, pos int64) (int, error) {
	defer runtime.Gosched()
	n, err := f.File.ReadAt(p, pos)
	f.meter.count(f.base, f.kind, int64(n))
	return n, err
}

func (f *meteredFile) WriteAt(p []byte, pos int64) (int, error) {
	defer runtime.Gosched()
	f.meter.written.Add(int64(len(p)))
	return f.File.WriteAt(p, pos)
}
