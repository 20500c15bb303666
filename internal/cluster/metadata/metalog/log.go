package metalog

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

const metadataDir = layout.MetadataDir

// readChunkBytes limits the size of one read from the log.
const readChunkBytes = 1 << 20

// Log is the part common to [Standalone] and [Replica]: the records, the snapshots, the quorum-state file and the
// reserved disk space.
type Log struct {
	o       Options
	dir     string
	opened  atomic.Pointer[commitlog.Log] // nil before the first load
	reserve reserve
	// verify wraps each read of batches from an offset. A Replica uses it to check the batches; see verifyRead.
	verify func(offset int64, read func() ([]byte, error)) error

	// Used by the goroutine that takes snapshots.
	snapshotAt time.Time  // time of the last snapshot, or of loading
	lastUrgent SnapshotID // the last snapshot that was taken early

	mu        locks.Mutex  // guards the fields below; never held during I/O
	memory    vfs.FS       // in-memory overlay that receives all writes while the disk is full, or nil
	snapshots []SnapshotID // oldest first; the slice is replaced, never changed
	start     SnapshotID   // see Start
}

func newLog(o Options) *Log {
	l := &Log{o: o.WithDefaults(), dir: filepath.Join(o.LogDir, metadataDir)}
	l.reserve.log = l
	l.verify = func(_ int64, read func() ([]byte, error)) error { _, err := read(); return err }
	return l
}

// Dir returns the directory of the log.
func (l *Log) Dir() string { return l.dir }

func (l *Log) segments() *commitlog.Log { return l.opened.Load() }

// EndOffset returns the offset of the next record.
func (l *Log) EndOffset() int64 { return l.segments().EndOffset() }

// Sync makes all appends and truncations durable.
func (l *Log) Sync() error { return l.segments().Flush() }

// IsDiskFull reports whether an error of this package was caused by a full disk.
func IsDiskFull(err error) bool { return vfs.IsFull(err) || errors.Is(err, commitlog.ErrDiskFull) }

// InMemory reports whether writes are being kept in memory because the disk was full.
func (l *Log) InMemory() bool { return l.overlay() != nil }

func (l *Log) overlay() vfs.FS {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.memory
}

// fs returns the file system that holds the log now.
func (l *Log) fs() vfs.FS {
	if memory := l.overlay(); memory != nil {
		return memory
	}
	return l.o.FS
}

// moveTo switches the log between disk and memory, closing the current segments without a sync. A nil file system
// selects the disk. The new segments may be nil if they are not open yet.
func (l *Log) moveTo(memory vfs.FS, segments *commitlog.Log) {
	_ = l.Abandon() // the next open recovers them
	if segments != nil {
		l.opened.Store(segments)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.memory = memory
}

func (l *Log) makeDir() error {
	if err := l.fs().MkdirAll(l.dir, 0o755); err != nil {
		return err
	}
	return l.fs().SyncDir(l.o.LogDir)
}

// openSegments opens the segments on the given in-memory file system, or on disk if it is nil.
func (l *Log) openSegments(memory vfs.FS, clean bool) (*commitlog.Log, error) {
	config := commitlog.DefaultConfig()
	config.SegmentBytes = l.o.SegmentBytes
	config.SegmentMs = l.o.SegmentMs
	config.MaxMessageBytes = maxBatchBytes
	config.RetentionMs = -1
	config.RetentionBytes = -1
	o := commitlog.Options{FS: memory, Dir: l.dir, Topic: kafka.MetadataTopic, TopicID: kafka.MetadataTopicID,
		Config: config, Clock: l.o.Clock, Logger: quietLogger(l.o.Logger), Background: l.o.Background, After: l.o.After,
		Failed: l.o.Failed, Metrics: l.o.Metrics, Kind: recovery.MetadataLog}
	o.ParallelSyncs = 1 // there are few segments, and a fixed order makes a simulated crash repeatable
	if memory == nil {
		o.FS = l.o.FS
		o.Clean = clean
		o.Files = l.o.Files
		o.Pages = l.o.Pages
		entries, err := l.o.FS.ReadDir(l.dir)
		if err != nil {
			return nil, err
		}
		// A voter syncs its records before a snapshot covers them, and an observer can fetch them again.
		for _, id := range snapshotsOf(entries) {
			o.SyncedTo = max(o.SyncedTo, id.EndOffset)
		}
	}
	return commitlog.Open(o)
}

// reopen closes the segments and opens them again on the log's current file system.
func (l *Log) reopen(clean bool) error {
	if err := l.Abandon(); err != nil {
		return err
	}
	segments, err := l.openSegments(l.overlay(), clean)
	if err == nil {
		l.opened.Store(segments)
	}
	return err
}

// read calls fn for each batch in the range [offset, end).
func (l *Log) read(offset, end int64, fn func(record.Header, []byte) error) (err error) {
	var chunk []byte
	for offset < end {
		if chunk, offset, err = l.readChunk(chunk[:0], offset, end, readChunkBytes); err != nil {
			return err
		}
		if err := EachBatch(chunk, fn); err != nil {
			return err
		}
	}
	return nil
}

// readChunk appends complete batches to buf, beginning with the one that holds offset. It returns the offset after
// them.
func (l *Log) readChunk(buf []byte, offset, end int64, maxBytes int) (_ []byte, next int64, err error) {
	err = l.verify(offset, func() ([]byte, error) {
		buf, next, err = l.readUnverified(buf, offset, end, maxBytes)
		return buf, err
	})
	if err != nil {
		return nil, offset, err
	}
	return buf, next, nil
}

func (l *Log) readUnverified(buf []byte, offset, end int64, maxBytes int) (_ []byte, next int64, err error) {
	slice, err := l.segments().Read(offset, commitlog.ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: end})
	if err != nil {
		return nil, offset, err
	}
	defer slice.Release()
	if buf, err = slice.AppendTo(buf); err != nil {
		return nil, offset, err
	}
	if buf, next = CompleteBatches(buf); next <= offset {
		return nil, offset, &record.CorruptError{Offset: offset, Pos: slice.Pos, Reason: "no complete batch can be read here"}
	}
	return buf, next, nil
}

// Abandon closes the log as a crash would.
func (l *Log) Abandon() error {
	if l.segments() == nil {
		return nil
	}
	return l.segments().Abandon()
}

// Close syncs and closes the log. A full disk is not an error, because the next startup recovers the log.
// What is left of the reserve stays until [Log.FreeReserve].
func (l *Log) Close() error {
	l.reserve.mu.Lock()
	l.reserve.target.Store(0)
	l.reserve.mu.Unlock()
	err := l.segments().Close()
	if !vfs.IsFull(err) {
		return err
	}
	l.o.Logger.Warn("the disk is full: the metadata log will be recovered at the next startup", "dir", l.dir, "error", err)
	return nil
}
