package quorum

import (
	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// lead starts a new leader epoch, writes the bootstrap records if the cluster is new, and registers this node as a
// controller.
func (q *Quorum) lead(state electionState) error {
	bootstrap, err := q.bootstrap()
	if err != nil {
		return err
	}
	latest, _ := q.log.LatestEpoch()
	q.epoch = max(state.LeaderEpoch, latest, q.Image().Epoch(), 0) + 1
	state = electionState{LeaderID: q.o.NodeID, LeaderEpoch: q.epoch, Voters: []int32{q.o.NodeID}}
	if q.voters.kraftVersion > 0 {
		state.DataVersion = 1
	}
	q.unwritten.state = state
	if err := state.write(q.o.FS, q.dir); err != nil {
		return err
	}
	if err := q.log.AssignEpoch(q.epoch); err != nil {
		return err
	}
	if err := q.appendLeaderChange(); err != nil {
		return err
	}
	if q.o.Shared && q.voters.kraftVersion > 0 { // Java brokers take the controller's address from the log
		if err := q.recordVoter(); err != nil {
			return err
		}
	}
	transaction := q.loader.TransactionStart() >= 0
	if err := q.decideAndAppend(controller.Activate{Bootstrap: bootstrap, TransactionOpen: transaction}); err != nil {
		return err
	}
	if !metadata.SupportsControllerRegistration(q.Image().MetadataVersion()) {
		return nil
	}
	return q.registerController()
}

// appendLeaderChange writes the first batch of an epoch. If the log is empty, the batch also repeats the voters from
// the snapshot.
func (q *Quorum) appendLeaderChange() error {
	self := []record.Voter{{ID: q.o.NodeID}}
	messages := []record.ControlMessage{record.LeaderChange{LeaderID: q.o.NodeID, Voters: self, GrantingVoters: self}}
	if q.log.EndOffset() == 0 {
		messages = append(messages, q.voters.messages()...)
	}
	batch, err := record.ControlBatch(q.batchOptions(), q.o.Clock().UnixMilli(), messages...)
	if err != nil {
		return err
	}
	return q.appendBatch(batch)
}

func (q *Quorum) registerController() error {
	id, err := controller.NewUUID(q.o.Random)
	if err != nil {
		return err
	}
	return q.decideAndAppend(controller.RegisterController{
		ControllerID: q.o.NodeID, IncarnationID: id, Endpoints: q.o.Endpoints,
		Features: controller.FollowedFeatures(q.Image()),
	})
}

// decideAndAppend runs a command during Open, when there are no subscribers yet.
func (q *Quorum) decideAndAppend(cmd controller.Command) error {
	d, err := q.decide(cmd)
	if err != nil {
		return err
	}
	if err := q.append(d); err != nil {
		return err
	}
	q.image.Store(q.loader.Publish().Image())
	return nil
}
