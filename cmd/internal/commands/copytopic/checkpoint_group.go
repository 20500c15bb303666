package copytopic

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

const (
	groupPrefix = "tidemark-copy-topic-"
	// offsetsTopicWait is how long to wait for the cluster to create its offsets topic.
	offsetsTopicWait = 5 * time.Second
	// checkpointsPerCommit fit into one batch of the offsets topic.
	checkpointsPerCommit = 500
)

var errNoOffsetsTopic = errors.New("the target cluster has not created " + kafka.OffsetsTopic +
	"; it may have fewer brokers than offsets.topic.replication.factor")

// groupStore keeps checkpoints as the offset metadata of a group in the target cluster. They outlive the machine or
// container of the command, and are deleted with the target topic.
type groupStore struct {
	target *topic
	group  string
	// omitsOffsets commits -1 with each checkpoint. Monitors would report a growing lag for a group that remains.
	omitsOffsets bool
}

// lacksOffsetsTopic reports whether the offsets topic is missing, as opposed to its coordinator being down.
func (s *groupStore) lacksOffsetsTopic(ctx context.Context) bool {
	brief, cancel := context.WithTimeout(ctx, offsetsTopicWait)
	defer cancel()
	err := s.target.retry(brief, func() error { return s.target.calls().FindGroupCoordinators(brief, s.group).Error() })
	if err == nil || denied(err) {
		return false
	}
	metadata, err := s.target.calls().Metadata(ctx, kafka.OffsetsTopic)
	return err == nil && errors.Is(metadata.Topics[kafka.OffsetsTopic].Err, kerr.UnknownTopicOrPartition)
}

// heartbeat comes from an unknown member, so it changes nothing. It needs the same permission as a commit.
func (s *groupStore) heartbeat(ctx context.Context) error {
	request := kmsg.HeartbeatRequest{Group: s.group, MemberID: "unknown"}
	response, err := request.RequestWith(ctx, s.target.admin)
	if err == nil && response.ErrorCode == kerr.GroupAuthorizationFailed.Code {
		return kerr.GroupAuthorizationFailed
	}
	return err
}

func (s *groupStore) load(ctx context.Context) (map[int32]checkpoint, error) {
	if s.lacksOffsetsTopic(ctx) {
		return nil, errNoOffsetsTopic
	}
	var offsets kadm.OffsetResponses
	err := s.target.retry(ctx, func() (err error) {
		offsets, err = s.target.calls().FetchOffsets(ctx, s.group)
		if err != nil {
			_ = s.heartbeat(ctx) // the client forgets an unreachable coordinator after this request, but not after a fetch
		}
		return cmp.Or(err, offsets.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("read the offsets of group %s: %w", s.group, err)
	}
	saved := map[int32]checkpoint{}
	for partition, o := range offsets[s.target.name] {
		if o.Metadata == "" {
			continue
		}
		var c checkpoint
		if err := json.Unmarshal([]byte(o.Metadata), &c); err != nil {
			return nil, fmt.Errorf("group %s has an offset that copy-topic did not commit", s.group)
		}
		saved[partition] = c
	}
	return saved, nil
}

func (s *groupStore) save(ctx context.Context, changed map[int32]checkpoint) error {
	var list []kmsg.OffsetCommitRequestTopicPartition
	for partition, c := range changed {
		offset := c.TargetOffset
		if s.omitsOffsets {
			offset = -1
		}
		metadata, err := json.Marshal(c)
		if err != nil {
			return err
		}
		list = append(list, committedOffset(partition, offset, string(metadata)))
	}
	for part := range slices.Chunk(list, checkpointsPerCommit) {
		if err := s.commit(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// clear deletes the group. If the user lacks that permission, it overwrites the checkpoints, and the group expires.
func (s *groupStore) clear(ctx context.Context) error {
	err := s.target.retry(ctx, func() error {
		deleted, err := s.target.calls().DeleteGroup(ctx, s.group)
		return cmp.Or(err, deleted.Err)
	})
	if err == nil {
		return nil
	}
	var blank []kmsg.OffsetCommitRequestTopicPartition
	for partition := range int32(len(s.target.partitions)) {
		blank = append(blank, committedOffset(partition, -1, ""))
	}
	return s.commit(ctx, blank)
}

func committedOffset(partition int32, offset int64, metadata string) kmsg.OffsetCommitRequestTopicPartition {
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset, p.Metadata = partition, offset, &metadata
	return p
}

// commit does not use kadm, which would download the metadata of all partitions each time, to learn the topic id.
func (s *groupStore) commit(ctx context.Context, partitions []kmsg.OffsetCommitRequestTopicPartition) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = s.group
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: s.target.name, TopicID: s.target.id, Partitions: partitions}}
	err := s.target.retry(ctx, func() error {
		response, err := request.RequestWith(ctx, s.target.admin.Client())
		if err != nil {
			return err
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("commit an offset of group %s: %w", s.group, err)
	}
	return nil
}

func denied(err error) bool {
	return errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
}
