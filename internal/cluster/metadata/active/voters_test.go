package active

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

var upgrade = controller.UpdateFeatures{Updates: []controller.FeatureUpdate{
	{Name: "kraft.version", Level: 1, Type: controller.Upgrade}}}

// expectVoters checks what the log alone says.
func (n *node) expectVoters(want ...record.VoterInfo) {
	n.t.Helper()
	if got := n.replay().Voters(); got.KRaftVersion != 1 || !reflect.DeepEqual(got.List, want) {
		n.t.Fatalf("got  %+v\nwant %+v", got, want)
	}
}

func wantRejection(t *testing.T, got error, code *kerr.Error, text string) {
	t.Helper()
	if !errors.Is(got, code) || !strings.Contains(got.Error(), text) {
		t.Errorf("got %v, want %s with %q", got, code.Message, text)
	}
}

func TestFormattedVotersEnterTheLogOnce(t *testing.T) {
	n := newDynamicNode(t, 2, 3)
	n.restart()
	n.pass(2)
	n.expectVoters(voterOf(1), voterOf(2), voterOf(3))
	if changes := n.log.VoterChanges(); len(changes) != 2 || changes[1].End == 0 {
		t.Errorf("%+v", changes)
	}
}

func TestUpgradeOfStaticVoters(t *testing.T) {
	n := newNode(t, vfs.NewMem())
	must.Succeed(t, n.submit(upgrade))
	n.expectVoters(voterOf(1))

	n = newNode(t, vfs.NewMem(), 2, 3)
	dryRun := upgrade
	dryRun.ValidateOnly = true
	for _, id := range []int32{2, 3} {
		wantError(t, n.submit(upgrade), controller.ErrInvalidUpdateVersion)
		must.Succeed(t, n.submit(controller.RegisterController{ControllerID: id, Features: metadata.SupportedFeatures()}))
	}
	healthy := n.peers[1]
	for _, trouble := range []func(*Peer){func(p *Peer) { p.Java = true }, func(p *Peer) { p.Responded = false },
		func(p *Peer) { p.HasVote = false }} {
		n.change(3, trouble)
		wantError(t, n.submit(dryRun), controller.ErrInvalidUpdateVersion)
		wantError(t, n.submit(upgrade), controller.ErrInvalidUpdateVersion)
		n.change(3, func(p *Peer) { *p = healthy })
	}
	must.Succeed(t, n.submit(dryRun))
	if n.KRaftVersion() != 0 {
		t.Error("a dry run has raised the level")
	}
	n.change(3, func(p *Peer) { p.Endpoints = []record.Endpoint{{Name: "CONTROLLER", Host: "::", Port: 9093}} })
	must.Succeed(t, n.submit(upgrade))
	n.pass(1)
	n.expectVoters(voterOf(1), voterOf(2), voterOf(3))
}

func TestLeaderRecordsWhatVotersReport(t *testing.T) {
	n, moved := newDynamicNode(t, 2, 3), voterOf(2)
	moved.Endpoints = []record.Endpoint{{Name: "OTHER", Host: "new", Port: 2}, {Name: "CONTROLLER", Host: "new", Port: 1}}
	n.change(2, func(p *Peer) { p.DirectoryID, p.HasVote, p.Endpoints = kafka.UUID{22}, false, moved.Endpoints })
	n.change(3, func(p *Peer) { *p = Peer{ID: 3, Responded: true, Java: true} })
	n.pass(1)
	n.expectVoters(voterOf(1), moved, voterOf(3))
	n.change(2, func(p *Peer) { p.HasVote = true })
	n.pass(1)
	moved.DirectoryID = kafka.UUID{22}
	n.expectVoters(voterOf(1), moved, voterOf(3))
	for _, reported := range [][]record.Endpoint{{moved.Endpoints[1], moved.Endpoints[0]}, moved.Endpoints[:1], nil} {
		n.change(2, func(p *Peer) { p.Endpoints = reported })
		n.pass(1)
		n.expectVoters(voterOf(1), moved, voterOf(3))
	}
}

func TestLeaderRecordsItself(t *testing.T) {
	n, old := newDynamicNode(t, 2), voterOf(1)
	old.DirectoryID, old.Endpoints[0].Port = kafka.UUID{11}, 1
	must.Succeed(t, n.writer.writeVoters([]record.VoterInfo{old, voterOf(2)}, false))
	n.restart()
	n.expectVoters(voterOf(1), voterOf(2))

	renamed := voterOf(1)
	renamed.DirectoryID = kafka.UUID{12}
	n.directoryID = renamed.DirectoryID
	n.pass(1)
	n.expectVoters(renamed, voterOf(2))
}

func TestAddVoterWaitsForTheLogAndTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newDynamicNode(t)
		n.addPeer(2)
		add := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return n.AddVoter(ctx, voterOf(2))
		}
		n.change(2, func(p *Peer) { p.EndOffset = 1 })
		wantRejection(t, add(), kerr.RequestTimedOut,
			"Aborted add voter operation for ReplicaKey(id=2, directoryId=AgAAAAAAAAAAAAAAAAAAAA) since it is lagging behind")
		n.change(2, func(p *Peer) { p.EndOffset, p.HasVote = 1000, false })
		wantRejection(t, add(), kerr.RequestTimedOut, "it cannot vote yet")

		done := background(add)
		time.Sleep(time.Second)
		wantRejection(t, n.RemoveVoter(t.Context(), voterOf(1).Voter), kerr.RequestTimedOut, "previous voter change request")
		must.Succeed(t, n.enrol(9, 1))
		n.expectVoters(voterOf(1))
		n.change(2, func(p *Peer) { p.HasVote = true })
		must.Succeed(t, <-done)
		n.expectVoters(voterOf(1), voterOf(2))
		if changes := n.log.VoterChanges(); changes[len(changes)-1].End == n.log.Committed() {
			t.Error("the new voters have committed nothing, so they may not know of the change")
		}
	})
}

func TestRejectedChanges(t *testing.T) {
	n, ctx := newNode(t, vfs.NewMem(), 2), t.Context()
	wantRejection(t, n.AddVoter(ctx, voterOf(2)), kerr.UnsupportedVersion,
		"Cluster doesn't support adding voter because the kraft.version feature is 0")
	wantRejection(t, n.RemoveVoter(ctx, voterOf(2).Voter), kerr.UnsupportedVersion, "support removing voter")

	n = newDynamicNode(t)
	wantRejection(t, n.RemoveVoter(ctx, voterOf(1).Voter), kerr.VoterNotFound, "Cannot remove voter ReplicaKey(id=1, ")

	n = newDynamicNode(t, 2)
	end := n.log.EndOffset()
	wantRejection(t, n.RemoveVoter(ctx, record.Voter{ID: 2}), kerr.InvalidRequest, "didn't include a valid voter")
	wantRejection(t, n.RemoveVoter(ctx, record.Voter{ID: 2, DirectoryID: kafka.UUID{3}}), kerr.VoterNotFound, "Cannot")
	wantRejection(t, n.AddVoter(ctx, record.VoterInfo{}), kerr.InvalidRequest, "didn't include a valid voter")
	wantRejection(t, n.AddVoter(ctx, record.VoterInfo{Voter: voterOf(3).Voter}), kerr.InvalidRequest, "default listener")
	wantRejection(t, n.AddVoter(ctx, voterOf(2)), kerr.DuplicateVoter, "is already part of the set of voters [ReplicaKey(")
	wantRejection(t, n.AddVoter(ctx, voterOf(3)), kerr.RequestTimedOut, "responds at kafka3:9093: connection refused")
	n.addPeer(3)
	n.change(3, func(p *Peer) { p.DirectoryID = kafka.UUID{33} })
	wantRejection(t, n.AddVoter(ctx, voterOf(3)), kerr.RequestTimedOut, "the controller at kafka3:9093 is ReplicaKey(id=3")
	n.change(3, func(p *Peer) { p.Java = true })
	wantRejection(t, n.AddVoter(ctx, voterOf(3)), kerr.InvalidRequest, "it runs Apache Kafka")
	if n.log.EndOffset() != end {
		t.Error("a refusal has written records")
	}
}

func TestChangeMustLeaveAMajority(t *testing.T) {
	for _, trouble := range []func(*Peer){func(p *Peer) { p.Java = true }, func(p *Peer) { p.Responded = false },
		func(p *Peer) { p.HasVote = false }} {
		n := newDynamicNode(t, 2, 3)
		n.change(3, trouble)
		for _, id := range []int32{1, 2} {
			wantRejection(t, n.RemoveVoter(t.Context(), voterOf(id).Voter), kerr.InvalidRequest, "the voters [3] do not")
		}
		n.addPeer(4)
		must.Succeed(t, n.AddVoter(t.Context(), voterOf(4)))
		must.Succeed(t, n.RemoveVoter(t.Context(), voterOf(3).Voter))
		n.expectVoters(voterOf(1), voterOf(2), voterOf(4))
	}
}

func TestLeaderRemovesItself(t *testing.T) {
	n := newDynamicNode(t, 2, 3)
	must.Succeed(t, n.RemoveVoter(t.Context(), voterOf(1).Voter))
	if ids := n.replay().Voters().IDs(); !n.hasEnded() || !slices.Equal(ids, []int32{2, 3}) {
		t.Errorf("voters %v, ended: %v", ids, n.hasEnded())
	}
}

func TestListenerNameIsCaseInsensitive(t *testing.T) {
	var c Controller
	c.opts.Listener = "CONTROLLER"
	if got := c.address([]record.Endpoint{{Name: "controller", Host: "h", Port: 1}}); got != "h:1" {
		t.Errorf("got %q, want h:1", got)
	}
}
