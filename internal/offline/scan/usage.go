package scan

import (
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Usage counts what scans have read, and notes the indexes that they have used.
type Usage struct {
	// LogBytes are the bytes of batches that were read or fetched, and IndexBytes those of indexes. For a cluster, the
	// brokers read the indexes.
	LogBytes, IndexBytes atomic.Int64
	Requests             atomic.Int64 // sent to a cluster
	ScannedBytes         atomic.Int64 // of batches that the brokers searched for a key

	KeyIndex, TimeIndex, Summary atomic.Bool
	// Unindexed counts the segments that a search by key had to read without a key index.
	Unindexed atomic.Int64
	// Fallback is set if a broker does not offer its indexes to clients, as with Kafka.
	Fallback atomic.Bool
}

// addIndexes records the search of one segment's indexes.
func (u *Usage) addIndexes(s commitlog.IndexStats, remote bool) {
	u.KeyIndex.CompareAndSwap(false, s.KeyIndexes > 0)
	u.TimeIndex.CompareAndSwap(false, s.TimeIndexes > 0)
	u.Summary.CompareAndSwap(false, s.Summaries > 0)
	u.Unindexed.Add(int64(s.WithoutKeyIndex))
	if remote { // these reads bypass the file system
		u.IndexBytes.Add(s.BytesRead)
	}
}

// Counting returns a file system that adds all reads to u, including those that open a log or look for transaction
// markers. If u is nil, it returns fsys.
func (u *Usage) Counting(fsys vfs.FS) vfs.FS {
	if u == nil {
		return fsys
	}
	return countingFS{fsys, u}
}

type countingFS struct {
	vfs.FS
	usage *Usage
}

func (c countingFS) Open(name string) (vfs.File, error) { return c.OpenFile(name, os.O_RDONLY, 0) }

func (c countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if strings.HasSuffix(name, layout.Log) {
		return countingFile{f, &c.usage.LogBytes}, nil
	}
	return countingFile{f, &c.usage.IndexBytes}, nil
}

type countingFile struct {
	vfs.File
	bytes *atomic.Int64
}

func (f countingFile) ReadAt(p []byte, pos int64) (int, error) {
	n, err := f.File.ReadAt(p, pos)
	f.bytes.Add(int64(n))
	return n, err
}

// Add adds the usage of another scan.
func (u *Usage) Add(other *Usage) {
	u.LogBytes.Add(other.LogBytes.Load())
	u.IndexBytes.Add(other.IndexBytes.Load())
	u.ScannedBytes.Add(other.ScannedBytes.Load())
	u.Requests.Add(other.Requests.Load())
	u.Unindexed.Add(other.Unindexed.Load())
	u.KeyIndex.CompareAndSwap(false, other.KeyIndex.Load())
	u.TimeIndex.CompareAndSwap(false, other.TimeIndex.Load())
	u.Summary.CompareAndSwap(false, other.Summary.Load())
	u.Fallback.CompareAndSwap(false, other.Fallback.Load())
}
