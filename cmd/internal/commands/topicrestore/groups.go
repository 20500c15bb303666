package topicrestore

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/record"
)

// A restore refuses to start while a group is active, because a running consumer would skip records or process them
// again. It cannot detect consumers that assign their own partitions.

// GroupOffset is the position of a group in a partition.
type GroupOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Saved     int64  `json:"savedOffset"` // in the restore point, or -1
	Offset    int64  `json:"offset"`      // in the cluster

	metadata string
	consumed int64 // committed records before Saved
}

type group struct {
	name    string
	share   bool
	index   int // among the sorted groups of the topic in the restore point
	offsets []GroupOffset
	// before has its offsets in the target before the copy, unless they are outside the log.
	before positions
}

func (o GroupOffset) partition() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: o.Topic, Partition: o.Partition}
}

const activeGroup = "group %q is active: stop its consumers, and run the same command again"

// checkInactive fails if a group has members, except that a dry run only reports it. A running consumer would keep its
// old position.
func (r *run) checkInactive(groups []*group) error {
	if len(groups) == 0 {
		return nil
	}
	listed, err := r.listGroups()
	if err != nil {
		return err
	}
	var refusals []error
	for _, g := range groups {
		switch active, err := r.isActive(g, listed); {
		case err != nil:
			return err
		case !active:
		case r.Apply:
			refusals = append(refusals, fmt.Errorf(activeGroup, g.name))
		default:
			r.warn(incomplete("active-group", activeGroup, g.name))
		}
	}
	return errors.Join(refusals...)
}

// listGroups covers every protocol, unlike the requests that describe groups.
func (r *run) listGroups() (listed kadm.ListedGroups, err error) {
	err = r.retry(func() (err error) {
		listed, err = r.admin.ListGroups(r.ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the groups: %w", err)
	}
	return listed, nil
}

func (r *run) isActive(g *group, listed kadm.ListedGroups) (bool, error) {
	state := listed[g.name].State
	if state == "" { // the group is absent, the user may not describe it, or the broker is older than Kafka 2.6
		err := r.retry(func() error {
			described, err := r.admin.DescribeGroups(r.ctx, g.name)
			state = described[g.name].State
			return cmp.Or(err, described.Error())
		})
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return false, fmt.Errorf("describe group %q: %w", g.name, err)
		}
	}
	return state != "" && state != "Empty" && state != "Dead", nil
}

// positions has the offsets that a group has in the cluster.
type positions map[kafka.TopicPartition]int64

// currentOffsets returns none for a group that does not exist.
func (r *run) currentOffsets(g *group) (positions, error) {
	found := positions{}
	add := func(topic string, partition int32, offset int64) {
		if offset >= 0 {
			found[kafka.TopicPartition{Topic: topic, Partition: partition}] = offset
		}
	}
	err := r.retry(func() error {
		if g.share {
			return r.eachShareOffset(g.name, add)
		}
		offsets, err := r.admin.FetchOffsets(r.ctx, g.name)
		offsets.Each(func(o kadm.OffsetResponse) { add(o.Topic, o.Partition, o.At) })
		return err
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) && !lacksShareGroups(g, err) {
		return nil, fmt.Errorf("read the offsets of group %q: %w", g.name, err)
	}
	return found, nil
}

func (r *run) eachShareOffset(name string, visit func(topic string, partition int32, offset int64)) error {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	request.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}
	response, err := request.RequestWith(r.ctx, r.cluster)
	if err != nil || len(response.Groups) == 0 {
		return err
	}
	for _, t := range response.Groups[0].Topics {
		for _, p := range t.Partitions {
			visit(t.Topic, p.Partition, p.StartOffset)
		}
	}
	return kerr.ErrorForCode(response.Groups[0].ErrorCode)
}

func lacksShareGroups(g *group, err error) bool {
	return g.share && (cli.IsUnsupported(err) || errors.Is(err, kerr.UnsupportedVersion))
}

// commit reports whether the group has its offsets now. The coordinator rejects them if a member has joined meanwhile.
func (r *run) commit(g *group) (bool, error) {
	var offsets kadm.Offsets
	for _, o := range g.offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: record.NoLeaderEpoch,
			Metadata: o.metadata})
	}
	a := Action{What: fmt.Sprintf("set the offsets of group %q", g.name), Group: g.name, Offsets: g.offsets}
	send := func() error {
		if !g.share {
			return r.admin.CommitAllOffsets(r.ctx, g.name, offsets)
		}
		altered, err := r.admin.AlterShareGroupOffsets(r.ctx, g.name, offsets)
		return cmp.Or(err, altered.Error())
	}
	err := r.do(a, func() error { return r.retry(send) })
	if lacksShareGroups(g, err) {
		r.warn(incomplete("share-group", "group %q is not restored, because the cluster has no share groups", g.name))
		return false, nil
	}
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.NonEmptyGroup) {
		r.warn(incomplete("active-group", "offsets are not restored, because "+activeGroup, g.name))
		return false, nil
	}
	return err == nil, err
}
