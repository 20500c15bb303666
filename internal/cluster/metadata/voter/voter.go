package voter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"tidemark/internal/base/lists"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/record"
)

// maxInflight is the number of messages with records that a leader sends to a voter before it awaits a response.
const maxInflight = 16

var (
	// ErrNoVote means that the controller must fetch the log until [Admit] allows it to vote.
	ErrNoVote = errors.New("this controller cannot vote")
	// ErrBehind means that the leader no longer has the records that continue this log. The caller drops the Voter and
	// copies a snapshot.
	ErrBehind = errors.New("the metadata log ends before that of the leader begins")
	// ErrMalformed means that a message was invalid and has been ignored.
	ErrMalformed = errors.New("malformed message from a voter")
	// ErrDropped means that a proposed batch has not entered the log.
	ErrDropped = errors.New("the proposal was dropped")
	// ErrStaleLeader means that the controller has seen a later epoch than that of the leader.
	ErrStaleLeader = errors.New("the leader's epoch is stale")
)

// Options describe one controller.
type Options struct {
	NodeID int32
	Log    *metalog.Replica
	Static []int32 // the voter set to use while the log has none
	Joins  bool    // the settings list other controllers

	// ElectionTicks is the election timeout, at least 2. The Raft library randomizes it to up to twice this value.
	ElectionTicks int
	Now           func() time.Time // provides the timestamps of LeaderChange records
	Logger        *slog.Logger
}

func (o Options) logger() *slog.Logger {
	if o.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Logger
}

// Voter runs Raft on a log. Each method writes and syncs its effects before it returns, and queues outgoing messages
// for [Voter.Advance]. After a failure the methods do nothing, and Advance returns the error.
type Voter struct {
	o    Options
	node *raft.RawNode

	ballot      ballot
	stored      metalog.QuorumState
	voters      []int32     // the effective voter set, sorted
	leaderState leaderState // for the last epoch in which this node was the leader
	silence     int         // ticks since the last message from the leader

	out     Output
	failure error
}

// Output holds the messages to send and the completed confirmations.
type Output struct {
	Messages  []Message
	Confirmed []Confirmation
}

// Message is for [Voter.Receive] on another node. It may get lost, be late or arrive twice.
type Message struct {
	To    int32
	Bytes []byte
}

// Confirmation is the result of [Voter.Confirm], a Raft ReadIndex request.
type Confirmation struct {
	Token  uint64
	Offset int64 // the leader's high watermark
}

// Status is what a [Voter] knows of its quorum.
type Status struct {
	Epoch, Leader int32
	Voters        []int32 // sorted; must not be changed
	Established   bool    // this node is the leader, and its first record is committed
}

// Start runs the library on a loaded log. It returns [ErrNoVote] without quorum-state, and while the log is in memory.
func Start(o Options) (*Voter, error) {
	state, found, err := o.Log.ReadState()
	if err != nil {
		return nil, err
	}
	if !found || o.Log.InMemory() {
		return nil, ErrNoVote
	}
	// Sync first, because the library treats everything in the log as durable and acknowledges it.
	if err := o.Log.Sync(); err != nil {
		return nil, err
	}
	committed, err := provenCommit(o)
	if err != nil {
		return nil, err
	}
	o.Log.Commit(committed)
	v := &Voter{o: o, stored: state, voters: votersAt(o, committed)}
	v.ballot = ballotOf(state).forEpoch(o.Log.LastEpoch())
	v.run(func() (err error) {
		v.node, err = raft.NewRawNode(v.config())
		return err
	})
	if v.failure != nil {
		return nil, v.failure
	}
	return v, nil
}

func (v *Voter) config() *raft.Config {
	committed := uint64(v.o.Log.Committed())
	s := &storage{log: v.o.Log, conf: &pb.ConfState{}, hard: &pb.HardState{
		Term: new(uint64(v.ballot.epoch)), Vote: new(raftID(v.ballot.vote)), Commit: new(committed)}}
	for _, id := range v.voters {
		s.conf.Voters = append(s.conf.Voters, raftID(id))
	}
	return &raft.Config{
		ID: raftID(v.o.NodeID), Storage: s, Applied: committed, Logger: libraryLogger{v.o.logger()},
		ElectionTick: max(v.o.ElectionTicks, 2), HeartbeatTick: 1,
		// The library would split a batch, so storage.Entries limits the size instead.
		MaxSizePerMsg: math.MaxUint64, MaxInflightMsgs: maxInflight,
		PreVote: true, CheckQuorum: true, StepDownOnRemoval: true, DisableProposalForwarding: true,
	}
}

// raftID and nodeID also convert between metalog.None and raft.None.
func raftID(node int32) uint64 { return uint64(int64(node) + 1) }
func nodeID(id uint64) int32   { return int32(int64(id) - 1) }

// Advance returns the output of the calls since the last one. A sole voter elects itself here. After an error, the
// caller drops the Voter.
func (v *Voter) Advance() (Output, error) {
	if len(v.voters) == 1 && v.voters[0] == v.o.NodeID && v.Status().Leader == metalog.None {
		v.Campaign()
	}
	if v.failure != nil {
		return Output{}, v.failure
	}
	out := v.out
	v.out = Output{}
	return out, nil
}

