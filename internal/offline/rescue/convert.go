package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/oldconfig"
	"tidemark/internal/offline/zookeeper"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Without the broker's server.properties, the new node listens only on 127.0.0.1:9092, gets the dynamic default
// log.retention.ms=-1, and keeps committed offsets until offsets.retention.minutes is lowered. A config that Kafka 4
// rejects is translated or omitted, which never makes records expire sooner.

// ConvertOptions describe a broker in ZooKeeper mode, and the node that [Convert] creates from it.
type ConvertOptions struct {
	// To is the absolute path of the new log directory. Several log directories are copied to its subdirectories 1, 2 and
	// so on.
	To string
	// Server holds the broker's settings. It is zero if they are not known.
	Server oldconfig.Server
	// ZooKeeper returns the cluster's metadata. If it is nil, the metadata is inferred from the partition directories.
	ZooKeeper func() (*zookeeper.Cluster, error)
	ClusterID string // empty to keep the current id
	NodeID    *int32 // nil to keep the current id
	Hostname  string
	Random    io.Reader // for new ids
}

// ServerFile is the name of the new configuration file in [ConvertOptions.To].
const ServerFile = "server.properties"

// ConvertResult describes the result of Convert.
type ConvertResult struct {
	Type       string   `json:"type"` // "converted"
	ClusterID  string   `json:"clusterId"`
	NodeID     int32    `json:"nodeId"`
	LogDirs    []string `json:"logDirs"`
	ConfigFile string   `json:"configFile"`

	Topics        int   `json:"topics"`
	Partitions    int   `json:"partitions"`
	BrokerConfigs int   `json:"brokerConfigs"`
	Users         int   `json:"users"`
	Quotas        int   `json:"quotas"`
	ACLs          int   `json:"acls"`
	Tokens        int   `json:"tokens"`
	SizeBytes     int64 `json:"sizeBytes"`
}

// conversion is one run of Convert.
type conversion struct {
	*planRunner
	ConvertOptions
	node     *node
	brokerID int32 // the broker.id in ZooKeeper mode
	live     map[kafka.TopicPartition]*partitionDir
	cluster  *zookeeper.Cluster // without ZooKeeper, inferred from the partition directories
	topics   []*topicToConvert
	out      *destination

	ownConfigs map[string]string // the broker's dynamic configs, in plaintext
	server     oldconfig.Server  // the new server.properties
	settings   *config.Node      // parsed from server
	records    []metadata.Record // the metadata records that do not depend on the copied logs
	result     ConvertResult
}

// Convert copies a stopped ZooKeeper-mode broker into a single KRaft node with a server.properties. It never writes to
// the broker's directories.
func Convert(ctx context.Context, dirs []string, o Options, to ConvertOptions) (*Summary, error) {
	return run(ctx, o, func(p *planRunner) error {
		c := &conversion{planRunner: p, ConvertOptions: to, result: ConvertResult{Type: "converted"}}
		for _, prepare := range []func() error{func() error { return c.readBroker(dirs) }, c.planOutput, c.readCluster,
			c.findTopics, c.checkStopped, c.chooseIDs, c.translateServer, c.translateBrokerConfigs, c.translateTopics,
			c.translateSecurity, c.planCopies} {
			if err := prepare(); err != nil {
				return err
			}
		}
		c.add(step{file: c.metadataLogDir().metadataDir().path, what: "write the metadata", do: c.writeMetadata})
		c.planSnapshot(c.metadataLogDir()) // Kafka reads dynamic configs from it before it opens its listeners and logs
		c.add(step{file: c.result.ConfigFile, what: "write the new configuration",
			do: c.writeServer})
		c.add(step{file: c.out.root, what: "write the checkpoints and meta.properties", do: c.finish})
		c.Report(c.result)
		return nil
	})
}

// metadataLogDir returns the new directory that holds the metadata log.
func (c *conversion) metadataLogDir() *logDir { return c.out.dirFor[c.node.dirs[0]] }

// readOldIdentity reads the meta.properties of ZooKeeper mode. Kafka before 0.9 has none.
func readOldIdentity(fsys vfs.FS, name string) (checkpoint.MetaProperties, error) {
	switch _, err := checkpoint.ReadMetaProperties(fsys, name); {
	case err == nil:
		return checkpoint.MetaProperties{}, fmt.Errorf("%s is already in KRaft mode, so tidemark serve can use it "+
			"without conversion", filepath.Dir(name))
	case !errors.As(err, new(*checkpoint.ZooKeeperError)):
		return checkpoint.MetaProperties{NodeID: -1}, err
	}
	return checkpoint.ReadAnyMetaProperties(fsys, name)
}

func (c *conversion) readBroker(dirs []string) error {
	if c.ClusterID != "" || c.NodeID != nil {
		if err := (AdoptOptions{ClusterID: c.ClusterID, NodeID: c.NodeID}).check(); err != nil {
			return err
		}
	}
	c.node = &node{}
	c.live = map[kafka.TopicPartition]*partitionDir{}
	for _, path := range dirs {
		if err := c.node.addDirectory(c.FS, filepath.Clean(path), readOldIdentity, c.checkUnused); err != nil {
			return err
		}
	}
	for _, f := range c.node.partitionDirs {
		if other := c.live[f.key()]; f.State == layout.Live && other != nil {
			return fmt.Errorf("%s and %s are the same partition: specify the directories of one broker", other.path, f.path)
		} else if f.State == layout.Live {
			c.live[f.key()] = f
		}
	}
	return c.findIdentity()
}

