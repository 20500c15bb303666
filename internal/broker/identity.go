package broker

import (
	"context"
	"maps"
	"strconv"

	"tidemark/internal/broker/ownership"
	"tidemark/internal/config"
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
	if id, found := ownership.StoredNodeID(b.opts.FS, config.LogDirs(props)); found {
		props["node.id"] = strconv.Itoa(int(id))
	}
	return props, nil
}

// identify is the first step of a start that writes to the log directories.
func (b *Broker) identify(context.Context) error {
	image := b.expected
	b.expected = nil
	return b.owned.Claim(image)
}

// clusterID returns the id in the log directories, or else the one that they are to get.
func (b *Broker) clusterID() string {
	if b.readOnly() {
		return b.found.cluster
	}
	return b.owned.ClusterID()
}
