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

// all lists the directories.
func (s *Set) all() []*directory {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.dirs
}

// openAll opens what can be opened of log.dirs. The rest is offline, and looked at again later.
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

// isUsed tells whether a directory has folders of partitions, or of the metadata log.
func (d *directory) isUsed() bool {
	entries, err := d.fs.ReadDir(d.path)
	return err == nil && slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, mark, ok := parseFolder(e.Name())
		return ok && mark == "" && e.IsDir()
	})
}

// Name gives a directory its id back that does not say whose it is, from what the cluster knows of it. It is written
// down by [Set.Format].
func (s *Set) Name(path string, id [16]byte) {
	for _, d := range s.dirs {
		if d.path == path && d.nameless != nil {
			d.meta, _ = s.Identity()
			d.meta.DirectoryID, d.formatted = id, true
		}
	}
}

// openOne opens one directory, leaving it absent where it is. An error is one for which the start has to be given up.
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
		other.meta, other.formatted = m, true // of a disk that can only be read
	}
	return other, nil
}

// isOfDisk tells an error of one disk from that of the process, which says nothing about the disk.
func isOfDisk(err error) bool {
	return !errors.Is(err, vfs.ErrLocked) && !vfs.NoDescriptor(err)
}

// makeAbsent makes the directories that are not there.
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

// HoldBack takes the directories that have no meta.properties offline, until they have one: a disk that is not mounted
// leaves such a directory in its place, and what was written to it would be hidden when the disk is there again.
func (s *Set) HoldBack(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.dirs {
		if !d.formatted && d.nameless == nil && d.failure == nil {
			d.failure, d.returns = errors.Join(cause, d.unlock()), true
		}
	}
}

// Format writes a meta.properties into each online directory that has none, with a new directory id. A directory of
// several that cannot be written to goes offline.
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

// fail takes a directory offline. The first failure counts; its partitions answer *OfflineError from then on.
func (s *Set) fail(d *directory, cause error) {
	s.mu.Lock()
	if d.failure != nil {
		s.mu.Unlock()
		return
	}
	d.failure, d.returns = cause, !s.loaded && !isSync(cause)
	lost := s.heldBy(d)
	known := slices.Contains(s.dirs, d) // else it is being looked at again, and was not taken in yet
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

// isSync recognises a sync that failed. The kernel may then show bytes that are not on the disk, until the next boot.
func isSync(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Op, "sync")
}

// heldBy lists the partitions in a directory. The caller holds mu.
func (s *Set) heldBy(d *directory) (in []checkpoint.TopicPartition) {
	for tp, e := range s.logs {
		if e.dir == d {
			in = append(in, tp)
		}
	}
	return in
}

// errNotGiven is why a log directory is offline that the cluster knows and log.dirs lacks.
var errNotGiven = errors.New("no directory of log.dirs has this id")

// mayBeElsewhere is an *OfflineError where a directory that is not online may have the log of a partition that is not
// in the others: made again, it would be empty.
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

// Miss notes the ids of log directories that the cluster knows and that are not online.
func (s *Set) Miss(ids ...[16]byte) { s.missing = ids }

// lostWith is an *OfflineError where the directory with an id is not online; for an id of zeros, where any is not.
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
