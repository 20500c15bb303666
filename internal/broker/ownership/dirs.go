package ownership

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Options specify the directories and the identity of a node.
type Options struct {
	// Storage configures the log directories. Storage.Dirs is log.dirs. If Storage.AcceptLost is set, directories that are
	// not online are abandoned.
	Storage logdir.Options
	// MetadataDir is metadata.log.dir. It need not be one of log.dirs.
	MetadataDir string
	NodeID      int32
	// ClusterID is for new log directories; if it is empty, they get a random one.
	ClusterID string
	// AcceptStrays lets startup rename partition directories that the metadata does not know to *-stray.
	AcceptStrays bool
	Log          *slog.Logger
}

// Dirs are the locked directories of a node.
type Dirs struct {
	fs           vfs.FS
	log          *slog.Logger
	node         int32
	cluster      string // cluster id for new directories
	acceptStrays bool
	acceptLost   bool

	logs         *logdir.Manager
	separate     *logdir.Manager  // metadata.log.dir if that is not one of log.dirs; it is never loaded
	metadataPath string           // metadata.log.dir, absolute
	lost         []*lostDirectory // directories that were missing at startup
	claimed      bool             // Claim has begun
}

// Open locks log.dirs and metadata.log.dir, and reads their identity. After an error it holds nothing and has left
// nothing behind.
//
// The error wraps vfs.ErrLocked if another process holds a directory, and is a *RefusedError if the directories are not
// those of one node.
func Open(opts Options) (*Dirs, error) {
	ds, err := open(opts)
	if foreign, ok := errors.AsType[*logdir.IdentityError](err); ok {
		return nil, &RefusedError{Reason: foreign.Error(), Dirs: foreign.Together, Cause: err}
	}
	if err != nil {
		return nil, err
	}
	if ds.MetadataDir().Path == "" {
		if err := ds.openSeparate(opts.MetadataDir, opts.Storage); err != nil {
			return nil, errors.Join(err, ds.Rollback(), ds.Close(noEpoch))
		}
	}
	return ds, nil
}

// noEpoch is the broker epoch of a node that has not registered.
const noEpoch = -1

// OpenReadOnly opens the directories in opts.Storage.ReadOnly, whoever owns them. They are not claimed.
func OpenReadOnly(opts Options) (*Dirs, error) {
	return open(opts)
}

func open(opts Options) (*Dirs, error) {
	metaDir, err := filepath.Abs(opts.MetadataDir)
	if err != nil {
		return nil, err
	}
	opts.Storage.MetadataDir = metaDir
	logs, err := logdir.Open(opts.Storage)
	if err != nil {
		return nil, err
	}
	return &Dirs{fs: opts.Storage.FS, log: opts.Log, node: opts.NodeID, cluster: opts.ClusterID,
		acceptStrays: opts.AcceptStrays, acceptLost: opts.Storage.AcceptLost, logs: logs, metadataPath: metaDir}, nil
}

// Logs returns log.dirs, which hold the partitions.
func (ds *Dirs) Logs() *logdir.Manager { return ds.logs }

// Sets returns metadata.log.dir if it is not one of log.dirs, and then log.dirs.
func (ds *Dirs) Sets() []*logdir.Manager {
	if ds.separate == nil {
		return []*logdir.Manager{ds.logs}
	}
	return []*logdir.Manager{ds.separate, ds.logs}
}

// Rollback removes the lock files and the empty directories of a failed startup. Once [Dirs.Claim] has begun, it does
// nothing.
func (ds *Dirs) Rollback() error {
	if ds.claimed {
		return nil
	}
	var errs []error
	for _, set := range ds.Sets() {
		errs = append(errs, set.Abort())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("unlock log directories: %w", err)
	}
	return nil
}

// Close closes the logs, writes the clean shutdown markers and releases the locks, as logdir.Manager.Close describes.
func (ds *Dirs) Close(brokerEpoch int64) error {
	var errs []error
	if err := ds.logs.Close(brokerEpoch); err != nil {
		errs = append(errs, fmt.Errorf("close log directories: %w", err))
	}
	if ds.separate != nil {
		if err := ds.separate.Close(brokerEpoch); err != nil {
			errs = append(errs, fmt.Errorf("close metadata.log.dir: %w", err))
		}
	}
	return errors.Join(errs...)
}
