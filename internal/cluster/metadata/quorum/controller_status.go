package quorum

import (
	"slices"

	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/record"
)

// VoterState describes how a controller takes part in the quorum. The values are part of the protocol between nodes.
type VoterState int

// Only a node that is Voting takes part in elections and commits. In every other state it fetches from the leader.
const (
	Voting      VoterState = 0
	NoVote      VoterState = 1 // new or possibly missing records; must first hear from all voters and catch up
	NotAVoter   VoterState = 2 // not in the voter set
	KafkaLeader VoterState = 3 // a Java controller leads
	CatchingUp  VoterState = 4 // needs a snapshot, or is unreachable from the leader
	DiskFull    VoterState = 5
)

func (s VoterState) String() string {
	return [...]string{"voting", "no vote", "not a voter", "beside Java", "catching up", "disk full"}[s]
}

// Status is what a controller knows of its quorum.
type Status struct {
	Epoch  int32         `json:"Epoch"`
	Leader int32         `json:"Leader"` // -1 if none is known
	Active bool          `json:"Active"` // this node is the active controller
	Voters []int32       `json:"Voters"`
	Self   active.Peer   `json:"Self"`
	Peers  []active.Peer `json:"Peers"` // the other voters

	VoterState VoterState `json:"Standing"`
	Awaited    []int32    `json:"Awaited"` // in state NoVote, the voters that have not responded or that disagree

	Repairing bool `json:"Repairing,omitempty"` // the log was corrupt, and is not complete yet

	DuplicateIDs []active.DuplicateID `json:"Namesakes"` // set only on the active controller

	Recoveries []controller.Recovery `json:"Recoveries,omitempty"` // see [active.Controller.Recoveries]
	Recovered  int64                 `json:"-"`                    // unclean recoveries since startup
}

// Status returns this node's view of the quorum. It never blocks.
func (c *Controller) Status() Status {
	r := c.leadership.Get()
	p := c.currentParticipation()
	s := Status{Epoch: r.epoch, Leader: r.leader, Voters: p.voters, Self: c.self(), Peers: c.peers(p),
		VoterState: p.voterState, Awaited: p.awaited, Recovered: c.recovered.Load(), Repairing: c.log.PendingRepair() != nil}
	if o := c.ActiveController(); o != nil {
		s.Active = true
		s.DuplicateIDs = o.DuplicateIDs()
		s.Recoveries = o.Recoveries()
	}
	return s
}

func (c *Controller) self() active.Peer {
	now := c.o.Clock()
	p := c.currentParticipation()
	return active.Peer{ID: c.o.NodeID, Address: c.address(), Responded: true, Heard: now, CaughtUp: now,
		Incarnation: c.options.Incarnation, DirectoryID: c.currentDirectoryID(), Endpoints: c.endpoints(),
		HasVote: p.hasVote, LowOnSpace: c.log.LowOnSpace(), EndOffset: c.EndOffset(), FirstVoters: c.firstVoters(p.voters)}
}

func (c *Controller) peers(p participation) (list []active.Peer) {
	for _, id := range p.voters {
		if id == c.o.NodeID {
			continue
		}
		peer := c.transport.Contact(id).Peer
		if at, leads := p.positions[id]; leads {
			peer.EndOffset = at.end
			peer.CaughtUp = at.caughtUp
		}
		if len(peer.Endpoints) == 0 {
			peer.Endpoints = c.knownEndpoints(id)
		}
		list = append(list, peer)
	}
	return list
}

// knownEndpoints returns the endpoints of a voter that has not reported them itself.
func (c *Controller) knownEndpoints(id int32) []record.Endpoint {
	if endpoints := c.voterEntry(id).Endpoints; len(endpoints) > 0 {
		return endpoints
	}
	return c.remote.endpointsOf(id)
}

// voterEntry returns the newest entry of a voter in the log, or zero.
func (c *Controller) voterEntry(id int32) record.VoterInfo {
	for _, change := range slices.Backward(c.log.VoterChanges()) {
		for _, v := range change.Voters.List {
			if v.ID == id {
				return v
			}
		}
	}
	return record.VoterInfo{}
}

// Mixed reports whether some voters run Apache Kafka. Kafka and Tidemark never count each other's votes.
func (s Status) Mixed() bool {
	return slices.ContainsFunc(s.Peers, func(p active.Peer) bool { return p.Java })
}

// Missing returns the voters that do not respond.
func (s Status) Missing() (ids []int32) {
	for _, p := range s.Peers {
		if !p.Responded {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// MismatchedVoter returns a voter that would bootstrap the cluster with a different voter set than this node.
func (s Status) MismatchedVoter() (active.Peer, bool) {
	for _, p := range s.Peers {
		if p.Responded && disagree(s.Self.FirstVoters, p.FirstVoters) {
			return p, true
		}
	}
	return active.Peer{}, false
}

// Find returns the status of the node with the given id, which may be this node or another voter.
func (s Status) Find(id int32) (active.Peer, bool) {
	if id == s.Self.ID {
		return s.Self, true
	}
	if i := slices.IndexFunc(s.Peers, func(p active.Peer) bool { return p.ID == id }); i >= 0 {
		return s.Peers[i], true
	}
	return active.Peer{}, false
}
