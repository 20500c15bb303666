package ownership

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
)

// MetadataDir returns the directory that holds, or will hold, the metadata log. After [OpenReadOnly] there may be none,
// and the result is then zero.
func (ds *Dirs) MetadataDir() logdir.Directory {
	if ds.separate != nil {
		return ds.separate.Directories()[0]
	}
	for _, d := range ds.logs.Directories() {
		if d.Path == ds.metadataPath {
			return d
		}
	}
	return logdir.Directory{}
}

// MetadataDirFailure returns an error if the directory of the metadata log is offline.
func (ds *Dirs) MetadataDirFailure() error {
	metaDir := ds.MetadataDir()
	if metaDir.Err == nil {
		return nil
	}
	return fmt.Errorf("log directory %s, which holds the metadata log, has failed: %w; repair it and restart the node",
		metaDir.Path, metaDir.Err)
}

// openSeparate locks a metadata.log.dir that is not one of log.dirs. As in Kafka, such a directory has a
// meta.properties, but is not registered and gets no partitions.
func (ds *Dirs) openSeparate(path string, storage logdir.Options) (err error) {
	for _, d := range ds.logs.Directories() {
		if _, err := ds.fs.Stat(filepath.Join(d.Path, layout.MetadataDir)); err == nil {
			return ds.Refuse("%s has a metadata log, but metadata.log.dir is %s: correct that config, or move %s there",
				d.Path, path, layout.MetadataDir)
		}
	}
	storage.Dirs = []string{path}
	if ds.separate, err = logdir.Open(storage); err != nil {
		return fmt.Errorf("metadata.log.dir: %w", err)
	}
	own, formatted := ds.separate.Identity()
	switch logs, logsFormatted := ds.logs.Identity(); {
	case logsFormatted && !formatted:
		return ds.refuseUnformatted(path, logs.ClusterID)
	case formatted && !logsFormatted:
		return ds.refuseUnformatted(ds.logs.Directories()[0].Path, own.ClusterID)
	case own.ClusterID != logs.ClusterID || own.NodeID != logs.NodeID:
		return ds.Refuse("metadata.log.dir %s belongs to node %d of cluster %s, but log.dirs belong to node %d of cluster "+
			"%s: all directories must belong to the same node", path, own.NodeID, own.ClusterID, logs.NodeID, logs.ClusterID)
	}
	return nil
}
