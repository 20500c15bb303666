package connectcheck

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
)

// Versions of OffsetFetch.
const (
	stableOffsetFetch  = 7 // the first with RequireStable
	batchedOffsetFetch = 8 // the first with several groups; later ones identify topics by id
)

// findPending fetches offsets as a starting consumer does, which fails for those in an open transaction. It names the
// partitions, because a request for all of them omits those without an earlier commit.
func (r *groupReader) findPending(ctx context.Context, ids []string) error {
	switch version := r.conn.version(kmsg.OffsetFetch); {
	case version < stableOffsetFetch:
		return nil
	case version < batchedOffsetFetch && len(ids) > 1:
		return cmp.Or(r.findPending(ctx, ids[:1]), r.findPending(ctx, ids[1:]))
	}
	request := &kmsg.OffsetFetchRequest{Group: ids[0], RequireStable: true}
	for _, id := range ids {
		asked := kmsg.OffsetFetchRequestGroup{Group: id}
		for topic, partitions := range r.visiblePartitions(r.status(id, 0)) {
			asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: topic, Partitions: partitions})
			request.Topics = append(request.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: partitions})
		}
		if len(asked.Topics) > 0 {
			request.Groups = append(request.Groups, asked)
		}
	}
	if len(request.Groups) == 0 {
		return nil
	}
	response, err := sendUpTo[*kmsg.OffsetFetchResponse](ctx, r.conn, request, batchedOffsetFetch)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			addPending(r.status(ids[0], 0), t.Topic, p.Partition, p.ErrorCode)
		}
	}
	for _, g := range response.Groups {
		status := r.status(g.Group, g.ErrorCode)
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				addPending(status, t.Topic, p.Partition, p.ErrorCode)
			}
		}
	}
	return nil
}

// visiblePartitions returns a group's committed and assigned partitions in the topics that the user may describe.
func (r *groupReader) visiblePartitions(g *group.Status) map[string][]int32 {
	all := map[string][]int32{}
	for _, c := range g.Offsets {
		all[c.Topic] = append(all[c.Topic], c.Partition)
	}
	for _, m := range g.Members {
		for _, t := range m.Assigned {
			if _, visible := r.topics[t.Topic]; visible {
				all[t.Topic] = append(all[t.Topic], t.Partitions...)
			}
		}
	}
	for topic, partitions := range all {
		slices.Sort(partitions)
		all[topic] = slices.Compact(partitions)
	}
	return all
}

func addPending(g *group.Status, topic string, partition int32, code int16) {
	if code == kerr.UnstableOffsetCommit.Code {
		g.Pending = append(g.Pending,
			group.PendingOffset{TopicPartition: kafka.TopicPartition{Topic: topic, Partition: partition}, ProducerID: -1})
	}
}

// datePending keeps the offsets that were already pending in an earlier sample, and have not advanced since.
func datePending(g, before *group.Status, beforeMs int64) {
	g.Pending = slices.DeleteFunc(g.Pending, func(p group.PendingOffset) bool {
		now, _ := g.Offset(p.Topic, p.Partition)
		old, _ := before.Offset(p.Topic, p.Partition)
		return now.Offset != old.Offset || !slices.Contains(before.Pending, p)
	})
	for i := range g.Pending {
		g.Pending[i].CommitMs = beforeMs
	}
}
