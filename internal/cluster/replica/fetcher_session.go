package replica

import (
	"math"

	"tidemark/internal/kafka"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchSession mirrors the leader's memory of a fetcher (KIP-227). Within a session, a request lists only the
// partitions that have moved, and a response only those with news. The zero value asks for a session.
type fetchSession struct {
	id    int32
	epoch int32 // of the next request; 0: it lists everything, and replaces the session with that id
	known map[kafka.TopicIDPartition]fetchPoint
}

var sessionErrors = []error{kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch, kerr.FetchSessionTopicIDError}

func (s *fetchSession) incremental() bool { return s.epoch > 0 }

// startOver makes the next request a full one.
func (s *fetchSession) startOver() { s.epoch = 0 }

// answered takes the session id of a response. It is 0 if the leader has no room for a session.
func (s *fetchSession) answered(id int32) {
	if s.id, s.epoch = id, s.epoch%math.MaxInt32+1; id == 0 {
		s.startOver()
	}
}

// update returns the partitions that a request must list, and those that the leader must forget, so that it reads
// exactly the wanted ones. It assumes that the request arrives; after a failure, the caller starts over.
func (s *fetchSession) update(wanted []*followed) (moved []*followed, forgotten []kmsg.FetchRequestForgottenTopic) {
	if !s.incremental() {
		s.known = make(map[kafka.TopicIDPartition]fetchPoint, len(wanted))
	}
	for _, one := range wanted {
		if at, listed := s.known[one.key()]; !listed || at != one.at {
			s.known[one.key()] = one.at
			moved = append(moved, one)
		}
	}
	if len(s.known) == len(wanted) {
		return moved, nil
	}
	gone := s.known
	s.known = make(map[kafka.TopicIDPartition]fetchPoint, len(wanted))
	for _, one := range wanted {
		s.known[one.key()] = one.at
		delete(gone, one.key())
	}
	for key := range gone {
		forgotten = append(forgotten,
			kmsg.FetchRequestForgottenTopic{TopicID: key.TopicID, Partitions: []int32{key.Partition}})
	}
	return moved, forgotten
}

func (one *followed) key() kafka.TopicIDPartition {
	return kafka.TopicIDPartition{TopicID: one.partition.TopicID, Partition: one.partition.ID}
}
