package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/record"
	"tidemark/vfs"
)

const (
	theEpoch = 5
	third    = 3
	stranger = 9 // no voter
)

var (
	superUser = protocol.Principal{Type: "User", Name: "node"}
	alice     = protocol.Principal{Type: "User", Name: "alice"}
)

// testController is the listener of controller 1, one of three. The test plays its quorum, which commits at once.
type testController struct {
	*testBroker
	log   *metalog.Replica
	audit strings.Builder
	// proposed decides the outcome of a proposal, and confirmErr that of a confirmation.
	proposed   func() error
	confirmErr error
	// bootstrap replaces the first records of the cluster.
	bootstrap []metadata.Record

	mu        sync.Mutex
	activeCtl *active.Controller
	status    quorum.Status
	epochs    []int32 // from SawEpoch
	heard     []protocol.VoterRequest
}

// newTestController returns a controller without metadata or leader. Its caller is a super user.
func newTestController(t *testing.T) *testController {
	s := &testController{testBroker: &testBroker{t: t, conn: &protocol.Conn{Listener: "CONTROLLER",
		Remote: netip.MustParseAddrPort("127.0.0.1:9")}}, proposed: func() error { return nil },
		status: quorum.Status{Epoch: theEpoch, Leader: -1, Voters: []int32{self, other, third}, Self: peerOf(self),
			Peers: []active.Peer{peerOf(other), peerOf(third)}}}
	s.conn.SetPrincipal(superUser, false)
	props := map[string]string{"node.id": "1", "log.dirs": "/data"}
	config.FillStandalone(props)
	node, err := config.NewNode(props)
	s.must(err)
	s.API = New(Options{NodeID: self, ClusterID: "cluster", Profile: protocol.Controller, Controller: s, Metadata: s,
		Node: func() *config.Node { return node }, Clock: time.Now,
		Audit: auth.NewAudit(slog.New(slog.NewTextHandler(&s.audit, nil)), nil),
		Authorizer: auth.NewAuthorizer(auth.Options{
			Settings: &auth.Settings{SuperUsers: []auth.Principal{superUser}}})})
	return s
}

func peerOf(id int32) active.Peer {
	return active.Peer{ID: id, Address: fmt.Sprintf("kafka%d:9093", id), DirectoryID: kafka.UUID{byte(id)}, HasVote: true,
		EndOffset: 1000 + int64(id), Endpoints: []record.Endpoint{{Name: "CONTROLLER", Host: fmt.Sprint("kafka", id),
			Port: 9093}}}
}

// lead makes the node the active controller of a dynamic quorum.
func (s *testController) lead() *testController {
	disk, now := vfs.NewMem(), time.Now()
	var voters []record.VoterInfo
	for _, id := range s.Status().Voters {
		voters = append(voters, record.VoterInfo{Voter: record.Voter{ID: id, DirectoryID: peerOf(id).DirectoryID},
			Endpoints: peerOf(id).Endpoints, MaxKRaftVersion: 1})
	}
	s.must(metalog.WriteVoters(disk, "/data", now, voters))
	if s.bootstrap != nil {
		s.must(metalog.WriteBootstrapRecords(disk, "/data", now, s.bootstrap))
	}
	s.log = metalog.NewReplica(metalog.Options{FS: disk, LogDir: "/data", Clock: time.Now})
	replay, err := s.log.Load()
	s.must(err)
	first, err := metalog.EncodeControl(0, theEpoch, now, record.LeaderChange{LeaderID: self})
	s.must(errors.Join(err, s.Propose(s.t.Context(), theEpoch, first), replay.Advance(s.log.Log, s.log.EndOffset())))
	leader := active.Leader{Epoch: theEpoch, NodeID: self, Incarnation: kafka.UUID{self},
		DirectoryID: func() kafka.UUID { return kafka.UUID{self} },
		Controller: controller.New(controller.Options{ClusterID: "cluster", NodeID: self, MinInsyncReplicas: 1,
			Features: metadata.SupportedFeatures(),
			Validate: func(_ metadata.Release, _ metadata.ConfigResource, _, _ map[string]string) error { return nil }}),
		Endpoints: []metadata.Endpoint{{Name: "CONTROLLER", Host: "kafka1", Port: 9093}},
		Clock:     time.Now, Random: rand.NewChaCha8([32]byte{})}
	o, err := active.Open(s.t.Context(), active.Options{Leader: leader, FS: disk, Log: s.log, Replay: replay, Consensus: s,
		Predecessor: -1, Listener: "CONTROLLER", SessionTimeout: time.Hour, Logger: s.Logger})
	s.must(err)
	s.t.Cleanup(func() { o.Close(); _ = s.log.Abandon() })
	s.Authorizer.Change(nil, nil, false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.activeCtl, s.status.Leader = o, self
	return s
}

// follow makes the node step down, if it is active.
func (s *testController) follow(leader, epoch int32) *testController {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.activeCtl != nil {
		s.activeCtl.Close()
	}
	s.activeCtl, s.status.Leader, s.status.Epoch = nil, leader, epoch
	return s
}

func (s *testController) ActiveController() *active.Controller {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.activeCtl
}

func (s *testController) Status() quorum.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *testController) Fetch(ctx context.Context, f active.Fetch) (metalog.FetchResult, error) {
	if o := s.ActiveController(); o != nil {
		return o.Fetch(ctx, f)
	}
	return metalog.FetchResult{HighWatermark: -1}, active.ErrNotLeader
}

