package quorum

import (
	"context"
	"errors"

	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/voter"
	"tidemark/record"
)

var errNotLeader = errors.New("this controller is no longer the leader")

// consensus adapts a Controller to active.Consensus.
type consensus struct{ *Controller }

// Propose implements active.Consensus.
func (c consensus) Propose(ctx context.Context, epoch int32, batch record.Batch) error {
	var dropped error
	d, err := c.runOnDriver(ctx, func(d *raftDriver) { dropped = d.voter.Propose(epoch, batch) })
	if err != nil {
		return err
	}
	if dropped != nil {
		return dropped
	}
	end := batch.NextOffset()
	_, err = c.leadership.Await(ctx, func(r leadership) bool { return r.committed >= end || !c.leads(r, epoch) })
	// A leader that removes itself steps down with the commit, and a later leader may have committed the batch too.
	if c.log.Committed() >= end {
		if stored, found := c.log.EpochAt(end - 1); found && stored == epoch {
			return nil
		}
	}
	return errors.Join(errNotLeader, err, context.Cause(d.life))
}

func (c *Controller) leads(r leadership, epoch int32) bool {
	return r.epoch == epoch && r.leader == c.o.NodeID
}

// Confirm implements active.Consensus.
func (c consensus) Confirm(ctx context.Context, epoch int32) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stillLeads := make(chan bool, 1)
	d, err := c.runOnDriver(ctx, func(d *raftDriver) {
		d.confirm(confirmation{life: ctx, done: func(_ int64, status voter.Status) {
			stillLeads <- status.Established && status.Epoch == epoch
		}})
	})
	if err != nil {
		return err
	}
	select {
	case leads := <-stillLeads:
		if !leads {
			return errNotLeader
		}
		return nil
	case <-d.life.Done():
		return context.Cause(d.life)
	case <-ctx.Done(): // losing leadership closes the active controller, which cancels ctx
		return ctx.Err()
	}
}

// Peers implements active.Consensus.
func (c consensus) Peers() []active.Peer { return c.peers(c.currentParticipation()) }

// Probe implements active.Consensus.
func (c consensus) Probe(ctx context.Context, address string) (active.Peer, error) {
	contact, err := c.transport.Probe(ctx, address)
	contact.Heard = c.o.Clock()
	if err == nil && !contact.Java {
		c.SawEpoch(contact.Epoch) // a former voter with a later epoch could never follow this leader otherwise
	}
	return contact.Peer, err
}

// confirmation is a request for the leader's high watermark, confirmed by a majority (Raft's ReadIndex).
type confirmation struct {
	life context.Context // the request is repeated until this ends
	done func(highWatermark int64, status voter.Status)
}

func (d *raftDriver) confirm(c confirmation) {
	token := d.ctl.tokens.Add(1)
	d.awaited[token] = c
	d.voter.Confirm(token)
}

// repeatConfirmations resends a follower's requests, because a request or its response may be lost. A leader's own
// requests are repeated by its heartbeats.
func (d *raftDriver) repeatConfirmations() {
	leads := d.voter.Status().Leader == d.ctl.o.NodeID
	for token, c := range d.awaited {
		if c.life.Err() != nil {
			delete(d.awaited, token)
		} else if !leads {
			d.voter.Confirm(token)
		}
	}
}

func (d *raftDriver) confirmed(response voter.Confirmation, status voter.Status) {
	if c, found := d.awaited[response.Token]; found {
		delete(d.awaited, response.Token)
		c.done(response.Offset, status)
	}
}
