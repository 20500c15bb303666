package broker

import (
	"errors"
	"fmt"
	"path/filepath"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
)

var errSeparateMetadata = errors.New("metadata.log.dir is not one of log.dirs")

// openMetadataDirectory locks metadata.log.dir if it is not one of log.dirs. As in Kafka, such a directory has a
// meta.properties, but is not registered and gets no partitions.
func (b *Broker) openMetadataDirectory() (err error) {
	if _, err := b.metadataDirectory(); !errors.Is(err, errSeparateMetadata) {
		return err
	}
	path := b.config().MetadataLogDir
	for _, d := range b.dirs.Directories() {
		if _, err := b.opts.FS.Stat(filepath.Join(d.Path, layout.MetadataFolder)); err == nil {
			return b.refuse("%s has a metadata log, but metadata.log.dir is %s: correct the key, or move %s there",
				d.Path, path, layout.MetadataFolder)
		}
	}
	if b.metadataDir, err = logdir.Open(b.dirOptions([]string{path})); err != nil {
		return fmt.Errorf("metadata.log.dir: %w", err)
	}
	own, formatted := b.metadataDir.Identity()
	switch logs, logsFormatted := b.dirs.Identity(); {
	case logsFormatted && !formatted:
		return b.refuseUnformatted(path, logs.ClusterID)
	case formatted && !logsFormatted:
		return b.refuseUnformatted(b.dirs.Directories()[0].Path, own.ClusterID)
	case own.ClusterID != logs.ClusterID || own.NodeID != logs.NodeID:
		return b.refuse("metadata.log.dir %s belongs to node %d of cluster %s, but log.dirs belong to node %d of "+
			"cluster %s: name the directories of one node", path, own.NodeID, own.ClusterID, logs.NodeID, logs.ClusterID)
	}
	return nil
}
