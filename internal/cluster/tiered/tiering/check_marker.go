package tiering

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/tier"
	"tidemark/vfs"
)

const (
	// markerLifetime is long enough for a restart. It is kept short because a restored disk snapshot cannot be told apart
	// from the original disk.
	markerLifetime = 15 * time.Minute
	markerRefresh  = time.Minute
)

// checkMarker lets a node that was only restarted accept writes while object storage is down. Its file records that the
// node's log directories, and not copies of them, were recently in use and not behind the bucket.
type checkMarker struct {
	valid atomic.Bool
	// copied means that the file was written for other directories, as in a restored backup.
	copied bool
	// remoteEnds holds the file's offsets at startup. They survive the loss of the remote log metadata.
	remoteEnds map[string]int64

	mu     locks.Mutex
	o      *Options
	stored markerFile // zero if there is no file
}

type markerFile struct {
	WrittenMs int64  `json:"writtenMs"`
	Disk      string `json:"disk"`
	// RemoteEnds maps each partition's [markerKey] to its last uploaded offset + 1.
	RemoteEnds map[string]int64 `json:"reaches"`
}

func markerKey(id tier.PartitionID) string {
	return id.TopicID.String() + "-" + strconv.Itoa(int(id.Partition))
}

func (s *checkMarker) file() string { return filepath.Join(s.o.Dir, layout.RemoteCheckedFile) }

func (s *checkMarker) age() time.Duration {
	return s.o.Clock().Sub(time.UnixMilli(s.stored.WrittenMs)).Abs()
}

func (s *checkMarker) open(o *Options) {
	s.o = o
	var found markerFile
	text, err := vfs.ReadFile(o.FS, s.file())
	if err != nil || json.Unmarshal(text, &found) != nil {
		return
	}
	if s.copied = found.Disk != o.DiskIdentity; !s.copied {
		s.stored, s.remoteEnds = found, found.RemoteEnds
		s.valid.Store(s.age() < markerLifetime)
	}
}

// covers reports whether a log with this end offset may accept writes without checking the bucket.
func (s *checkMarker) covers(id tier.PartitionID, end int64) bool {
	return s.valid.Load() && end >= s.remoteEnds[markerKey(id)]
}

// save writes the file if the marker is valid, and removes it otherwise. After a failure, the next call tries again.
func (s *checkMarker) save(remoteEnds map[string]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch valid := s.valid.Load(); {
	case !valid && s.stored.WrittenMs != 0:
		if s.o.FS.Remove(s.file()) == nil && s.o.FS.SyncDir(s.o.Dir) == nil {
			s.stored = markerFile{}
		}
	case valid && remoteEnds != nil && (s.age() >= markerRefresh || !maps.Equal(remoteEnds, s.stored.RemoteEnds)):
		now := markerFile{s.o.Clock().UnixMilli(), s.o.DiskIdentity, remoteEnds}
		if text, err := json.Marshal(now); err == nil && vfs.WriteFileAtomic(s.o.FS, s.file(), text) == nil {
			s.stored = now
		}
	}
}