// Tick advances the library's time. A leader sends one heartbeat for each tick.
func (v *Voter) Tick() {
	v.do(v.node.Tick)
	// The library forgets a leader only by campaigning, which a non-voter never does.
	if v.silence++; v.silence >= v.o.ElectionTicks && !slices.Contains(v.voters, v.o.NodeID) {
		v.ForgetLeader()
	}
}

// SilentTicks returns the number of ticks since the last message from a leader.
func (v *Voter) SilentTicks() int { return v.silence }

// Campaign asks for pre-votes without waiting for the election timeout.
func (v *Voter) Campaign() { v.run(v.node.Campaign) }

// ForgetLeader lets a follower grant votes without waiting for the election timeout.
func (v *Voter) ForgetLeader() { v.run(v.node.ForgetLeader) }

// Unreachable reports that messages to a node were lost.
func (v *Voter) Unreachable(id int32) { v.do(func() { v.node.ReportUnreachable(raftID(id)) }) }

// TransferLeadership asks another voter to take the leadership. Proposals are dropped until it has, or until an
// election timeout has passed.
func (v *Voter) TransferLeadership(to int32) {
	if v.leads() && slices.Contains(v.voters, to) {
		v.do(func() { v.node.TransferLeader(raftID(to)) })
	}
}

// SawEpoch reports the epoch of a controller that sends no Raft messages: a Java controller or a non-voter. A later
// epoch makes a leader step down.
func (v *Voter) SawEpoch(epoch int32) {
	if epoch > v.ballot.epoch && epoch <= maxEpoch {
		// Any message raises the term. This one needs no sender and does nothing else.
		v.step(&pb.Message{Type: pb.MsgForgetLeader.Enum(), Term: new(uint64(epoch))})
	}
}

// Confirm asks for a [Confirmation], which proves that its offset was the high watermark at some time after this call.
// There may be no response. A response can outlive the process, so the tokens of two processes must differ.
func (v *Voter) Confirm(token uint64) {
	v.do(func() { v.node.ReadIndex(binary.BigEndian.AppendUint64(nil, token)) })
}

// Propose appends a batch whose offset and epoch are already set. It returns [ErrDropped] unless this voter is the
// established leader of that epoch and the batch continues the log. A voter change is accepted only once the previous
// one is committed, and may add or remove only one voter. No batch is accepted after a change that removes the leader.
func (v *Voter) Propose(epoch int32, batch record.Batch) error {
	if s := v.Status(); !s.Established || s.Epoch != epoch {
		return fmt.Errorf("%w: node %d does not lead in epoch %d", ErrDropped, v.o.NodeID, epoch)
	}
	entries, err := v.proposed(batch)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDropped, err)
	}
	v.do(func() {
		err = v.node.Step(&pb.Message{Type: pb.MsgProp.Enum(), From: new(raftID(v.o.NodeID)), Entries: entries})
	})
	if err != nil {
		return fmt.Errorf("%w: node %d is transferring its leadership", ErrDropped, v.o.NodeID)
	}
	return nil
}

// proposed checks a proposal and returns its entries.
func (v *Voter) proposed(data []byte) ([]*pb.Entry, error) {
	batches, err := splitBatches(data)
	if err != nil {
		return nil, err
	}
	end := v.o.Log.EndOffset()
	if len(batches) != 1 || batches[0].base != end || batches[0].epoch != v.ballot.epoch {
		return nil, fmt.Errorf("it is not one batch for offset %d and epoch %d", end, v.ballot.epoch)
	}
	// The others may need this node's vote to learn of its removal, and it would not grant that vote with a longer log.
	if !slices.Contains(listedVoters(v.o), v.o.NodeID) {
		return nil, fmt.Errorf("node %d is leaving the voters", v.o.NodeID)
	}
	if next := batches[0].voters; next != nil {
		// The library would replace such a change with an empty entry.
		if changes := v.o.Log.VoterChanges(); len(changes) > 0 && changes[len(changes)-1].End > v.o.Log.Committed() {
			return nil, errors.New("the last change of the voters is not committed yet")
		}
		if len(lists.Without(next, v.voters))+len(lists.Without(v.voters, next)) > 1 {
			return nil, fmt.Errorf("the voters %v cannot become %v in one step", v.voters, next)
		}
	}
	return entriesOf(batches, end, batches[0].end)
}

// Status returns the current status, which is never ahead of what is on disk.
func (v *Voter) Status() Status {
	s := Status{Epoch: v.stored.Epoch, Leader: metalog.None, Voters: v.voters}
	if v.failure != nil {
		return s
	}
	library := v.node.BasicStatus()
	s.Leader = nodeID(library.Lead)
	s.Established = library.RaftState == raft.StateLeader && v.o.Log.Committed() >= v.leaderState.end
	return s
}

func (v *Voter) leads() bool { return v.Status().Leader == v.o.NodeID }

// Positions returns the log end of each voter, or -1 for one that has not responded yet. It is nil unless this one
// leads.
func (v *Voter) Positions() map[int32]int64 {
	if !v.leads() {
		return nil
	}
	positions := make(map[int32]int64, len(v.voters))
	v.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		positions[nodeID(id)] = -1
		if p.Match > 0 {
			positions[nodeID(id)] = int64(p.Match)
		}
	})
	return positions
}