// findIdentity reads the broker id and, if known, the cluster id from meta.properties and the broker's settings.
func (c *conversion) findIdentity() error {
	known := &logDir{path: "--config", meta: checkpoint.MetaProperties{NodeID: -1}}
	_, _ = fmt.Sscan(c.Server.Values["broker.id"], &known.meta.NodeID) // unset if the broker generated its id
	for _, d := range c.node.dirs {
		switch m := &known.meta; {
		case d.meta.NodeID < 0:
		case m.NodeID >= 0 && m.NodeID != d.meta.NodeID:
			return fmt.Errorf("%s belongs to broker %d, but %s to broker %d: specify the directories and configuration of "+
				"one broker", known.path, m.NodeID, d.path, d.meta.NodeID)
		case m.ClusterID != "" && d.meta.ClusterID != "" && m.ClusterID != d.meta.ClusterID:
			return differentOwners(known, d)
		default:
			known.path = d.path
			m.NodeID = d.meta.NodeID
			m.ClusterID = cmp.Or(m.ClusterID, d.meta.ClusterID)
		}
	}
	c.brokerID = known.meta.NodeID
	c.result.ClusterID = known.meta.ClusterID
	if c.brokerID < 0 {
		return fmt.Errorf("%s has no meta.properties: copy that file too, or specify --config with the broker.id",
			c.node.dirs[0].path)
	}
	if c.node.home != nil && !slices.ContainsFunc(c.node.dirs, func(d *logDir) bool { return d.meta.NodeID >= 0 }) {
		return fmt.Errorf("%s has a metadata log but no meta.properties, so it is not from ZooKeeper mode", c.node.home.path)
	}
	return nil
}

func (c *conversion) planOutput() (err error) {
	if c.out, err = c.planDestination("adopt", c.node.dirs, c.To); err != nil {
		return err
	}
	for _, d := range c.node.dirs {
		c.result.LogDirs = append(c.result.LogDirs, c.out.dirFor[d].path)
	}
	c.result.ConfigFile = filepath.Join(c.out.root, ServerFile)
	return nil
}

func (c *conversion) readCluster() (err error) {
	if c.ZooKeeper == nil {
		c.cluster, err = c.guessCluster()
		return err
	}
	switch c.cluster, err = c.ZooKeeper(); {
	case err != nil:
		return err
	case c.result.ClusterID != "" && c.cluster.ID != c.result.ClusterID:
		return fmt.Errorf("the broker belongs to cluster %q, but ZooKeeper has cluster %q: %s", c.result.ClusterID,
			c.cluster.ID, otherZooKeeperAdvice)
	case c.cluster.Migrating:
		return errors.New("a KRaft controller has taken over this cluster, so ZooKeeper may be out of date: finish or " +
			"revert that migration with Kafka 3.9")
	}
	return nil
}

const (
	otherZooKeeperAdvice = "specify the broker's own ZooKeeper and chroot; if its data is lost, --without-zookeeper " +
		"keeps the records"
	clusterAdvice = "This command converts only a single broker. Migrate a cluster to KRaft with Kafka 3.9, and then " +
		"replace its nodes with Tidemark one by one"
)

// checkStopped checks that no broker is registered in ZooKeeper. Unlike the lock file, this also detects a broker that
// runs on another machine or on another copy of the directories.
func (c *conversion) checkStopped() error {
	const session = "A killed broker stays registered for zookeeper.session.timeout.ms, 18 s by default"
	others := slices.DeleteFunc(slices.Clone(c.cluster.Brokers), func(id int32) bool { return id == c.brokerID })
	switch {
	case len(others) > 0:
		return fmt.Errorf("the brokers %v of the same cluster are running. %s", others, clusterAdvice)
	case len(c.cluster.Brokers) > 0:
		return c.failUnlessDryRun("in-use", fmt.Errorf("broker %d is registered in ZooKeeper, so it is running; stop the "+
			"broker first. %s", c.brokerID, session))
	}
	return nil
}

func (c *conversion) chooseIDs() error {
	fresh, err := controller.NewUUID(c.Random)
	r := &c.result
	r.ClusterID = cmp.Or(c.ClusterID, r.ClusterID, c.cluster.ID, fresh.String())
	r.NodeID = *cmp.Or(c.NodeID, &c.brokerID)
	for _, d := range c.out.dirFor {
		d.meta.ClusterID = r.ClusterID
		d.meta.NodeID = r.NodeID
		if err == nil {
			d.meta.DirectoryID, err = controller.NewUUID(c.Random)
		}
	}
	for _, t := range c.topics {
		if err == nil && t.ID == kafka.ZeroUUID {
			t.ID, err = controller.NewUUID(c.Random)
		}
	}
	return err
}

// shortList formats the first few elements of a list.
func shortList[T any](things []T) string {
	var names []string
	for _, thing := range things {
		names = append(names, fmt.Sprint(thing))
	}
	return human.List(names)
}
