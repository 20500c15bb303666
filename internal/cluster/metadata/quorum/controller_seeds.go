package quorum

import (
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/metalog"
)

// hintInterval is how often a controller without a leader asks the others for one.
const hintInterval = 500 * time.Millisecond

// seeds returns the addresses at which a leader may be found. Unlike controller.quorum.voters, the bootstrap servers
// need not list all voters, and have to be reachable only at the first startup, because the metadata names the others.
func (c *Controller) seeds() []string {
	if len(c.remote.Voters) > 0 {
		return c.remote.configured()
	}
	return slices.Concat(c.remote.configured(), c.logged.Get(), c.leaderHints.Get())
}

// collectLeaderHints finds the leader for a controller that knows only followers. It has its own goroutine, because the
// one that votes must not wait for the network.
func (c *Controller) collectLeaderHints() error {
	leaderless := func(r leadership) bool { return r.leader == metalog.None && len(c.remote.Voters) == 0 }
	for await.Sleep(c.life, hintInterval) {
		if _, err := c.leadership.Await(c.life, leaderless); err != nil {
			return err
		}
		var hints []string
		for _, contact := range c.transport.Contacts() {
			if contact.Responded && contact.Epoch > 0 {
				hints = append(hints, c.transport.LeaderHint(c.life, contact.Address))
			}
		}
		c.leaderHints.Set(hints)
	}
	return c.life.Err()
}
