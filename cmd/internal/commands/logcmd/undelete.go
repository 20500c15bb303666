package logcmd

import (
	"context"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/offline/rescue"
)

const undeleteHelp = `Undelete restores deleted topics with their records, ids, configs and committed offsets.
Without --apply, it lists them and prints what it would do.

ON A SINGLE NODE, STOP THE BROKER FIRST. A running broker removes a deleted topic's files
after six hours (tidemark.deleted.topics.keep.ms), and Kafka after 60 seconds
(log.segment.delete.delay.ms).

Specify all of the node's log directories. Directories named *-stray are restored too. If the
command is interrupted, run it again before you start the broker.

A running client usually recreates a deleted topic immediately. Use --replace to return the
name to the old topic. The newer topic keeps its records, configs and committed offsets as
NAME-newer, or under the name in --keep-as. Alternatively, use --as to restore the old topic
under another name.

The state of share groups is not restored. A warning reports each start offset that is still
in the files; set it with "kafka-share-groups --reset-offsets" before the consumers start.

Undelete works only on a single-node cluster. If there are more nodes,
` + rescue.ClusterAdvice + `

With --json, it prints objects of type "topic", "replaced", "action" and "warning", and a
"summary".` + rescueExit

const undeleteExample = `  tidemark log undelete /var/lib/kafka
  tidemark log undelete --apply --topic orders /var/lib/kafka
  tidemark log undelete --apply --topic orders --replace /var/lib/kafka
  tidemark log undelete --apply --topic orders --as orders-old /disk1/kafka /disk2/kafka`

type undeleteFlags struct {
	rescue.UndeleteOptions
	id    string
	apply bool
}

func undeleteCommand(o *options) *cobra.Command {
	var f undeleteFlags
	c := &cobra.Command{
		Use: "undelete DIR...", Short: "Restore deleted topics (dry run without --apply)",
		Long: undeleteHelp, Example: undeleteExample, PreRunE: cmdflags.RejectEmpty("topic", "topic-id", "as", "keep-as"),
		RunE: func(c *cobra.Command, args []string) error { return o.undelete(c.Context(), args, f) },
	}
	c.Flags().BoolVar(&f.apply, "apply", false, "make the changes")
	c.Flags().StringVar(&f.id, "topic-id", "", "only the topic with this `ID`, if several had the same name")
	c.Flags().StringVar(&f.As, "as", "", "restore one topic under this new `NAME`")
	c.Flags().BoolVar(&f.Replace, "replace", false, "replace a newer topic with the same name, and rename that one")
	c.Flags().StringVar(&f.KeepAs, "keep-as", "", "with --replace, the new `NAME` of that topic")
	c.Flags().BoolVar(&f.Partial, "partial", false, "restore partitions whose directory is missing as empty")
	return c
}

func (o *options) undelete(ctx context.Context, dirs []string, f undeleteFlags) error {
	named, err := o.topicFilter("undelete")
	if err != nil {
		return err
	}
	f.Patterns = o.topics
	if named != nil || f.id != "" {
		f.Wanted = func(name, id string) bool { return (named == nil || named(name)) && (f.id == "" || f.id == id) }
	}
	return o.rescue(dirs, f.apply, "no deleted topic has files left", func(r rescue.Options) (*rescue.Summary, error) {
		return rescue.Undelete(ctx, dirs, r, f.UndeleteOptions)
	})
}
