package ownership

import (
	"errors"
	"fmt"
	"path/filepath"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/human/shell"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
)

// RefusedError means that the broker must not write to the log directories, because they belong to a larger cluster or
// hold data that Tidemark does not understand. Nothing was written to them, unless Claimed is set.
type RefusedError struct {
	Reason string
	Dirs   []string // the log directories that can be read together
	Cause  error    // nil if there is no underlying error
	// Claimed is set if a controller had already copied the metadata log when the check failed. No partition was modified.
	Claimed bool
}

// Unwrap returns the cause.
func (e *RefusedError) Unwrap() error { return e.Cause }

// Error returns the reason, and a command that serves the data read-only instead.
func (e *RefusedError) Error() string {
	untouched := "nothing"
	if e.Claimed {
		untouched = "no partition"
	}
	return "cannot start on these log directories, " + untouched + " was changed: " + e.Reason +
		"\nto read the data without changing anything: " + ReadOnlyCommand(e.Dirs)
}

// ReadOnlyCommand returns the command line that serves dirs without changing them.
func ReadOnlyCommand(dirs []string) string {
	return string(shell.Tidemark("serve --read-only").Paths(dirs...))
}

// Refuse returns a *RefusedError with the reason. A %w in format becomes its cause.
func (ds *Dirs) Refuse(format string, args ...any) error {
	cause := fmt.Errorf(format, args...)
	e := &RefusedError{Reason: cause.Error(), Cause: errors.Unwrap(cause), Claimed: ds.claimed}
	for _, d := range ds.logs.Directories() {
		// An offline directory may still be readable, as on a read-only mount.
		if info, err := layout.Stat(ds.fs, d.Path); err != nil || !info.IsDir() {
			continue
		}
		if found, err := layout.FindPartitionDirs(ds.fs, d.Path); err == nil && (d.Formatted || len(found) > 0) {
			e.Dirs = append(e.Dirs, d.Path)
		}
	}
	return e
}

// RefuseReplay returns the error for a metadata log whose in-memory replay failed with err.
func (ds *Dirs) RefuseReplay(err error) error {
	if errors.Is(err, quorum.ErrNotSoleVoter) {
		return ds.Refuse("%w%s", err, quorumAdvice+joinAdvice)
	}
	if errors.Is(err, quorum.ErrOtherVoters) {
		return ds.Refuse("%w%s", err, leftoverAdvice)
	}
	return ds.Refuse("%w", err)
}

// refuseWithoutMetadata returns the error for a missing metadata log, with advice on where to find it.
func (ds *Dirs) refuseWithoutMetadata(metaDir logdir.Directory, why string) error {
	for _, d := range ds.logs.Directories() {
		_, err := ds.fs.Stat(filepath.Join(d.Path, layout.MetadataDir))
		if d.Path != metaDir.Path && err == nil {
			return ds.Refuse("%s; %s has a metadata log: if it is this node's, start with --set metadata.log.dir=%s", why,
				d.Path, shell.Quote(d.Path))
		}
	}
	return ds.Refuse("%s; mount its disk, or put the log directory that holds the metadata log into log.dirs or "+
		"metadata.log.dir", why)
}

func (ds *Dirs) refuseUnformatted(path, clusterID string) error {
	return ds.Refuse("%s has no usable meta.properties. If its disk is not mounted, mount it. Otherwise run: %s", path,
		FormatCommand(clusterID))
}

// FormatCommand returns the command line that formats the empty log directories of a node.
func FormatCommand(clusterID string) string {
	return string(shell.Tidemark("kafka-storage format --ignore-formatted").Flag("--cluster-id", clusterID).
		Add("--config FILE"))
}

const quorumAdvice = "\nif this node is one of several controllers, list them all in controller.quorum.voters or " +
	"controller.quorum.bootstrap.servers, as on the others"

const leftoverAdvice = "\nif the directories only hold the unused single node that the package starts when it is " +
	"installed, empty them"

const joinAdvice = "\nif this node is a broker of a cluster, pass its server.properties with --config, or --join"

const controllerAdvice = "\nif it is the cluster's only controller, pass --controller or set " +
	config.OpenControllerKey + "=true"
