package readonly

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/logdir"
)

// Properties returns the configs for a broker that serves the inventory. It replaces the cluster membership configs,
// because the broker runs standalone.
func (f *Inventory) Properties(given map[string]string) map[string]string {
	props := maps.Clone(given)
	config.FillStandalone(props)
	for key := range props {
		if slices.Contains([]string{"process.roles", "broker.id", "node.id", "log.dir", "metadata.log.dir"}, key) ||
			strings.HasPrefix(key, "controller.quorum.") || key == config.MembershipKey {
			delete(props, key)
		}
	}
	props["log.dirs"] = strings.Join(f.dirs, ",")
	props["node.id"] = strconv.Itoa(ids.FirstNode)
	if f.nodeID >= 0 {
		props["node.id"] = strconv.Itoa(int(f.nodeID))
	}
	props["auto.create.topics.enable"] = "false"
	config.FillStandalone(props)
	return props
}

// ClusterID returns the id in the log directories, or else one derived from their paths.
func (f *Inventory) ClusterID() string {
	return cmp.Or(f.cluster, ids.Derived("cluster "+strings.Join(f.dirs, "\n")).String())
}

// Open opens the log directories, limited to the partitions that were found.
func (f *Inventory) Open(o ownership.Options) (*ownership.Dirs, error) {
	o.Storage.Dirs = f.dirs
	o.Storage.ReadOnly = f.partitionDirs
	o.Storage.Tier = &f.tier
	return ownership.OpenReadOnly(o)
}

// Load loads every log that was found, with its configs from the metadata log.
func (f *Inventory) Load(ctx context.Context, dirs *logdir.Manager, node *config.Node) error {
	findHoles := f.holeFinder(node)
	return dirs.Load(ctx, func(tp kafka.TopicPartition, _ kafka.UUID) logdir.Assignment {
		log, err := node.Topic(f.topicConfigs(tp.Topic))
		if err != nil { // logged later, when the partition gets its role
			log, _ = node.Topic(nil)
		}
		return logdir.Assignment{Assigned: true, TopicID: f.topicID(tp.Topic), Config: log, Missing: findHoles(tp)}
	})
}

// Lead makes this broker the leader of the partitions. It logs each one that is served past its stored high watermark.
func (f *Inventory) Lead(dirs *logdir.Manager, replicas *replica.Manager, image *metadata.Image) error {
	if err := replicas.Apply(metadata.FullDelta(image)); err != nil {
		return err
	}
	above := 0
	for _, p := range replicas.Partitions() {
		stored, known := dirs.CheckpointedHighWatermark(p.Name())
		if !known || stored >= p.HighWatermark() {
			continue
		}
		if above++; above <= human.MaxListed {
			f.log.Info("records above the last known high watermark are served: they may not have been on all replicas",
				"partition", p.Name().String(), "high_watermark_checkpoint", stored, "served_to", p.HighWatermark())
		}
	}
	if above > human.MaxListed {
		f.log.Info("records above the last known high watermark are served in more partitions", "partitions",
			above-human.MaxListed)
	}
	return nil
}

// TransactionalIDs reads the ids from the disk, because a read-only broker coordinates no transactions.
func (f *Inventory) TransactionalIDs() map[int64]string {
	var targets []target.Target
	for tp, partitionDir := range f.paths {
		targets = append(targets, target.Target{Dir: partitionDir, Topic: tp.Topic, Partition: tp.Partition})
	}
	return inspect.TransactionalIDs(f.fs, targets)
}