func (s *testController) ReadSnapshot(epoch int32, id metalog.SnapshotID, position int64, maxBytes int32,
) ([]byte, int64, error) {
	if o := s.ActiveController(); o != nil {
		return o.ReadSnapshot(epoch, id, position, maxBytes)
	}
	return nil, 0, active.ErrNotLeader
}

func (*testController) PersistVoters(context.Context, int64) {}

func (s *testController) SawEpoch(epoch int32) { s.epochs = append(s.epochs, epoch) }

func (s *testController) Exchange(r *protocol.VoterRequest) protocol.VoterStatus {
	s.heard = append(s.heard, *r)
	return protocol.VoterStatus{NodeID: self, Epoch: theEpoch}
}

func (s *testController) Image() *metadata.Image {
	if o := s.ActiveController(); o != nil {
		return o.Image()
	}
	return metadata.NewImage()
}

func (s *testController) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (any, error) {
	if o := s.ActiveController(); o != nil {
		return o.Submit(ctx, cmd, who)
	}
	return nil, active.ErrNotLeader
}

func (s *testController) Propose(_ context.Context, _ int32, batch record.Batch) error {
	s.must(s.log.Append(batch))
	s.log.Commit(s.log.EndOffset())
	return s.proposed()
}

func (s *testController) Confirm(context.Context, int32) error { return s.confirmErr }
func (s *testController) Peers() []active.Peer                 { return s.Status().Peers }

func (s *testController) Probe(_ context.Context, address string) (active.Peer, error) {
	return peerOf(int32(address[len("kafka")] - '0')), nil
}

// newest sets a request to the highest version, and gives it a timeout that no test reaches.
func newest[Q kmsg.Request](request Q) Q {
	request.SetVersion(protocol.KafkaRange(request.Key()).Max)
	if timed, ok := any(request).(kmsg.SetTimeoutRequest); ok {
		timed.SetTimeout(3_600_000)
	}
	return request
}

// enveloped returns the envelope in which a broker forwards the request of a user.
func enveloped(request kmsg.Request, user protocol.Principal) *kmsg.EnvelopeRequest {
	header := protocol.RequestHeader{Key: request.Key(), Version: request.GetVersion()}
	return &kmsg.EnvelopeRequest{RequestData: request.AppendTo(header.AppendTo(nil)),
		RequestPrincipal:  (&kmsg.DefaultPrincipalData{Type: user.Type, Name: user.Name}).AppendTo(nil),
		ClientHostAddress: []byte{127, 0, 0, 1}}
}

func (s *testController) expect(what string, request kmsg.Request, want string) {
	s.t.Helper()
	if got := errorCodes(ask[kmsg.Response](s.testBroker, request)); got != want {
		s.t.Errorf("%s: %s is answered with %s, want %s", what, protocol.APIName(request.Key()), got, want)
	}
}
