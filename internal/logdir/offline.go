package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/vfs"
)

// all returns the directories. The slice is safe to use without the lock, because it is replaced and never changed
// after loading.
func (s *Set) all() []*directory {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.dirs
}

// openAll opens log.dirs. A directory that cannot be opened starts offline and is retried later.
func (s *Set) openAll() error {
	var failures []error
	for _, path := range s.opts.Dirs {
		path, err := filepath.Abs(path)
		if err != nil {
			return fmt.Errorf("log directory %s: %w", path, err)
		}
		d, err := s.openOne(path)
		if err != nil {
			return err
		}
		if d.failure != nil {
			failures = append(failures, d.failure)
		}
		s.dirs = append(s.dirs, d)
	}
	if len(failures) == len(s.dirs) {
		return errors.Join(failures...)
	}
	if err := checkIdentities(s.dirs); err != nil {
		return err
	}
	_, known := s.Identity()
	for _, d := range s.dirs {
		switch {
		case d.nameless != nil && !known:
			return &IdentityError{Reason: fmt.Sprintf("read identity of log directory %s: %v", d.path, d.nameless),
				Together: s.opts.Dirs, Cause: d.nameless}
		case known && !d.formatted && d.nameless == nil && d.lock != nil && d.isUsed():
			d.nameless = errNoIdentity
		}
	}
	if known {
		return nil
	}
	return s.makeAbsent()
}

// isUsed reports whether a directory holds a partition or the metadata log.
func (d *directory) isUsed() bool {
	entries, err := d.fs.ReadDir(d.path)
	return err == nil && slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, mark, ok := parseFolder(e.Name())
		return ok && mark == "" && e.IsDir()
	})
}

// Name restores the id of a directory that has lost its meta.properties. The caller takes the id from the cluster
// metadata, and [Set.Format] writes it.
func (s *Set) Name(path string, id [16]byte) {
	for _, d := range s.dirs {
		if d.path == path && d.nameless != nil {
			d.meta, _ = s.Identity()
			d.meta.DirectoryID, d.formatted = id, true
		}
	}
}

// openOne opens one directory, but does not create it. It returns only errors that must abort the start.
func (s *Set) openOne(path string) (*directory, error) {
	other := &directory{fs: s.opts.FS, path: path}
	if _, err := s.opts.FS.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return other, nil
	}
	d, err := openDirectory(s.opts.FS, path, false)
	switch {
	case err == nil:
		return d, nil
	case !isOfDisk(err):
		return nil, err
	}
	other.failure, other.returns = err, true
	if m, err := checkpoint.ReadMetaProperties(s.opts.FS, other.file(checkpoint.MetaPropertiesFile)); err == nil {
		other.meta, other.formatted = m, true // the disk is read-only
	}
	return other, nil
}

// isDiskError excludes errors that say nothing about the disk: a held lock and a lack of file descriptors.
func isOfDisk(err error) bool {
	return !errors.Is(err, vfs.ErrLocked) && !vfs.NoDescriptor(err)
}

// makeAbsent creates the directories that do not exist.
func (s *Set) makeAbsent() error {
	for i, d := range s.dirs {
		if d.failure != nil || d.lock != nil {
			continue
		}
		made := (*directory)(nil)
		err := makeDirectory(s.opts.FS, d.path)
		if err == nil {
			made, err = openDirectory(s.opts.FS, d.path, false)
		}
		switch {
		case err == nil:
			s.dirs[i] = made
		case isOfDisk(err) && len(s.dirs) > 1:
			d.failure, d.returns = err, true
		default:
			return err
		}
	}
	return nil
}

// HoldBack keeps directories offline until they have a meta.properties. An unmounted disk leaves an empty mount point,
// and mounting the disk would hide anything written there.
func (s *Set) HoldBack(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.dirs {
		if !d.formatted && d.nameless == nil && d.failure == nil {
			d.failure, d.returns = errors.Join(cause, d.unlock()), true
		}
	}
}

// Format writes a meta.properties with a new directory id to each online directory that lacks one. An unwritable
// directory goes offline. Format fails if no directory remains online.
func (s *Set) Format(clusterID string, nodeID int32) error {
	if err := s.makeAbsent(); err != nil {
		return err
	}
	var errs []error
	online := 0
	for _, d := range s.dirs {
		if d.failure != nil {
			continue
		}
		if err := s.formatOne(d, clusterID, nodeID); err != nil {
			errs = append(errs, err)
			s.fail(d, err)
			continue
		}
		online++
	}
	if online == 0 {
		return errors.Join(errs...)
	}
	return nil
}

