package offlinetest

import (
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// LogReads is a file system that counts the reads of .log files.
type LogReads struct {
	vfs.FS
	Calls, Bytes atomic.Int64
}

// Open opens a file for reading.
func (r *LogReads) Open(name string) (vfs.File, error) { return r.OpenFile(name, os.O_RDONLY, 0) }

// OpenFile opens a file.
func (r *LogReads) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := r.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, layout.Log) {
		return f, err
	}
	return countedFile{f, r}, nil
}

type countedFile struct {
	vfs.File
	reads *LogReads
}

func (f countedFile) ReadAt(p []byte, pos int64) (int, error) {
	n, err := f.File.ReadAt(p, pos)
	f.reads.Calls.Add(1)
	f.reads.Bytes.Add(int64(n))
	return n, err
}
