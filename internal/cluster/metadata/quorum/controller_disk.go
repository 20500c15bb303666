package quorum

import (
	"context"
	"slices"
)

// These methods work while the Raft driver is blocked on a hung disk.

// Yield gives up the Raft leadership to one of the healthy nodes, if they are a majority of the voters. Without a
// majority, any leader would have to wait for a slow disk.
func (c *Controller) Yield(ctx context.Context, healthy []int32) {
	status := c.Status()
	var able []int32
	for _, p := range status.Peers {
		if p.Responded && p.HasVote && !p.Java && slices.Contains(healthy, p.ID) {
			able = append(able, p.ID)
		}
	}
	if status.Leader != c.o.NodeID || 2*len(able) <= len(status.Voters) {
		return
	}
	// The other voters campaign as soon as Exchange stops claiming the leadership, even if the transfer never begins.
	if c.yielded.Swap(status.Epoch) != status.Epoch {
		c.o.Logger.Warn("giving up the quorum leadership, because the disk of the metadata log is hung or very slow",
			"epoch", status.Epoch)
	}
	ctx, cancel := context.WithTimeout(ctx, tick)
	defer cancel()
	_, _ = c.runOnDriver(ctx, func(d *raftDriver) { d.voter.TransferLeadership(able[0]) })
}

// FollowNewerLeader sends the broker's requests to the leader of a later epoch, if there is one. The driver does that
// only after it has stored the epoch.
func (c *Controller) FollowNewerLeader() {
	leader, found := c.transport.Leader(c.leadership.Get().epoch + 1)
	if !found {
		return
	}
	c.switchTo(leader.ID, leader.Epoch, leader.Address, c.versions)
	if o := c.activeCtl.Load(); o != nil && o.Epoch() < leader.Epoch {
		o.Close() // fails the requests that wait for it
	}
}
