package topicrestore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/copytopic"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/rescue"
	"tidemark/record"
)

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
	index   int // among the sorted groups of the topic in the restore point
	offsets []GroupOffset
}

// readGroups returns the groups that have offsets for Topic, or those in Groups if there is no Topic.
func (r *run) readGroups() (groups []*group, _ error) {
	if slices.Contains(r.point.Unavailable(), kafka.OffsetsTopic) {
		return nil, fmt.Errorf("restore point %d omits the committed offsets, because they were unavailable: pass an "+
			"earlier --point, or --without-groups to restore only the records", r.point.Number)
	}
	logs, err := r.logsOf(kafka.OffsetsTopic)
	if err != nil {
		return nil, err
	}
	wanted := func(key stored.Key) bool {
		return key.Topic == r.Topic && !copytopic.IsCheckpointGroup(key.Group) ||
			r.Topic == "" && slices.Contains(r.Groups, key.Group)
	}
	offsets := map[string][]GroupOffset{}
	for _, l := range logs {
		commits, err := rescue.CommittedOffsets(r.ctx, l, wanted)
		if err != nil {
			return nil, r.unreadable(l, err)
		}
		for key, c := range commits {
			o := GroupOffset{Topic: key.Topic, Partition: key.Partition, Saved: c.Offset, metadata: c.Metadata}
			t := findTopic(r.point, key.Topic)
			if t != nil && c.TopicID != kafka.ZeroUUID && c.TopicID != t.ID { // of a deleted topic with the same name
				o.Saved, o.metadata = -1, ""
			}
			offsets[key.Group] = append(offsets[key.Group], o)
		}
	}
	for _, name := range r.Groups {
		if offsets[name] == nil {
			return nil, fmt.Errorf("restore point %d has no offsets of group %q for %s: check the name, or choose another "+
				"point with --point or --time", r.point.Number, name, cmp.Or(r.Topic, "any topic"))
		}
	}
	for i, name := range slices.Sorted(maps.Keys(offsets)) {
		slices.SortFunc(offsets[name], func(a, b GroupOffset) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		groups = append(groups, &group{name, i, offsets[name]})
	}
	return groups, nil
}

const activeGroup = "group %q is active: stop its consumers, and run the same command again"

// checkInactive fails if a group has members, except that a dry run only reports it. A running consumer would keep its
// old position, and skip restored records.
func (r *run) checkInactive(groups []*group) error {
	if len(groups) == 0 {
		return nil
	}
	var listed kadm.ListedGroups // unlike the requests that describe groups, the list covers every protocol
	err := r.retry(func() (err error) {
		listed, err = r.admin.ListGroups(r.ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("list the groups: %w", err)
	}
	for _, g := range groups {
		state := listed[g.name].State
		if state == "" { // the group is absent, the user may not describe it, or the broker is older than Kafka 2.6
			err := r.retry(func() error {
				described, err := r.admin.DescribeGroups(r.ctx, g.name)
				state = described[g.name].State
				return cmp.Or(err, described.Error())
			})
			if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("describe group %q: %w", g.name, err)
			}
		}
		switch {
		case state == "" || state == "Empty" || state == "Dead":
		case r.Apply:
			err = errors.Join(err, fmt.Errorf(activeGroup, g.name))
		default:
			r.warn(incomplete("active-group", activeGroup, g.name))
		}
	}
	return err
}

// commit reports whether the group has its offsets now. The coordinator rejects them if a member has joined meanwhile.
func (r *run) commit(g *group) (bool, error) {
	var offsets kadm.Offsets
	for _, o := range g.offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: record.NoLeaderEpoch,
			Metadata: o.metadata})
	}
	a := Action{What: fmt.Sprintf("set the offsets of group %q", g.name), Group: g.name, Offsets: g.offsets}
	err := r.do(a, func() error {
		return r.retry(func() error { return r.admin.CommitAllOffsets(r.ctx, g.name, offsets) })
	})
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) ||
		errors.Is(err, kerr.RebalanceInProgress) {
		r.warn(incomplete("active-group", "offsets are not restored, because "+activeGroup, g.name))
		return false, nil
	}
	return err == nil, err
}
