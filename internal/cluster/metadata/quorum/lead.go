package quorum

import (
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/record"
)

// lead starts a new leader epoch, writes the bootstrap records if the cluster is new, and registers this node as a
// controller.
func (s *Standalone) lead(last metalog.QuorumState) error {
	bootstrap, err := s.log.Bootstrap()
	if err != nil {
		return err
	}
	incarnation, err := controller.NewUUID(s.o.Random)
	if err != nil {
		return err
	}
	epoch := max(last.Epoch, s.log.LastEpoch(), s.Image().Epoch(), 0) + 1
	s.writer.Leader = s.o.leader(epoch, func() kafka.UUID { return s.o.DirectoryID }, incarnation)
	state := metalog.QuorumState{Epoch: epoch, Leader: s.o.NodeID, Voted: metalog.None, Voters: []int32{s.o.NodeID},
		Version: s.writer.Replay.Voters().KRaftVersion}
	if err := s.log.Lead(state); err != nil {
		return err
	}
	if err := s.appendLeaderChange(); err != nil {
		return err
	}
	return s.writer.Activate(bootstrap)
}

// appendLeaderChange writes the first batch of an epoch. If the log is empty, the batch also repeats the voters from
// the snapshot.
func (s *Standalone) appendLeaderChange() error {
	self := []record.Voter{{ID: s.o.NodeID}}
	messages := []record.ControlMessage{record.LeaderChange{LeaderID: s.o.NodeID, Voters: self, GrantingVoters: self}}
	if s.log.EndOffset() == 0 {
		messages = append(messages, s.writer.Replay.Voters().Messages()...)
	}
	return s.writer.WriteControl(messages...)
}
