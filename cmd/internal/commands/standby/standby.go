// Package standby implements "tidemark standby", which selects the topics that a standby broker replicates. Kafka's
// reassignment tool cannot do that, because it does not know about fenced brokers.
package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

// A partition can be on only one standby. New partitions of a topic that is on a standby get one replica more than
// usual, because the controller counts the standby's replica in the replication factor. For tiered topics, a standby
// needs the cluster's remote storage configs.

const help = `A standby is a broker that runs with tidemark.membership=standby. It replicates
topics, but never becomes a leader and never joins the ISR.

"add" starts a reassignment that appends the standby to the replicas of each partition.
The reassignment stays open until "remove" cancels it or the standby becomes a regular
broker. Run "add" again after a topic gets more partitions. In a Kafka 4.4 cluster,
"add" must also reach the standby.`

type options struct {
	cluster  cli.Connection
	settings cli.Properties // loaded by run
	node     int32
}

// Command returns "tidemark standby".
func Command(env *cli.Env) *cobra.Command {
	var o options
	root := &cobra.Command{Use: "standby", Short: "Choose the topics that a standby broker replicates", Long: help,
		Example: "  tidemark standby add --bootstrap-server kafka1:9092 --node 7 orders payments",
		Args:    cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	sub := func(use, short string, plan planner) {
		cmd := &cobra.Command{Use: use + " TOPIC...", Short: short, Long: help, Args: cobra.MinimumNArgs(1),
			Example: "  tidemark standby " + use + " --bootstrap-server kafka1:9092 --node 7 orders payments",
			RunE:    func(cmd *cobra.Command, topics []string) error { return o.run(cmd.Context(), env, topics, plan) }}
		cmd.ValidArgsFunction = cli.TopicCompletion(env)
		f := cmd.Flags()
		f.StringVar(&o.cluster.Bootstrap, "bootstrap-server", "", "`HOST:PORT` of a broker other than the standby")
		f.StringVar(&o.cluster.File, "command-config", "", cli.ConfigFlagHelp)
		f.Int32Var(&o.node, "node", 0, "node `id` of the standby")
		_ = cmd.MarkFlagRequired("node") // fails only for an unknown flag
		root.AddCommand(cmd)
	}
	sub("add", "Start replicating topics to a standby", add)
	sub("remove", "Remove a standby's replicas of topics", remove)
	return root
}

func (o options) connect(env *cli.Env, address string) (*cli.Admin, error) {
	settings := maps.Clone(o.settings)
	settings["bootstrap.servers"] = address
	return cli.NewAdmin(env, settings)
}

// run plans all topics before it changes any.
func (o options) run(ctx context.Context, env *cli.Env, topics []string, plan planner) (err error) {
	if o.settings, err = o.cluster.Load(env); err != nil {
		return err
	}
	env = env.ForCluster() // the standby may need a client of its own
	admin, err := cli.NewAdmin(env, o.settings)
	if err != nil {
		return err
	}
	defer admin.Close()
	o.cluster.Announce(env, o.settings["bootstrap.servers"])
	c, err := describe(ctx, admin, o.node)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		partitions, err := c.partitions(ctx, topic)
		if err != nil {
			return fmt.Errorf("nothing was changed: topic %q: %w", topic, err)
		}
		changes := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
		for _, p := range partitions {
			switch replicas, err := plan(p, o.node); {
			case err == nil:
				changes.Partitions = append(changes.Partitions,
					kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.id, Replicas: replicas})
			case !errors.Is(err, errDone):
				return fmt.Errorf("nothing was changed: partition %s-%d %w", topic, p.id, err)
			}
		}
		request.Topics = append(request.Topics, changes)
	}
	response, err := reassign(ctx, admin, request)
	if err == nil && rejectsCordoned(response) {
		response, err = o.reassignAtStandby(ctx, env, c, request)
	}
	if err != nil {
		return err
	}
	return report(env, response)
}

func reassign(ctx context.Context, a *cli.Admin, request kmsg.Request) (*reassignResponse, error) {
	response, err := cli.Send[*reassignResponse](ctx, a, "alterPartitionReassignments", request)
	if err != nil {
		return nil, err
	}
	if f := cli.APIFailure(response.ErrorCode, response.ErrorMessage); f != nil {
		return nil, f
	}
	return response, nil
}

type reassignResponse = kmsg.AlterPartitionAssignmentsResponse

// rejectsCordoned reports whether the controller rejected the standby as cordoned, which Kafka does since 4.3.2.
func rejectsCordoned(response *reassignResponse) bool {
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.InvalidReplicaAssignment.Code && strings.Contains(cli.OrNull(p.ErrorMessage), "cordoned") {
				return true
			}
		}
	}
	return false
}

// reassignAtStandby sends the request through the standby, which uncordons itself for the duration of the request.
func (o options) reassignAtStandby(ctx context.Context, env *cli.Env, c *cluster, request kmsg.Request,
) (*reassignResponse, error) {
	address, err := c.standbyAddress(ctx)
	if err != nil {
		return nil, err
	}
	admin, err := o.connect(env, address)
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	response, err := reassign(ctx, admin, request)
	if err != nil {
		return nil, fmt.Errorf("this controller accepts the change only through the standby, which must be running at %s: %w",
			address, err)
	}
	return response, nil
}

func report(env *cli.Env, response *reassignResponse) (err error) {
	for _, t := range response.Topics {
		changed := 0
		for _, p := range t.Partitions {
			if f := cli.APIFailure(p.ErrorCode, p.ErrorMessage); f != nil {
				err = errors.Join(err, fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, f))
			} else {
				changed++
			}
		}
		fmt.Fprintf(env.Stdout, "%s: partitions changed: %d\n", t.Topic, changed)
	}
	return err
}
