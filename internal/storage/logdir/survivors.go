package logdir

import (
	"encoding/binary"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/evidence"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// A process crash loses no write, because the page cache survives it. To tell it from a power loss, a remount or a
// restored copy, a broker stores the identities of its files, and compares them at the next startup.

// LogFiles identifies the files of a log. It is part of layout.SyncedReplicasFile.
type LogFiles struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Mount     string `json:"mount"`
	Dir       string `json:"dir"`
	// The remaining fields describe the last segment.
	BaseOffset int64  `json:"baseOffset"`
	Segment    string `json:"segment"`
	Changed    int64  `json:"changed"`

	logDir         *directory
	size, modified int64
	lostSegments   bool // other files show that the last segment had a successor
}

// Name returns the log's partition.
func (f LogFiles) Name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: f.Topic, Partition: f.Partition}
}

// continues reports whether appends and rolls explain the difference from an earlier state. An append sets both times
// of a file, whereas a tool that preserves modification times makes them differ.
func (f LogFiles) continues(earlier LogFiles) bool {
	return f.Mount == earlier.Mount && f.Dir == earlier.Dir &&
		(f.Segment == earlier.Segment || f.BaseOffset > earlier.BaseOffset) &&
		(f.Changed == f.modified || f.Changed == earlier.Changed)
}

// IdentifyLog returns false if a log is offline, or if its file system has no reliable identities.
func (m *Manager) IdentifyLog(tp kafka.TopicPartition) (LogFiles, bool) {
	m.mu.RLock()
	e := m.logs[tp]
	m.mu.RUnlock()
	if e == nil || m.failed(e.dir) {
		return LogFiles{}, false
	}
	return e.dir.identifyLog(tp)
}

func (d *directory) identifyLog(tp kafka.TopicPartition) (LogFiles, bool) {
	path := d.file(tp.String())
	dir, known := vfs.Identify(d.fs, path)
	entries, err := d.fs.ReadDir(path)
	if !known || err != nil {
		return LogFiles{}, false
	}
	var lastIndex int64
	for _, e := range slices.Backward(entries) {
		base, suffix, ok := layout.ParseFile(e.Name())
		if ok && suffix == layout.OffsetIndex {
			lastIndex = max(lastIndex, base)
		}
		if ok && suffix == layout.Log {
			name := filepath.Join(path, e.Name())
			last, known := vfs.Identify(d.fs, name)
			info, err := d.fs.Stat(name)
			if !known || err != nil {
				break
			}
			return LogFiles{Topic: tp.Topic, Partition: tp.Partition, Mount: last.Mount, Dir: dir.File, BaseOffset: base,
				Segment: last.File, Changed: last.Changed, logDir: d, size: info.Size(),
				modified: info.ModTime().UnixNano(), lostSegments: lastIndex > base}, true
		}
	}
	return LogFiles{}, false
}

// metaChanged returns when meta.properties last changed. That reveals a backup that was copied over the existing files.
func (d *directory) metaChanged() int64 {
	id, _ := vfs.Identify(d.fs, d.file(checkpoint.MetaPropertiesFile))
	return id.Changed
}

// Survivors returns the logs whose files are as the crash of the run with a broker epoch left them. Call it before
// Load, and then confirm each log with [Manager.RecoveredFully].
func (m *Manager) Survivors(brokerEpoch int64) (logs []LogFiles) {
	for _, d := range m.allDirs() {
		if m.failed(d) || d.has(checkpoint.CleanShutdownFile) {
			continue
		}
		content, valid := d.readSyncedReplicas(brokerEpoch)
		if !valid || content.MetaChanged != d.metaChanged() {
			continue
		}
		for _, stored := range content.Logs {
			if found, known := d.identifyLog(stored.Name()); known && found.continues(stored) {
				manifest, err := evidence.ReadManifest(d.fs, d.file(found.Name().String()))
				_, rolled := manifest.Sizes[found.BaseOffset]
				found.lostSegments = found.lostSegments || rolled || err != nil
				logs = append(logs, found)
			}
		}
	}
	return logs
}

// RecoveredFully reports whether a log lacks at most the batch that the process was writing when it died. Anything more
// points to another program, or to a failed write-back that the process did not live to see.
func (m *Manager) RecoveredFully(f LogFiles) bool {
	m.mu.RLock()
	e := m.logs[f.Name()]
	m.mu.RUnlock()
	if e == nil || f.lostSegments {
		return false
	}
	fsys, dir, cfg := f.logDir.fs, f.logDir.file(f.Name().String()), e.log.Config()
	info, err := fsys.Stat(filepath.Join(dir, layout.FileName(f.BaseOffset, layout.Log)))
	if err != nil {
		return false
	}
	tail := removedTail{from: info.Size(), to: f.size, preallocated: cfg.Preallocate && f.size == int64(cfg.SegmentBytes)}
	return tail.from >= tail.to || tail.isHarmless(fsys, filepath.Join(dir, segment.CutName(f.BaseOffset, tail.from)))
}

// removedTail is the range of bytes that recovery has removed from the last segment.
type removedTail struct {
	from, to     int64
	preallocated bool
}

// isHarmless reports whether the tail holds only an interrupted write and preallocated space. A fatal signal interrupts
// a write only between two pages of the file.
func (t removedTail) isHarmless(fsys vfs.FS, cutName string) bool {
	var prefix [12]byte // a batch's base offset and length
	if !t.preallocated && t.to%vfs.MinPageBytes != 0 {
		return false
	}
	if t.to-t.from < int64(len(prefix)) {
		return true
	}
	cut, err := fsys.Open(cutName)
	if err != nil {
		return t.preallocated && isNotExist(err) // recovery does not save zeros
	}
	defer cut.Close()
	if _, err := cut.ReadAt(prefix[:], 0); err != nil {
		return false
	}
	batchEnd := t.from + int64(len(prefix)) + int64(int32(binary.BigEndian.Uint32(prefix[8:])))
	if !t.preallocated {
		return t.to < batchEnd
	}
	lastPage := (batchEnd - 1) / vfs.MinPageBytes * vfs.MinPageBytes
	if lastPage <= t.from || batchEnd > t.to {
		return false
	}
	zeros, _ := segment.ZerosOnly(cut, lastPage-t.from, t.to-t.from) // false after an error
	return zeros
}

// DirectoryID returns the id of the log directory.
func (f LogFiles) DirectoryID() kafka.UUID { return f.logDir.meta.DirectoryID }
