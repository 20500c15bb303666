package active

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/record"
)

// dynamic is the level of kraft.version at which the log holds the voters (KIP-853).
const dynamic = 1

// writeVoters commits a voter set. The first set in a log is written with kraft.version.
func (w *Writer) writeVoters(list []record.VoterInfo, first bool) error {
	if first {
		return w.WriteControl(metalog.Voters{KRaftVersion: dynamic, List: list}.Messages()...)
	}
	return w.WriteControl(record.Voters{Voters: list})
}

// recordSelf updates this voter's entry, from which Java brokers take the controller's address. Observers never fetch
// the bootstrap snapshot, so its voter set must be written to the log.
func (c *Controller) recordSelf() error {
	voters := c.state.Get().voters
	changes := c.opts.Log.VoterChanges()
	first := len(changes) == 1 && changes[0].End == 0
	if first {
		voters = changes[0].Voters
	}
	list, changed := c.updated(voters.List, []Peer{c.opts.self()})
	if !first && len(changed) == 0 {
		return nil
	}
	return c.writer.writeVoters(list, first)
}

// recordVoters updates the voter set with the current directory ids and addresses. Kafka identifies a voter by node id
// and directory id, so it would otherwise not recognize one whose disk was replaced.
func (c *Controller) recordVoters(ctx context.Context) error {
	update := func() ([]record.VoterInfo, []int32) {
		return c.updated(c.state.Get().voters.List, append(c.currentPeers(), c.opts.self()))
	}
	if _, changed := update(); len(changed) == 0 {
		return nil
	}
	return c.withWriteLock(ctx, func() error {
		list, changed := update()
		if len(changed) == 0 {
			return nil
		}
		err := c.writer.writeVoters(list, false)
		if err == nil {
			c.opts.Logger.Info("recorded the new directory id or address of voters", "voters", changed)
		}
		return err
	})
}

// updated applies the peers' reports to the voter set, and returns the ids that changed. A new directory id is recorded
// only once the voter may vote, because Kafka would let a recorded directory vote even if it were empty.
func (c *Controller) updated(voters []record.VoterInfo, peers []Peer) (list []record.VoterInfo, changed []int32) {
	list = slices.Clone(voters)
	for i, old := range voters {
		p, found := findPeer(peers, old.ID)
		if !found {
			continue
		}
		if p.HasVote && p.DirectoryID != kafka.ZeroUUID {
			list[i].DirectoryID = p.DirectoryID
		}
		endpoints := reachable(p.Endpoints, c.address(old.Endpoints))
		if c.address(endpoints) != "" && !sameEndpoints(endpoints, old.Endpoints) {
			list[i].Endpoints = endpoints
		}
		if list[i].Voter != old.Voter || !slices.Equal(list[i].Endpoints, old.Endpoints) {
			changed = append(changed, old.ID)
		}
	}
	return list, changed
}

// staticVoters returns the voters as kraft.version 1 would record them, and the ids of those that have not reported
// their directory id.
func (l *Leader) staticVoters(voters metalog.Voters, others []Peer) (list []record.VoterInfo, unknown []int32) {
	peers := append(slices.Clone(others), l.self())
	for _, id := range slices.Sorted(slices.Values(voters.IDs())) {
		p, _ := findPeer(peers, id)
		if id != l.NodeID && (!p.HasVote || p.DirectoryID == kafka.ZeroUUID) {
			unknown = append(unknown, id)
		}
		list = append(list, record.VoterInfo{Voter: record.Voter{ID: id, DirectoryID: p.DirectoryID},
			Endpoints: reachable(p.Endpoints, p.Address), MaxKRaftVersion: metalog.MaxKRaftVersion})
	}
	return list, unknown
}

func (l *Leader) self() Peer {
	self := Peer{ID: l.NodeID, DirectoryID: l.DirectoryID(), HasVote: true}
	for _, e := range l.Endpoints {
		self.Endpoints = append(self.Endpoints, record.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return self
}

// address returns where the other voters reach a node with these endpoints, or "".
func (c *Controller) address(endpoints []record.Endpoint) string {
	for _, e := range endpoints {
		if strings.EqualFold(e.Name, c.opts.Listener) {
			return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
	}
	return ""
}

// reachable replaces wildcard hosts with the host of a known address, which may be "".
func reachable(endpoints []record.Endpoint, known string) []record.Endpoint {
	host, _, _ := net.SplitHostPort(known)
	endpoints = slices.Clone(endpoints)
	for i, e := range endpoints {
		if e.Host == "" || net.ParseIP(e.Host).IsUnspecified() {
			endpoints[i].Host = cmp.Or(host, "localhost")
		}
	}
	return endpoints
}

// sameEndpoints compares two endpoint lists regardless of order, because Kafka does not preserve it.
func sameEndpoints(a, b []record.Endpoint) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(e record.Endpoint) bool { return !slices.Contains(b, e) })
}
