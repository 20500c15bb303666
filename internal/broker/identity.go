package broker

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"strconv"

	"tidemark/internal/broker/ids"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/logdir"
)

// firstNodeID is the node id for new log directories if none is configured.
const firstNodeID = 1

// fillProperties adds the properties that a single node needs. If no node id is configured, it comes from the
// meta.properties of the log directories.
func (b *Broker) fillProperties() (map[string]string, error) {
	props := maps.Clone(b.opts.Properties)
	if b.readOnly() {
		config.FillStandalone(props)
		b.readOnlyProperties(props)
		config.FillStandalone(props)
		return props, nil
	}
	config.FillDefaults(props)
	if props["node.id"] != "" || props["broker.id"] != "" {
		return props, nil
	}
	if b.member == nil || b.control != nil { // in an existing cluster, that id may be taken
		props["node.id"] = strconv.Itoa(firstNodeID)
	}
	for _, dir := range config.LogDirs(props) {
		// An unreadable file is reported later, when the log directories are opened.
		m, err := checkpoint.ReadAnyMetaProperties(b.opts.FS, filepath.Join(dir, checkpoint.MetaPropertiesFile))
		if err == nil && m.NodeID >= 0 {
			props["node.id"] = strconv.Itoa(int(m.NodeID))
		}
	}
	return props, nil
}

// identify formats new log directories for this node. It is the first step of a start that writes to them.
func (b *Broker) identify(context.Context) error {
	needsIDs := metadata.SupportsDirectories(b.expected.MetadataVersion())
	b.writing, b.expected = true, nil
	b.handleLost()
	cluster := cmp.Or(b.clusterID(), ids.New().String())
	if b.opts.ClusterID != "" && b.opts.ClusterID != cluster {
		b.log.Warn("ignoring the configured cluster id, because the log directories already have another one",
			"configured", b.opts.ClusterID, "stored", cluster)
	}
	for _, dirs := range []*logdir.Set{b.metadataDir, b.dirs} {
		if dirs == nil {
			continue
		}
		err := dirs.Format(cluster, b.config().NodeID)
		if err == nil && needsIDs {
			err = dirs.AddIDs()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// clusterID returns the id in the log directories, or else the one that they are to get.
func (b *Broker) clusterID() string {
	if b.readOnly() {
		return b.found.cluster
	}
	m, _ := b.dirs.Identity()
	return cmp.Or(m.ClusterID, b.opts.ClusterID)
}
