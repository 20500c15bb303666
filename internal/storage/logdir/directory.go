package logdir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/vfs"
)

// MaxConcurrentFlushes limits the group commits in one log directory, each of which blocks a thread. Directories do not
// share the limit, so that a slow disk does not delay the others.
const MaxConcurrentFlushes = 32

// directory is one entry of log.dirs.
type directory struct {
	fs          vfs.FS
	path        string
	lock        io.Closer // nil while the directory is not locked, as when it does not exist yet
	created     []string  // paths that opening created (lock file and directories), innermost first
	whole       vfs.Whole // nil if the file system cannot be synced as a whole
	device      uint64    // device number of the file system; 0 if unknown
	meta        checkpoint.MetaProperties
	formatted   bool // meta is valid
	ignoresCase bool // the file system is case-insensitive
	indexBuilds indexBuilds
	identityErr error // set if meta.properties is missing or invalid in a directory with data; see Manager.RestoreID
	failure     error // guarded by Manager.mu; why the directory is offline
	partitions  int   // guarded by Manager.mu; its entries in Manager.logs
	// retry means that the directory may come online later, because it failed before any of its partitions had a role.
	// Manager.mu guards it.
	retry   bool
	backoff backoff // delays Manager.RetryOffline

	flushSlots chan struct{} // see MaxConcurrentFlushes
	// checkpointMu serializes the writers of checkpoints, which share the names of the temporary files. It is taken before
	// Manager.mu.
	checkpointMu  locks.Mutex
	saved         savedCheckpoints // guarded by checkpointMu
	syncedLogs    syncedLogs
	waitingStarts waitingStarts
	// full is set while some logs are open in memory because the disk is full. A disk that has run out of inodes is full
	// even if it has free bytes.
	full       atomic.Bool
	rejected   atomic.Bool // see Manager.NoteFull
	probedFull bool        // the last probe found too little free space
	// syncDeferred is set during log recovery if syncs are deferred to Manager.syncRecoveries.
	syncDeferred bool

	// These fields are read from the files when loading begins, and do not change once the logs are open.
	clean              checkpoint.CleanShutdown
	recoveryPoints     checkpoint.Offsets
	recoveryPointsLost bool // the file was damaged, so recoveryPoints may lack entries
	startOffsets       checkpoint.Offsets
	startOffsetsLost   bool // the file was damaged, so startOffsets may lack entries
	highWatermarks     checkpoint.Offsets
	localStarts        dataloss.LocalStarts
}

// makeDirectory creates a missing log directory. It syncs the parents, because a power loss could otherwise remove the
// directory together with data that was already synced. It returns the directories that it created, innermost first.
func makeDirectory(fsys vfs.FS, path string) (created []string, err error) {
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err = fsys.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		created = append(created, dir)
	}
	if created != nil {
		if err = fsys.MkdirAll(path, 0o755); err == nil {
			for _, dir := range created {
				// A sync needs permission to read the parent, which the broker needs for nothing else.
				if syncErr := fsys.SyncDir(filepath.Dir(dir)); !errors.Is(syncErr, fs.ErrPermission) {
					err = errors.Join(err, syncErr)
				}
			}
		} else if errors.Is(err, fs.ErrExist) {
			err = fmt.Errorf("%s is a broken link: mount the disk that it points to, or fix the link: %w", path, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create log directory: %w", err)
	}
	return created, nil
}

// openDirectory locks an existing directory and reads its meta.properties.
func (m *Manager) openDirectory(path string, readOnly bool) (*directory, error) {
	fsys := m.opts.FS
	lockFile := filepath.Join(path, layout.LockFile)
	_, statErr := fsys.Stat(lockFile)
	lock, err := fsys.Lock(lockFile)
	if err != nil && !errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("lock log directory: %w", err)
	}
	if err != nil {
		//nolint:staticcheck // Kafka's text
		return nil, fmt.Errorf("Failed to acquire lock on file .lock in %s. A Kafka instance in another process or "+
			"thread is using this directory: %w", path, err)
	}
	d := &directory{fs: fsys, path: path, lock: lock, flushSlots: make(chan struct{}, MaxConcurrentFlushes)}
	if errors.Is(statErr, fs.ErrNotExist) {
		d.created = []string{lockFile}
	}
	if !readOnly {
		d.ignoresCase = layout.IgnoresCase(fsys, path, layout.LockFile)
		if d.whole, err = vfs.OpenWhole(fsys, path); err != nil {
			return nil, errors.Join(fmt.Errorf("open file system of log directory: %w", err), d.abort())
		}
		if place, ok := placeOf(fsys, path); ok {
			d.device = place.Device
		}
	}
	d.meta, err = checkpoint.ReadMetaProperties(fsys, d.file(checkpoint.MetaPropertiesFile), m.opts.MetadataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist), err != nil && readOnly: // the directory counts as not formatted
	case errors.As(err, new(*checkpoint.MalformedError)), errors.As(err, new(*checkpoint.ZooKeeperError)):
		d.identityErr = err
	case err != nil:
		return nil, errors.Join(fmt.Errorf("read identity of log directory %s: %w", path, err), d.abort())
	default:
		d.formatted = true
	}
	return d, nil
}

func (d *directory) file(name string) string { return filepath.Join(d.path, name) }

// abort removes what opening the directory has created, and then unlocks it. Whatever remains does no harm.
func (d *directory) abort() error {
	if d.lock != nil {
		for _, path := range d.created {
			_ = d.fs.Remove(path)
		}
	}
	return d.unlock()
}

func (d *directory) unlock() error {
	if d.lock == nil {
		return nil
	}
	err := d.lock.Close()
	d.lock = nil
	if d.whole != nil {
		err = errors.Join(err, d.whole.Close())
	}
	return err
}
