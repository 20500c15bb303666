package ownership

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// StoredNodeID returns the node id in the meta.properties of log directories. It locks and writes nothing.
func StoredNodeID(fsys vfs.FS, dirs []string) (id int32, found bool) {
	for _, dir := range dirs {
		// An unreadable file is reported later, when the log directories are opened.
		m, err := checkpoint.ReadAnyMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile))
		if err == nil && m.NodeID >= 0 {
			id, found = m.NodeID, true
		}
	}
	return id, found
}

// ClusterID returns the id in the log directories, or else the id that they will get, or "" if Claim will generate one.
func (ds *Dirs) ClusterID() string {
	m, _ := ds.logs.Identity()
	return cmp.Or(m.ClusterID, ds.cluster)
}

// SetClusterID replaces [Options.ClusterID] with the id that the controllers reported.
func (ds *Dirs) SetClusterID(id string) { ds.cluster = id }

// Claim formats new log directories for this node. It is the first startup step that writes to them, so every check
// must have passed. image is the metadata that the checks used.
func (ds *Dirs) Claim(image *metadata.Image) error {
	ds.claimed = true
	ds.handleLost()
	cluster := cmp.Or(ds.ClusterID(), ids.New().String())
	if ds.cluster != "" && ds.cluster != cluster {
		ds.log.Warn("ignoring the configured cluster id, because the log directories already have another one",
			"configured", ds.cluster, "stored", cluster)
	}
	for _, set := range ds.Sets() {
		err := set.Format(cluster, ds.node)
		if err == nil && metadata.SupportsDirectories(image.MetadataVersion()) {
			err = set.AddIDs()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WriteBootstrap writes the first records of a new cluster, as "kafka-storage format" does. If a metadata log exists,
// it does nothing.
func (ds *Dirs) WriteBootstrap() error {
	metaDir := ds.MetadataDir()
	_, err := ds.fs.Stat(filepath.Join(metaDir.Path, layout.MetadataDir))
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, d := range append(ds.logs.Directories(), metaDir) {
		if d.Err != nil {
			continue
		}
		if err := metalog.WriteBootstrap(ds.fs, d.Path, time.Now()); err != nil {
			return fmt.Errorf("format log directory %s: %w", d.Path, err)
		}
	}
	return nil
}

// FitBootstrap adapts the bootstrap files to the cluster's metadata.version, so that the cluster's Kafka release can
// start on directories that were formatted for a later release.
func (ds *Dirs) FitBootstrap(image *metadata.Image) {
	for _, d := range append(ds.logs.Directories(), ds.MetadataDir()) {
		if d.Err != nil {
			continue
		}
		if err := metalog.FitBootstrap(ds.fs, d.Path, time.Now(), image); err != nil {
			ds.log.Warn("the bootstrap file may have a metadata.version that the cluster's Kafka version does not support; "+
				"delete it before you roll back to Kafka", "file", filepath.Join(d.Path, metalog.BootstrapFile), "error", err)
		}
	}
}
