package topicrestore

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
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
	share   bool
	index   int // among the sorted groups of the topic in the restore point
	offsets []GroupOffset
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
	send := func() error {
		if !g.share {
			return r.admin.CommitAllOffsets(r.ctx, g.name, offsets)
		}
		altered, err := r.admin.AlterShareGroupOffsets(r.ctx, g.name, offsets)
		return cmp.Or(err, altered.Error())
	}
	err := r.do(a, func() error { return r.retry(send) })
	if g.share && (cli.IsUnsupported(err) || errors.Is(err, kerr.UnsupportedVersion)) {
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
