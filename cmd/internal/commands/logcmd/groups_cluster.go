package logcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

// clusterGroups reads the groups of a running cluster.
type clusterGroups struct {
	*options
	client *kadm.Client
}

// positionsInCluster returns the committed offsets in the opened partitions, with their lag.
func (o *options) positionsInCluster(in input, ids []string) (all []*inspect.GroupPosition, err error) {
	c := clusterGroups{o, kadm.NewClient(o.live.Admin().Client())}
	listed, err := c.list(ids)
	if err != nil {
		return nil, err
	}
	var fetched kadm.FetchOffsetsResponses
	err = c.retry(func(ctx context.Context) error {
		fetched = c.client.FetchManyOffsets(ctx, listed.Groups()...)
		for _, response := range fetched {
			if cli.IsTemporary(o.live.Admin().Classify(response.Err)) {
				return response.Err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the offsets of the groups: %w", err)
	}
	byPartition := map[kafka.TopicPartition][]*inspect.GroupPosition{}
	for _, t := range in.targets {
		byPartition[t.TopicPartition()] = nil
	}
	for _, g := range listed.Sorted() {
		for _, p := range c.positionsOf(g, fetched[g.Group]) {
			tp := kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}
			if others, opened := byPartition[tp]; opened {
				byPartition[tp] = append(others, p)
				all = append(all, p)
			}
		}
	}
	c.countMembers(listed, all)
	return all, errors.Join(inspect.LookUpEach(in.targets, func(t target.Target) error {
		return inspect.MeasureLagInCluster(t, byPartition[t.TopicPartition()])
	})...)
}

func (c clusterGroups) retry(call func(context.Context) error) error {
	return cli.Retry(c.ctx, c.live.Timeout, func() error { return c.live.Admin().Classify(call(c.ctx)) })
}

// list returns the groups that commit offsets. A group that the user names is included even if it is not listed, so
// that a missing permission is reported.
func (c clusterGroups) list(ids []string) (listed kadm.ListedGroups, err error) {
	err = c.retry(func(ctx context.Context) (err error) {
		listed, err = c.client.ListGroups(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the groups: %w", err)
	}
	var shareGroups []string
	for _, g := range listed.Sorted() {
		wanted := len(ids) == 0 || slices.Contains(ids, g.Group)
		if wanted && g.ProtocolType == group.ShareType {
			shareGroups = append(shareGroups, tableWord(g.Group))
		}
		if !wanted {
			delete(listed, g.Group)
		}
	}
	for _, id := range ids {
		listed[id] = cmp.Or(listed[id], kadm.ListedGroup{Group: id})
	}
	for id, g := range listed {
		if g.ProtocolType == group.ShareType {
			delete(listed, id)
		}
	}
	if len(shareGroups) > 0 {
		fmt.Fprintf(c.Env.Stderr, "note: share groups commit no offsets; for %s, run tidemark kafka-share-groups "+
			"--describe\n", human.List(shareGroups))
	}
	return listed, nil
}

func (c clusterGroups) positionsOf(g kadm.ListedGroup, response kadm.FetchOffsetsResponse,
) (all []*inspect.GroupPosition) {
	if err := cmp.Or(response.Err, response.Fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		c.omitUnreadable(target.OmitPartitions(target.Unreadable, kafka.OffsetsTopic, nil,
			"cannot read the offsets of the group %s: %v", tableWord(g.Group), err))
	}
	for _, offset := range response.Fetched.Sorted() {
		if offset.Err == nil && offset.At >= 0 {
			p := inspect.NewGroupPosition(g.Group, offset.Topic, offset.Partition, offset.At)
			p.State = g.State
			all = append(all, p)
		}
	}
	return all
}

// countMembers sets the number of members, or -1 for a group that cannot be described.
func (c clusterGroups) countMembers(listed kadm.ListedGroups, all []*inspect.GroupPosition) {
	members := map[string]int{}
	var active []string
	for _, p := range all {
		if _, seen := members[p.Group]; !seen && !strings.EqualFold(listed[p.Group].State, "Empty") {
			members[p.Group] = -1
			active = append(active, p.Group)
		}
	}
	if len(active) > 0 { // each request describes only the groups of its own protocol, and the count is optional
		classic, _ := c.client.DescribeGroups(c.ctx, active...)
		for id, g := range classic {
			if g.Err == nil && g.State != "Dead" {
				members[id] = len(g.Members)
			}
		}
		consumer, _ := c.client.DescribeConsumerGroups(c.ctx, active...)
		for id, g := range consumer {
			if g.Err == nil {
				members[id] = len(g.Members)
			}
		}
	}
	for _, p := range all {
		p.Members = members[p.Group]
	}
}
