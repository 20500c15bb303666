package logcmd

import (
	"cmp"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"tidemark/internal/offline/rescue"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

const adoptHelp = `Adopt makes the log directories of a stopped broker usable for another one. It moves a single
broker from ZooKeeper mode to KRaft, or it gives a KRaft node other ids. Without --apply it only
prints what it would do.

From ZooKeeper: give the broker's server.properties as --config, and a new or empty directory as
--output. ZooKeeper must run. DIR and --zookeeper replace log.dirs and zookeeper.connect. The copy
has the records, committed offsets, transactions, configs, SCRAM users, quotas, ACLs, delegation
tokens and all ids, and a server.properties on which Tidemark and Kafka 4.3 start. Several log
directories go to its folders 1, 2 and so on. The old directories and ZooKeeper are never changed.
If the command is interrupted, run it again. It refuses a broker that does not hold every
partition; migrate a cluster with Kafka 3.9.

If ZooKeeper's data is lost, --without-zookeeper keeps all records for ever. Topic configs, users,
quotas and ACLs are then gone.

Other ids: --cluster-id and --node-id let a broker with those ids start on a copied KRaft volume.
Give all of the node's log directories. Records, topic ids, configs, users and committed offsets
stay. A new cluster id changes only meta.properties. A new node id also replaces the metadata
log with a snapshot in which that node holds every partition. The old files are kept as cut-*.
If the command is interrupted, brokers refuse to start until you have run it again.

A node of a larger cluster gets a new node id only with --standalone. It then becomes a cluster
of its own, with the partitions that it holds.

A node with tiered topics needs --own-store, your word that the old node is gone for good or that
the new one gets its own copy of the store. Two nodes with one store delete each other's segments.

--json: objects of type "action" and "warning", and a "summary". From ZooKeeper, also
"configChange", "convertedTopic" and "converted".` + rescueExit

const adoptExample = `  tidemark log adopt --config /etc/kafka/server.properties --output /var/lib/tidemark
  tidemark log adopt --apply --zookeeper zk1:2181/kafka --output /var/lib/tidemark /var/lib/kafka
  tidemark log adopt --cluster-id MkU3OEVBNTcwNTJENDM2Qg /mnt/copy
  tidemark log adopt --apply --cluster-id MkU3OEVBNTcwNTJENDM2Qg --node-id 0 /mnt/copy
  tidemark log adopt --apply --standalone --cluster-id "$(tidemark kafka-storage random-uuid)" /mnt/broker2`

func adoptCommand(o *options) *cobra.Command {
	var to rescue.AdoptOptions
	var z zooKeeperFlags
	c := &cobra.Command{
		Use: "adopt DIR...", Short: "Move a broker from ZooKeeper, or change a node's ids (a dry run without --apply)",
		Long: adoptHelp, Example: adoptExample, Args: cobra.ArbitraryArgs,
		PreRunE: o.refuseEmpty("cluster-id", "config", "output", "zookeeper", "zookeeper-digest-file"),
	}
	apply := c.Flags().Bool("apply", false, "make the changes")
	node := c.Flags().Int32("node-id", 0, "the new node.id, a `NUMBER`")
	c.Flags().StringVar(&to.ClusterID, "cluster-id", "", "the new cluster `ID`")
	c.Flags().BoolVar(&to.Standalone, "standalone", false, "separate the node from its cluster")
	c.Flags().BoolVar(&to.OwnStore, "own-store", false, "no other cluster will use the node's remote storage")
	c.Flags().StringVarP(&z.output, "output", "o", "", "new `DIR` for the copy of a broker in ZooKeeper mode")
	c.Flags().StringVar(&z.connect, "zookeeper", "", "`HOST:PORT,…/CHROOT` of ZooKeeper (default: from --config)")
	c.Flags().StringVar(&z.digestFile, "zookeeper-digest-file", "", "`FILE` with USER:PASSWORD for the digest scheme")
	c.Flags().BoolVar(&z.without, "without-zookeeper", false, "keep all records, but lose configs, users and ACLs")
	noFiles(c, "zookeeper")
	c.RunE = func(c *cobra.Command, dirs []string) error {
		if len(o.topics)+len(o.parts) > 0 {
			return errors.New("log adopt works on whole log directories: --topic and --partition are not supported")
		}
		if c.Flags().Changed("node-id") {
			to.NodeID = node
		}
		if z != (zooKeeperFlags{}) || len(dirs) == 0 && o.config != "" && to == (rescue.AdoptOptions{}) {
			return o.adoptFromZooKeeper(c.Context(), dirs, z, to, *apply)
		}
		if err := cmp.Or(requireDirs(c, dirs), RefuseZooKeeperMode(dirs)); err != nil {
			return err
		}
		return o.rescue(dirs, *apply, "the node has these ids already", func(r rescue.Options) (*rescue.Summary, error) {
			return rescue.Adopt(c.Context(), dirs, r, to)
		})
	}
	return c
}

// RefuseZooKeeperMode returns an error that names the way to move, if a broker in ZooKeeper mode wrote one of the
// directories. It comes before complaints about missing ids or old settings.
func RefuseZooKeeperMode(dirs []string) error {
	for _, dir := range dirs {
		_, err := checkpoint.ReadMetaProperties(vfs.OS(), filepath.Join(dir, layout.MetaPropertiesFile), dirs...)
		if errors.As(err, new(*checkpoint.ZooKeeperError)) {
			return err
		}
	}
	return nil
}
