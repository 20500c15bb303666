package active

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/kafka"
	"tidemark/record"
)

// Consensus is the leader's interface to the Raft quorum.
type Consensus interface {
	// Propose returns nil once the batch is committed. After an error, the batch may still be committed.
	Propose(ctx context.Context, epoch int32, batch record.Batch) error
	// Confirm returns nil if this node was still the leader of the epoch after the call began.
	Confirm(ctx context.Context, epoch int32) error
	// Peers returns the other voters. It does not block.
	Peers() []Peer
	// Probe asks the controller at an address about itself. It fails for a node of another cluster.
	Probe(ctx context.Context, address string) (Peer, error)
}

// Peer holds the last known status of another controller.
type Peer struct {
	ID      int32  `json:"ID"`
	Address string `json:"Address"`

	Responded bool      `json:"Answered"` // the last request to the peer got a response
	LastError error     `json:"Trouble"`  // error from the last request, if any
	Java      bool      `json:"Java"`     // the peer runs Apache Kafka, so it lacks Tidemark's voter API
	Gone      bool      `json:"Gone"`     // the peer's listener refuses connections
	Since     time.Time `json:"Since"`    // when Gone became true, or when Incarnation was first seen
	Heard     time.Time `json:"Heard"`    // time of the last message or response from the peer, or zero
	// Rejects means that the peer is running, but that the last request failed, as with wrong security settings.
	Rejects bool `json:"Rejects,omitempty"`

	Incarnation kafka.UUID        `json:"Incarnation"` // incarnation id of the peer's process; zero if unknown
	DirectoryID kafka.UUID        `json:"DirectoryID"`
	Endpoints   []record.Endpoint `json:"Endpoints"`
	HasVote     bool              `json:"HasVote"`
	LowOnSpace  bool              `json:"LowOnSpace"` // see [metalog.Replica.LowOnSpace]
	// FirstVoters is the voter set with which the peer would bootstrap a cluster. It is nil if unknown, or after an
	// election.
	FirstVoters []int32 `json:"FirstVoters"`
	// FastFailover means that the peer supports fast failover, and has no configured timeouts.
	FastFailover bool `json:"-"`

	EndOffset int64     `json:"EndOffset"` // the peer's log end offset, or -1 if unknown
	CaughtUp  time.Time `json:"CaughtUp"`  // when the peer was last fully caught up, or zero
}

func findPeer(peers []Peer, id int32) (Peer, bool) {
	i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == id })
	if i < 0 {
		return Peer{ID: id, EndOffset: -1}, false
	}
	return peers[i], true
}

// isCurrent reports whether a peer has reported its status since this Controller opened. An older status may come from
// an earlier process.
func (c *Controller) isCurrent(p Peer) bool {
	return p.Responded && !p.Java && !p.Gone && !p.Heard.Before(c.opened)
}

func (c *Controller) currentPeers() []Peer {
	return slices.DeleteFunc(slices.Clone(c.opts.Consensus.Peers()), func(p Peer) bool { return !c.isCurrent(p) })
}
