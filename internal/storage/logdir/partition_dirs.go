package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/layout"
)

// foundDir is a partition directory in a directory listing.
type foundDir struct {
	dir          *directory
	partitionDir string
	tp           kafka.TopicPartition
	state        layout.State
	link         bool  // the partition directory is a symbolic link
	broken       error // why the link cannot be followed
	// unclean means that the log needs recovery even if its directory had a clean shutdown marker.
	unclean bool
}

func (f foundDir) path() string { return filepath.Join(f.dir.path, f.partitionDir) }

// closedCleanly reports whether the log directory's clean shutdown marker covers a partition directory. A clean
// shutdown gives each live log a recovery point, so a partition without one was put there later, perhaps copied from a
// running broker. That conclusion does not hold if the checkpoint has no entries at all.
func (f foundDir) closedCleanly() bool {
	_, listed := f.dir.recoveryPoints[f.tp]
	return f.dir.clean.Found && !f.unclean && (listed || len(f.dir.recoveryPoints) == 0 || f.state != layout.Live)
}

// NameError reports a subdirectory of a log directory that is not named like a partition.
type NameError struct{ Dir, Name string }

// Error returns Kafka's text.
func (e *NameError) Error() string {
	return fmt.Sprintf("Found directory %s/%s, '%s' is not in the form of topic-partition or "+
		"topic-partition.uniqueId-delete (if marked for deletion). Kafka's log directories (and children) "+
		"should only contain Kafka topic data.", e.Dir, e.Name, e.Name)
}

func parsePartitionDir(name string) (kafka.TopicPartition, layout.State, bool) {
	f, ok := layout.ParsePartitionDir(name)
	return kafka.TopicPartition{Topic: f.Topic, Partition: f.Partition}, f.State, ok
}

func dirName(tp kafka.TopicPartition, unique kafka.UUID, state layout.State) string {
	return layout.PartitionDir{Topic: tp.Topic, Partition: tp.Partition, State: state}.Name(unique)
}

// prepareLoad returns the partition directories of all log directories, resolves duplicates among them, and reads the
// checkpoints. It removes the clean shutdown markers last, so that a failed startup does not force a recovery.
func (m *Manager) prepareLoad() ([]foundDir, error) {
	if m.opts.ReadOnly != nil {
		return m.listReadOnly(), nil
	}
	partitionDirs, err := m.listAll()
	if err == nil {
		partitionDirs, err = m.withoutDuplicates(partitionDirs)
	}
	if err != nil {
		return nil, err
	}
	m.readAllCheckpoints(partitionDirs)
	return partitionDirs, nil
}

// readAllCheckpoints takes a directory offline if its checkpoints cannot be read.
func (m *Manager) readAllCheckpoints(partitionDirs []foundDir) {
	for _, d := range m.dirs {
		if m.failed(d) {
			continue
		}
		err := m.readCheckpoints(d)
		if err == nil {
			err = m.correctCheckpoints(d, partitionDirs)
		}
		if err != nil {
			m.fail(d, fmt.Errorf("read checkpoints of log directory %s: %w", d.path, err))
		}
	}
}

func (m *Manager) listAll() (partitionDirs []foundDir, err error) {
	for _, d := range m.dirs {
		if m.failed(d) || d.lock == nil { // without a lock, the directory is yet to be created
			continue
		}
		listed, err := m.listDirectory(d)
		if err != nil {
			return nil, err
		}
		partitionDirs = append(partitionDirs, listed...)
	}
	return partitionDirs, m.checkShared(partitionDirs)
}

// CheckPartitionDirs returns the error with which [Manager.Load] would reject the partition directories, and changes
// nothing on disk.
func (m *Manager) CheckPartitionDirs(assign AssignFunc) error {
	partitionDirs, err := m.listAll()
	if err != nil {
		return err
	}
	used := make(map[kafka.TopicPartition]foundDir, len(partitionDirs))
	for _, f := range partitionDirs {
		if f.state != layout.Live {
			continue
		}
		if earlier, duplicate := used[f.tp]; duplicate {
			if f, _, err = m.chooseDuplicate(earlier, f, assign); err != nil {
				return err
			}
		}
		used[f.tp] = f
	}
	return nil
}

// listReadOnly returns the partition directories named in Options.ReadOnly.
func (m *Manager) listReadOnly() (partitionDirs []foundDir) {
	for _, d := range m.dirs {
		d.readCheckpointsLeniently(m.opts.Logger)
		for _, f := range m.opts.ReadOnly[d.path] {
			partitionDirs = append(partitionDirs, foundDir{dir: d, partitionDir: f.Name, tp: f.Partition})
		}
		_ = m.correctCheckpoints(d, partitionDirs) // writes nothing in read-only mode
	}
	return partitionDirs
}

func (m *Manager) listDirectory(d *directory) ([]foundDir, error) {
	entries, err := layout.ReadDir(d.fs, d.path)
	if err != nil {
		m.fail(d, fmt.Errorf("list log directory: %w", err))
		return nil, nil
	}
	partitionDirs := make([]foundDir, 0, len(entries))
	for _, e := range entries {
		isDir, isLink, err := d.partitionDirOf(e)
		if !isDir && err == nil || e.Name() == layout.MetadataDir || e.Name() == layout.RemoteCacheDir {
			continue
		}
		tp, state, ok := parsePartitionDir(e.Name())
		if !ok && err != nil {
			continue // Kafka ignores broken links
		}
		if !ok {
			return nil, &NameError{Dir: d.path, Name: e.Name()}
		}
		partitionDirs = append(partitionDirs,
			foundDir{dir: d, partitionDir: e.Name(), tp: tp, state: state, link: isLink, broken: err})
	}
	return partitionDirs, nil
}

// PartitionLocation locates a partition on disk.
type PartitionLocation struct {
	Path      string
	Partition kafka.TopicPartition
	Err       error // set if the partition directory is a broken link
}

// PartitionDirs lists the live partition directories, including links. It may be called before Load. If one of several
// directories cannot be listed, that directory goes offline.
func (m *Manager) PartitionDirs() ([]PartitionLocation, error) {
	var out []PartitionLocation
	for _, d := range m.allDirs() {
		if m.failed(d) {
			continue
		}
		entries, err := layout.ReadDir(d.fs, d.path)
		if isNotExist(err) {
			continue // a new directory
		}
		if err != nil && len(m.opts.Dirs) > 1 {
			m.fail(d, fmt.Errorf("list log directory: %w", err))
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list log directory: %w", err)
		}
		for _, e := range entries {
			tp, state, ok := parsePartitionDir(e.Name())
			if !ok || state != layout.Live || e.Name() == layout.MetadataDir {
				continue
			}
			if isDir, _, err := d.partitionDirOf(e); isDir || err != nil {
				out = append(out, PartitionLocation{Path: filepath.Join(d.path, e.Name()), Partition: tp, Err: err})
			}
		}
	}
	return out, nil
}

func (m *Manager) renamePartitionDir(from, to string) error {
	if err := m.opts.FS.Rename(from, to); err != nil {
		return fmt.Errorf("rename partition directory: %w", err)
	}
	m.noteIfStray(to)
	return nil
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
