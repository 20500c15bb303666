package logcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/cmd/internal/client/registryclient"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/tier"
)

// clusterConnection is the cluster of --bootstrap-server. It is zero until a subcommand opens its targets.
type clusterConnection struct {
	*clusterlog.Cluster
	selected        []kafka.TopicPartition // including those that cannot be opened
	incomplete      bool                   // a selected topic, partition or batch cannot be read
	addedPartitions bool                   // --follow has found partitions that did not exist at the start

	registry *registryclient.Client // may also be set for directories
}

func (c *clusterConnection) close() {
	if c.registry != nil {
		c.registry.Close()
	}
	if c.Cluster != nil {
		c.Close()
	}
}

type connectFunc func(context.Context, *cli.Env, cli.Properties) (*clusterlog.Cluster, error)

func (o *options) connectSource(connect connectFunc) (*clusterlog.Cluster, error) {
	settings, err := o.cluster.Settings(o.Env)
	if err != nil {
		return nil, err
	}
	c, err := connect(o.ctx, o.Env, settings)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-server %s: %w", o.cluster.Bootstrap, err)
	}
	return c, nil
}

// clusterTargets returns the readable partitions that match --topic and --partition, and reports the others.
func (o *options) clusterTargets() ([]target.Target, error) {
	if _, err := o.topics.Match(""); err != nil {
		return nil, err
	}
	if slices.Contains(o.topics, kafka.MetadataTopic) {
		return nil, fmt.Errorf("clients cannot read %s: specify its directory on a node instead of --bootstrap-server",
			kafka.MetadataTopic)
	}
	var err error
	if o.live.Cluster, err = o.connectSource(clusterlog.Connect); err != nil {
		return nil, err
	}
	o.live.MaxLateness = o.cluster.maxLateness
	if o.live.selected, err = o.selectInCluster(); err != nil {
		return nil, err
	}
	targets := o.openInCluster(o.live.selected)
	if len(targets) == 0 {
		return nil, errors.New("none of the selected partitions can be read")
	}
	return targets, nil
}

// selectInCluster skips Kafka's internal topics, unless a value of --topic that starts with an underscore matches them.
func (o *options) selectInCluster() (selected []kafka.TopicPartition, err error) {
	var all []target.Target
	var topics []string
	matched := map[string]bool{}
	for _, tp := range o.live.Partitions() {
		visible := !o.live.IsInternal(tp.Topic) && tp.Topic != tier.MetadataTopic // which Kafka does not mark
		for _, pattern := range o.topics {
			if kafka.MatchesTopic(tp.Topic, pattern) {
				matched[pattern] = true
				visible = visible || strings.HasPrefix(pattern, "_")
			}
		}
		if visible {
			all = append(all, target.Target{Topic: tp.Topic, Partition: tp.Partition})
			topics = append(topics, tp.Topic)
		}
	}
	topics = slices.Compact(topics)
	for _, pattern := range o.topics {
		if matched[pattern] {
			continue
		}
		hint := ""
		if meant := config.Closest(pattern, topics); meant != "" {
			hint = "; did you mean " + meant + "?"
		}
		o.omitUnreadable(target.OmitPartitions(target.NotFound, pattern, nil,
			"no such topic exists, or you are not authorized to access it%s", hint))
	}
	if len(all) == 0 {
		return nil, errors.New("the cluster has no topics that you are authorized to access")
	}
	found, err := o.filter(all, []string{"the cluster"})
	for _, t := range found {
		selected = append(selected, t.TopicPartition())
	}
	return selected, err
}

// openInCluster reports the partitions of a topic together if they fail for the same reason.
func (o *options) openInCluster(selected []kafka.TopicPartition) (targets []target.Target) {
	type failure struct{ topic, reason string }
	var failures []failure
	partitions := map[failure][]int32{}
	for i, p := range o.live.Open(selected) {
		if p.Err() == nil {
			targets = append(targets, target.InCluster(selected[i], p))
			continue
		}
		f := failure{selected[i].Topic, p.Err().Error()}
		if partitions[f] = append(partitions[f], selected[i].Partition); len(partitions[f]) == 1 {
			failures = append(failures, f)
		}
	}
	for _, f := range failures {
		noun := "partition"
		if len(partitions[f]) > 1 {
			noun = "partitions"
		}
		o.omitUnreadable(target.OmitPartitions(target.Unreadable, f.topic, partitions[f], "cannot read %s %s: %s", noun,
			target.FormatNumbers(partitions[f]), f.reason))
	}
	return targets
}

// omitUnreadable reports an omission that makes the command fail in the end, even with --fail-if-partial=false.
func (o *options) omitUnreadable(x target.Omission) {
	o.live.incomplete = true
	o.omit(x)
	o.printOmitted()
}

// clusterIncomplete reports whether a part of the cluster could not be read so far.
func (o *options) clusterIncomplete() bool {
	if o.readsCluster() {
		o.printOmitted()
	}
	return o.live.incomplete
}

// clusterSchemas opens the topic of the schema registry, which has one partition.
func (o *options) clusterSchemas(topic string) (target.Target, error) {
	tp := kafka.TopicPartition{Topic: topic}
	if !slices.Contains(o.live.Partitions(), tp) {
		return target.Target{}, fmt.Errorf("the topic %s does not exist, or you are not authorized to access it; "+
			"--schemas takes a registry's URL, another topic, or the path of a copy, such as ./%s-0", topic, schemas.Topic)
	}
	p := o.live.Reopen(tp)
	if err := p.Err(); err != nil {
		return target.Target{}, fmt.Errorf("%s: %w", topic, err)
	}
	return target.InCluster(tp, p), nil
}
