package why_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/observe/why"
)

var (
	voting   = active.Peer{Responded: true, HasVote: true}
	voteless = active.Peer{Responded: true}
	java     = active.Peer{Responded: true, Java: true}
	rejects  = active.Peer{Rejects: true, LastError: errors.New("wrong password")}
	silent   = active.Peer{HasVote: true}
)

// seenByOne returns the status of voter 1. The peers get the ids from 2 on.
func seenByOne(leader int32, standing quorum.VoterState, peers ...active.Peer) quorum.Status {
	s := quorum.Status{Epoch: 7, Leader: leader, VoterState: standing, Self: active.Peer{ID: 1}, Voters: []int32{1}}
	for i, p := range peers {
		p.ID = int32(i + 2)
		s.Peers, s.Voters = append(s.Peers, p), append(s.Voters, p.ID)
	}
	return s
}

func TestQuorumCauses(t *testing.T) {
	first := seenByOne(-1, quorum.NoVote, voteless, active.Peer{})
	first.Epoch, first.Awaited = 0, []int32{3}
	outside := seenByOne(2, quorum.NotAVoter, voting)
	outside.Voters = []int32{2}
	disputed := seenByOne(-1, quorum.NoVote, active.Peer{Responded: true, FirstVoters: []int32{1, 2}}, voteless)
	disputed.Epoch, disputed.Awaited, disputed.Self.FirstVoters = 0, []int32{2}, disputed.Voters
	for name, c := range map[string]struct {
		status       quorum.Status
		causes, text string
	}{
		"sole voter": {seenByOne(1, quorum.Voting), "", ""},
		"whole": {seenByOne(2, quorum.Voting, voting, voting), "",
			"The active controller is node 2, elected in epoch 7. The quorum has voters 1, 2 and 3."},
		"two voters": {seenByOne(2, quorum.Voting, voting), "warning two-voters", "a majority needs both"},
		"one of three down": {seenByOne(2, quorum.Voting, voting, silent), "warning missing-voter",
			"no response from voter 3. If one more voter stops"},
		"one of five down": {seenByOne(2, quorum.Voting, voting, silent, voting, voting), "warning missing-voter",
			"can lose 1 more voter."},
		"two of three down": {seenByOne(-1, quorum.Voting, silent, silent), "error no-controller, warning missing-voter",
			"voters 2 and 3. Too few"},
		"rejected": {seenByOne(-1, quorum.Voting, rejects, rejects), "error no-controller, warning missing-voter",
			"may have a quorum without this node. Voter 2: wrong password. Voter 3: wrong password."},
		"rejected by one": {seenByOne(2, quorum.Voting, voting, rejects), "warning missing-voter", "cannot tell how many"},
		"first start":     {first, "error no-controller, warning missing-voter, warning no-vote", "waits for voter 3."},
		"other lists": {disputed, "error no-controller, warning no-vote",
			"lists voters 1, 2 and 3, but node 2 lists voters 1 and 2."},
		"repeated id": {seenByOne(-1, quorum.NoVote, voting, voting), "error no-controller, warning no-vote",
			"no other node has this node.id"},
		"unreached": {seenByOne(-1, quorum.Voting, voting, voting), "error no-controller", "may be unable to reach " +
			"this node"},
		"two new disks": {seenByOne(-1, quorum.Voting, voteless, voteless), "error no-controller, warning no-vote",
			"Voters 2 and 3 cannot vote. Too few"},
		"new disk":   {seenByOne(2, quorum.NoVote, voting, voting), "warning no-vote", "must first copy"},
		"far behind": {seenByOne(2, quorum.CatchingUp, voting, voting), "warning no-vote", "is far behind"},
		"full disk":  {seenByOne(2, quorum.DiskFull, voting, voting), "warning no-vote", "Free space"},
		"reserve": {seenByOne(2, quorum.Voting, voting, active.Peer{Responded: true, HasVote: true, LowOnSpace: true}),
			"warning full-voter-disk", "full on voter 3"},
		"not a voter": {outside, "warning not-a-voter", "add-controller"},
		"Kafka elects": {seenByOne(2, quorum.KafkaLeader, java, java), "warning mixed-quorum",
			"Kafka runs on voters 2 and 3"},
		"one of each": {seenByOne(-1, quorum.Voting, java, silent),
			"error no-controller, warning missing-voter, warning mixed-quorum", "Too few"},
	} {
		r := why.DiagnoseQuorum(c.status, why.Question{})
		var causes []string
		text := r.Quorum
		for _, f := range r.Findings {
			causes, text = append(causes, f.Severity+" "+f.Cause), fmt.Sprintln(text, f.Sentence, f.Advice)
		}
		if strings.Join(causes, ", ") != c.causes || !strings.Contains(text, c.text) || c.text == "" && text != "" {
			t.Errorf("%s: got %q:\n%s", name, causes, text)
		}
	}
}

func TestQuorumStaysOutOfOtherQueries(t *testing.T) {
	for _, q := range []why.Question{{Area: why.Disks}, {Group: "g"}, {Topics: []string{"t"}}} {
		if r := why.DiagnoseQuorum(seenByOne(2, quorum.Voting, voting, silent), q); len(r.Findings) > 0 || r.Quorum != "" {
			t.Errorf("%+v: %+v", q, r)
		}
	}
}
