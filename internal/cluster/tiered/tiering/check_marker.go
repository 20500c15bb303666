package tiering

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/vfs"
)

// A chown or chmod of meta.properties makes a directory look like a copy. So does a crash just after a directory with a
// lost log has received a new id. Attaching a volume to another machine does not make it a copy. A fresh copy of a
// cleanly stopped Kafka node can be mistaken for the original, unless the copy preserves modification times.

const (
	// markerLifetime is long enough for a restart. It is kept short because a restored disk snapshot cannot be told apart
	// from the original disk.
	markerLifetime = 15 * time.Minute
	markerRefresh  = time.Minute
)

// Shutdown describes how a broker stopped.
type Shutdown struct {
	// Time is when it shut down cleanly. It is zero if the log directories may have been copied or restored since.
	Time time.Time
}

// checkMarker lets a node that was only restarted accept writes while object storage is down. Its file records that the
// node's log directories, and not copies of them, were recently in use and not behind the bucket.
type checkMarker struct {
	valid atomic.Bool
	// copied means that the file was written for other directories, as in a restored backup.
	copied bool
	// remoteEnds holds the file's offsets at startup. They survive the loss of the remote log metadata.
	remoteEnds map[string]int64

	mu      locks.Mutex
	o       *Options
	content markerFile
	saved   bool // the file has that content
}

type markerFile struct {
	WrittenMs int64  `json:"writtenMs"` // 0 if the marker is invalid
	Disk      string `json:"disk"`
	// RemoteEnds maps each partition's [markerKey] to its last uploaded offset + 1.
	RemoteEnds map[string]int64 `json:"reaches"`
	// Shared means that another node with the same history may be using the bucket. Only a takeover resets it.
	Shared bool `json:"shared,omitempty"`
}

func markerKey(id tier.PartitionID) string {
	return id.TopicID.String() + "-" + strconv.Itoa(int(id.Partition))
}

func (s *checkMarker) file() string { return filepath.Join(s.o.Dir, layout.RemoteCheckedFile) }

func (s *checkMarker) age(of time.Time) time.Duration { return s.o.Clock().Sub(of).Abs() }

// open reads the file at startup, and decides whether the marker is valid. A file must have been written for these
// directories, and either it or the last clean shutdown must be recent. A file from other directories shows that these
// are copies, whose original may still be using the bucket.
func (s *checkMarker) open(o *Options) {
	s.o = o
	s.content = markerFile{Disk: o.DiskIdentity}
	// Kafka and releases before data format 5 do not write the file, so their clean shutdown takes its place.
	justStopped := s.age(o.LastShutdown.Time) < markerLifetime
	var found markerFile
	text, err := vfs.ReadFile(o.FS, s.file())
	if err != nil || json.Unmarshal(text, &found) != nil {
		s.valid.Store(justStopped && errors.Is(err, fs.ErrNotExist))
		return
	}
	s.content = found
	s.copied = found.Disk != o.DiskIdentity && found.Disk != o.EarlierDiskIdentity
	if !s.copied {
		s.remoteEnds = found.RemoteEnds
		s.valid.Store(found.WrittenMs != 0 && (justStopped || s.age(time.UnixMilli(found.WrittenMs)) < markerLifetime))
	}
	if s.copied && !sameFiles(found.Disk, o.DiskIdentity) {
		if o.Recovery == config.RecoveryNone {
			o.Logger.Warn("the log directories are copies, and this broker will write to the bucket of the original. If the " +
				"original is still in use, restart this broker with " + config.RemoteRecoveryKey + "=" + config.RecoveryRehearse)
		}
		// Nothing tells a node that has moved to another disk from a test copy, whose original may start again.
		s.content.WrittenMs = 0
		s.content.Shared = true
	}
	if o.takesOver() && s.content.Shared { // the operator has confirmed that these directories replace the original
		s.content.Shared = false
		s.content.Disk = o.DiskIdentity
	}
	if s.content.Shared && o.Recovery != config.RecoveryRehearse {
		o.Logger.Warn("this broker will delete no remote segments, because a node with a copy of its log directories may " +
			"still be running. If no other cluster uses the bucket, " + restartWith(config.RecoveryLocal))
	}
	if s.content.Shared != found.Shared || s.content.WrittenMs != found.WrittenMs || s.content.Disk != found.Disk {
		s.write()
	}
}

// WarnOfCopy logs the warnings of [Manager.Start] about copied log directories. It may write to o.FS.
func WarnOfCopy(o Options) { new(checkMarker).open(&o) }

// sameFiles reports whether two disk identities have an inode number or a change time in common. They do after a chown,
// or after a log directory was added, but not after a copy.
func sameFiles(a, b string) bool {
	split := func(identity string) []string {
		return strings.FieldsFunc(identity, func(r rune) bool { return r == ':' || r == ',' })
	}
	return slices.ContainsFunc(split(a), func(part string) bool { return slices.Contains(split(b), part) })
}

func (s *checkMarker) shared() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.content.Shared
}

func (s *checkMarker) setShared() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.content.Shared {
		s.content.Shared = true
		s.write()
	}
}

// covers reports whether a log with this end offset may accept writes without checking the bucket.
func (s *checkMarker) covers(id tier.PartitionID, end int64) bool {
	return s.valid.Load() && end >= s.remoteEnds[markerKey(id)]
}

// save updates the file. An invalid marker is written too, because a missing one would let the next startup trust a
// clean shutdown. After a failure, the next call tries again.
//
// A nil remoteEnds only stores an invalidation, or repeats a failed write. It never renews a valid marker.
func (s *checkMarker) save(remoteEnds map[string]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.content
	outdated := s.age(time.UnixMilli(c.WrittenMs)) >= markerRefresh || c.Disk != s.o.DiskIdentity ||
		!maps.Equal(remoteEnds, c.RemoteEnds)
	switch valid := s.valid.Load(); {
	case !valid && c.WrittenMs != 0:
		c.WrittenMs = 0
		c.RemoteEnds = nil
	case s.o.Recovery == config.RecoveryRehearse:
		return
	case valid && remoteEnds != nil && outdated:
		c.WrittenMs = s.o.Clock().UnixMilli()
		c.Disk = s.o.DiskIdentity
		c.RemoteEnds = remoteEnds
	case s.saved:
		return
	}
	s.write()
}

// write is called with mu held, or by open.
func (s *checkMarker) write() {
	text, err := json.Marshal(s.content)
	s.saved = err == nil && vfs.WriteFileAtomic(s.o.FS, s.file(), text) == nil
	if !s.saved && s.content.WrittenMs == 0 && !s.content.Shared && s.o.FS.Remove(s.file()) == nil {
		_ = s.o.FS.SyncDir(s.o.Dir) // a full disk must not keep a marker valid; the next save tries again
	}
}
