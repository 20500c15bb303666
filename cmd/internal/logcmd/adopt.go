package logcmd

import (
	"errors"

	"github.com/spf13/cobra"

	"tidemark/internal/offline/rescue"
)

const adoptHelp = `Adopt gives the log directories of a stopped node another cluster id or node id, so that a broker
with those ids starts on a copied volume. Without --apply it only prints what it would do.

Give all of the node's log directories. Records, topic ids, configs, users and committed offsets
stay. A new cluster id changes only meta.properties. A new node id also replaces the metadata
log with a snapshot in which that node holds every partition. The old files are kept as cut-*.
If the command is interrupted, brokers refuse to start until you have run it again.

A node of a larger cluster gets a new node id only with --standalone. It then becomes a cluster
of its own, with the partitions that it holds.

--json: objects of type "action" and "warning", and a "summary".` + rescueExit

const adoptExample = `  tidemark log adopt --cluster-id MkU3OEVBNTcwNTJENDM2Qg /mnt/copy
  tidemark log adopt --apply --cluster-id MkU3OEVBNTcwNTJENDM2Qg --node-id 0 /mnt/copy
  tidemark log adopt --apply --standalone --cluster-id "$(tidemark kafka-storage random-uuid)" /mnt/broker2`

func adoptCommand(o *options) *cobra.Command {
	var to rescue.AdoptOptions
	c := &cobra.Command{
		Use: "adopt DIR...", Short: "Change the cluster id or node id (a dry run without --apply)",
		Long: adoptHelp, Example: adoptExample, PreRunE: o.refuseEmpty("cluster-id"),
	}
	apply := c.Flags().Bool("apply", false, "make the changes")
	node := c.Flags().Int32("node-id", 0, "the new node.id, a `NUMBER`")
	c.Flags().StringVar(&to.ClusterID, "cluster-id", "", "the new cluster `ID`")
	c.Flags().BoolVar(&to.Standalone, "standalone", false, "separate the node from its cluster")
	c.RunE = func(c *cobra.Command, dirs []string) error {
		if len(o.topics)+len(o.parts) > 0 {
			return errors.New("log adopt works on whole log directories: --topic and --partition are not supported")
		}
		if c.Flags().Changed("node-id") {
			to.NodeID = node
		}
		return o.rescue(dirs, *apply, "the node has these ids already", func(r rescue.Options) (*rescue.Summary, error) {
			return rescue.Adopt(c.Context(), dirs, r, to)
		})
	}
	return c
}