func (s *Set) formatOne(d *directory, clusterID string, nodeID int32) error {
	if d.formatted && d.nameless == nil {
		return nil
	}
	m := checkpoint.MetaProperties{ClusterID: clusterID, NodeID: nodeID, DirectoryID: d.meta.DirectoryID}
	if m.DirectoryID == [16]byte{} {
		m.DirectoryID = s.opts.NewID()
	}
	name := d.file(checkpoint.MetaPropertiesFile)
	kept := ""
	err := d.nameless
	if errors.As(err, new(*checkpoint.MalformedError)) {
		kept, err = vfs.SetAside(s.opts.FS, name)
	}
	if err == nil || errors.Is(err, errNoIdentity) {
		err = checkpoint.WriteMetaProperties(s.opts.FS, name, m, s.opts.Clock())
	}
	if err != nil {
		return fmt.Errorf("format log directory %s: %w", d.path, err)
	}
	if d.nameless != nil {
		s.opts.Logger.Warn("log directory did not say whose it is: it got its identity back from the others and from the "+
			"metadata log", "dir", d.path, "directory_id", checkpoint.FormatID(m.DirectoryID), "kept", kept, "cause", d.nameless)
	}
	d.meta, d.formatted, d.nameless = m, true, nil
	return nil
}

// fail takes a directory offline and keeps the first cause. From then on, its partitions return *OfflineError.
func (s *Set) fail(d *directory, cause error) {
	s.mu.Lock()
	if d.failure != nil {
		s.mu.Unlock()
		return
	}
	d.failure, d.returns = cause, !s.loaded && !isSync(cause)
	lost := s.heldBy(d)
	known := slices.Contains(s.dirs, d) // false while LookAgain is still loading the directory
	s.mu.Unlock()
	if !known {
		return
	}
	s.opts.Logger.Error("log directory goes offline: its disk failed", "dir", d.path, "partitions", len(lost),
		"error", cause)
	if s.opts.Offline != nil {
		s.opts.Offline(d.path, lost, cause)
	}
}

// isSyncError reports whether a sync failed. Such a directory is never retried, because until the next boot the kernel
// may serve bytes that are not on the disk.
func isSync(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Op, "sync")
}

// partitionsIn returns the partitions in a directory. The caller holds mu.
func (s *Set) heldBy(d *directory) (in []checkpoint.TopicPartition) {
	for tp, e := range s.logs {
		if e.dir == d {
			in = append(in, tp)
		}
	}
	return in
}

// errNotGiven is the offline cause of a directory that is in the cluster metadata but not in log.dirs.
var errNotGiven = errors.New("no directory of log.dirs has this id")

// mayBeElsewhere returns an *OfflineError if an offline directory may hold the partition. Creating the partition again
// would replace its records with an empty log.
func (s *Set) mayBeElsewhere(n New) error {
	if err := s.outOfReach(n.Partition); err != nil {
		return err
	}
	if !n.Known {
		return s.inFailed(n.Partition)
	}
	err := s.lostWith(n.Directory)
	if err == nil || !s.opts.AcceptLost {
		return err
	}
	var lost *OfflineError
	errors.As(err, &lost)
	s.opts.Logger.Warn("partition is made again, empty: its log is lost", "partition", n.Partition.String(),
		"dir", lost.Dir, "cause", lost.Cause)
	return nil
}

// Miss records the ids of log directories that are in the cluster metadata but not online.
func (s *Set) Miss(ids ...[16]byte) { s.missing = ids }

// checkOnline returns an *OfflineError if the directory with this id is not online. The zero id checks all directories.
func (s *Set) lostWith(id [16]byte) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var offline *directory
	for _, d := range s.dirs {
		switch {
		case d.failure != nil && (id == [16]byte{} || !d.formatted || d.meta.DirectoryID == id):
			offline = d
		case d.failure == nil && d.formatted && d.meta.DirectoryID == id:
			return nil
		}
	}
	if offline != nil {
		return &OfflineError{Dir: offline.path, Cause: offline.failure}
	}
	if id == [16]byte{} && len(s.missing) > 0 {
		id = s.missing[0]
	}
	if id == [16]byte{} {
		return nil
	}
	return &OfflineError{Dir: checkpoint.FormatID(id), Cause: errNotGiven}
}
