package quorum

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

// A controller counts a fetch with a voter's node id as that voter's acknowledgement. A broker with such an id would
// let a minority of the controllers commit records. The observer therefore fetches without its id, until the active
// controller has listed the voters. It asks again in each epoch, and after each record that may change the voters.

// ErrVoter means that a broker has the node id of a controller.
var ErrVoter = errors.New("this node's id belongs to a voter of the metadata quorum")

func (ob *Observer) refuseVoter(voters []int32, source string) error {
	if !slices.Contains(voters, ob.o.NodeID) {
		return nil
	}
	return fmt.Errorf("%w: node.id is %d, and %s lists the voters %v\ngive the broker its own node.id and an empty log "+
		"directory; `kafka-metadata-quorum --bootstrap-server HOST:PORT describe --status` shows the ids in use",
		ErrVoter, ob.o.NodeID, source, slices.Sorted(slices.Values(voters)))
}

// replicaID returns the id under which it is safe to fetch.
func (f *fetcher) replicaID() int32 {
	if f.checkedEpoch != f.epoch || f.nameless || f.previewing {
		return -1
	}
	return f.o.NodeID
}

// checkVoters asks the active controller for the voters, unless its last answer still holds.
func (f *fetcher) checkVoters() error {
	if f.checkedEpoch == f.epoch {
		return nil
	}
	voters, err := f.askVoters()
	switch f.nameless = errors.Is(err, kerr.ClusterAuthorizationFailed); {
	case f.nameless:
		f.o.Logger.Warn("kafka-metadata-quorum will not list this broker, because its user may not ask for the voters: " +
			"allow it to Describe the cluster")
	case err != nil:
		return retriable{fmt.Errorf("ask %s for the voters: %w", f.address, err)}
	}
	f.checkedEpoch = f.epoch
	return f.refuseVoter(voters, "the controller at "+f.address)
}

func (f *fetcher) askVoters() (voters []int32, err error) {
	resp, err := f.conn.Request(f.life, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: kafka.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}})
	if err != nil {
		return nil, err
	}
	answer := resp.(*kmsg.DescribeQuorumResponse)
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return nil, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return nil, errOtherAnswer
	}
	p := answer.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && p.LeaderEpoch != f.epoch {
		return nil, kerr.FencedLeaderEpoch
	}
	for _, v := range p.CurrentVoters {
		voters = append(voters, v.ReplicaID)
	}
	return voters, kerr.ErrorForCode(p.ErrorCode)
}

// ids returns the node ids of the voters.
func (v *voters) ids() (ids []int32) {
	if v.list == nil {
		return v.last
	}
	for _, voter := range v.list.Voters {
		ids = append(ids, voter.ID)
	}
	return ids
}

// KRaftVersion returns the level of kraft.version, which control records hold in place of the image.
func (ob *Observer) KRaftVersion() int16 { return ob.kraftLevel.get() }
