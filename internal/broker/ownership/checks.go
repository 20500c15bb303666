package ownership

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
)

// CheckForSingleNode accepts log directories that are unused, or that belong to this node and have its metadata log.
// Unlike a broker in a cluster, a single node restores the id of a directory whose meta.properties is lost.
func (ds *Dirs) CheckForSingleNode() error {
	if err := ds.checkNodeID(); err != nil {
		return err
	}
	if err := ds.restoreDirectoryIDs(); err != nil {
		return err
	}
	metaDir := ds.MetadataDir()
	if metaDir.Err != nil {
		return ds.refuseWithoutMetadata(metaDir,
			fmt.Sprintf("log directory %s, which holds the metadata log, cannot be used: %v", metaDir.Path, metaDir.Err))
	}
	return ds.checkMetadataDir(metaDir)
}

// CheckForController is like CheckForBroker, but for a node with the controller role. Directories that are in use must
// also have the metadata log, unless the node joins other controllers and can copy it from them.
func (ds *Dirs) CheckForController(joins bool) error {
	metaDir := ds.MetadataDir()
	if metaDir.Err != nil {
		return ds.Refuse("%s, which holds the metadata of the whole cluster, cannot be used: %w", metaDir.Path, metaDir.Err)
	}
	if err := ds.CheckForBroker(); err != nil || joins {
		return err
	}
	return ds.checkMetadataDir(metaDir)
}

// CheckForBroker accepts log directories that are all new or all formatted for this node. An empty directory
// among formatted ones may be the mount point of a disk that is not mounted.
func (ds *Dirs) CheckForBroker() error {
	if err := ds.checkNodeID(); err != nil {
		return err
	}
	metaDir := ds.MetadataDir()
	if metaDir.Err != nil {
		return ds.Refuse("log directory %s, which holds the metadata log, cannot be used: %v; repair it, or remove it "+
			"from log.dirs", metaDir.Path, metaDir.Err)
	}
	partitionDirs, err := ds.logs.PartitionDirs()
	if err != nil {
		return err
	}
	_, err = ds.fs.Stat(filepath.Join(metaDir.Path, layout.MetadataDir))
	m, formatted := ds.logs.Identity()
	if !formatted && len(partitionDirs) == 0 && err != nil {
		return nil
	}
	if !formatted {
		m.ClusterID = "ID"
	}
	for _, d := range ds.logs.Directories() {
		if d.Err == nil && (!d.Formatted || d.IdentityErr != nil) {
			return ds.refuseUnformatted(d.Path, m.ClusterID)
		}
	}
	return nil
}

// checkMetadataDir checks the metadata log directory of a node that is the only voter.
func (ds *Dirs) checkMetadataDir(metaDir logdir.Directory) error {
	_, formatted := ds.logs.Identity()
	switch _, err := ds.fs.Stat(filepath.Join(metaDir.Path, layout.MetadataDir)); {
	case errors.Is(err, fs.ErrNotExist):
		return ds.checkUnused(metaDir)
	case err != nil:
		return err
	case !formatted:
		return ds.Refuse("%s has a metadata log but no meta.properties that identifies its node", metaDir.Path)
	}
	return nil
}

// checkNodeID compares the configured node id with the one in meta.properties.
func (ds *Dirs) checkNodeID() error {
	if m, found := ds.logs.Identity(); found && m.NodeID != ds.node {
		return ds.Refuse("configured node.id %d does not match node.id %d in meta.properties: if you moved your data, "+
			"make sure your configured node.id matches, or change the stored one with tidemark log adopt%s", ds.node,
			m.NodeID, leftoverAdvice)
	}
	return nil
}

// checkUnused rejects log directories that a node has used but that lack its metadata log, because startup would
// create a new, empty cluster next to the old data.
func (ds *Dirs) checkUnused(metaDir logdir.Directory) error {
	partitionDirs, err := ds.logs.PartitionDirs()
	if err != nil {
		return err
	}
	if len(partitionDirs) > 0 {
		return ds.refuseWithoutMetadata(metaDir, fmt.Sprintf("%s is a partition, but %s has no %s: starting would create "+
			"a new, empty cluster next to it", partitionDirs[0].Path, metaDir.Path, layout.MetadataDir))
	}
	for _, d := range ds.logs.Directories() {
		_, err := ds.fs.Stat(filepath.Join(d.Path, checkpoint.RecoveryPointFile))
		if !metaDir.Formatted && d.Formatted && err == nil {
			return ds.refuseWithoutMetadata(metaDir, fmt.Sprintf("%s is new, but a node has used %s: starting would "+
				"create a new, empty cluster", metaDir.Path, d.Path))
		}
	}
	return nil
}
