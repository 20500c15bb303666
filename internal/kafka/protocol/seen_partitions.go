package protocol

import "tidemark/internal/kafka"

// SeenPartitions finds the repeated partitions of a request. It is a sparse bitmap, because a map entry with the topic
// for each partition would cost more than the rest of a large request.
type SeenPartitions struct {
	topics map[seenTopic]int32
	topic  int32               // the number of the current topic
	words  map[[2]int32]uint64 // by topic number and partition/64
	// Requests usually list partitions in order, so the last word is kept outside the map.
	key  [2]int32
	word uint64
}

type seenTopic struct {
	name string
	id   kafka.UUID
}

// NewSeenPartitions returns an empty set with room for a number of topics.
func NewSeenPartitions(topics int) SeenPartitions {
	return SeenPartitions{topics: make(map[seenTopic]int32, topics), words: make(map[[2]int32]uint64, topics)}
}

// SetTopic selects the topic for the following calls of SeenBefore. It returns the topic's number, which counts from 0
// in order of first appearance.
func (s *SeenPartitions) SetTopic(name string, id kafka.UUID) int {
	number, known := s.topics[seenTopic{name, id}]
	if !known {
		number = int32(len(s.topics))
		s.topics[seenTopic{name, id}] = number
	}
	s.topic = number
	return int(number)
}

// SeenBefore records a partition and reports whether it was seen before.
func (s *SeenPartitions) SeenBefore(partition int32) bool {
	key := [2]int32{s.topic, partition >> 6}
	bit := uint64(1) << (partition & 63)
	if key != s.key {
		s.words[s.key] = s.word
		s.key, s.word = key, s.words[key]
	}
	seen := s.word&bit != 0
	s.word |= bit
	return seen
}
