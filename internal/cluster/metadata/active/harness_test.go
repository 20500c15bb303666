package active

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	clusterID   = "4L6g3nShT-eMCtK--X86sw"
	testSession = 9 * time.Second
)

var errLost = errors.New("the leadership is lost")

// node is controller 1. It is its own [Consensus], which commits at once, and it has a clock that the test moves.
type node struct {
	*Controller
	t       *testing.T
	disk    vfs.FS
	log     *metalog.Replica
	static  []int32
	run     byte // counts the starts of the process, and is its incarnation
	epoch   int32
	millis  atomic.Int64
	stopped error

	predecessor int32
	directoryID kafka.UUID
	// These run before a proposal or a confirmation, if they are set.
	proposing, confirming func(context.Context) error

	mu    sync.Mutex
	peers []Peer // the other controllers, voters or not
}

// newNode starts a static quorum. Its other voters respond, and have the incarnation 1.
func newNode(t *testing.T, disk vfs.FS, others ...int32) *node {
	n := stoppedNode(t, disk, others...)
	n.restart()
	return n
}

// newDynamicNode starts a quorum that was formatted with its voters.
func newDynamicNode(t *testing.T, others ...int32) *node {
	n := stoppedNode(t, vfs.NewMem(), others...)
	var voters []record.VoterInfo
	for _, id := range n.static {
		voters = append(voters, voterOf(id))
	}
	must.Succeed(t, metalog.WriteVoters(n.disk, "/data", n.now(), voters))
	n.restart()
	return n
}

func stoppedNode(t *testing.T, disk vfs.FS, others ...int32) *node {
	n := &node{t: t, disk: disk, static: append([]int32{1}, others...), predecessor: -1, directoryID: kafka.UUID{1}}
	n.millis.Store(1796008988536)
	for _, id := range others {
		n.addPeer(id)
	}
	t.Cleanup(n.kill)
	return n
}

func voterOf(id int32) record.VoterInfo {
	return record.VoterInfo{Voter: record.Voter{ID: id, DirectoryID: kafka.UUID{byte(id)}}, MaxKRaftVersion: 1,
		Endpoints: []record.Endpoint{{Name: "CONTROLLER", Host: fmt.Sprint("kafka", id), Port: 9093}}}
}

func (n *node) addPeer(id int32) {
	v := voterOf(id)
	n.peers = append(n.peers, Peer{ID: id, Address: fmt.Sprintf("kafka%d:9093", id), Responded: true, Since: n.now(),
		Heard: n.now(), Incarnation: kafka.UUID{1}, DirectoryID: v.DirectoryID, Endpoints: v.Endpoints, HasVote: true,
		EndOffset: 1 << 40})
}

func (n *node) change(id int32, f func(*Peer)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(&n.peers[slices.IndexFunc(n.peers, func(p Peer) bool { return p.ID == id })])
}

func (n *node) now() time.Time { return time.UnixMilli(n.millis.Load()) }

func (n *node) kill() {
	if n.Controller != nil {
		n.Close()
	}
	if n.log != nil {
		_ = n.log.Abandon()
	}
}

func (n *node) restart() {
	n.t.Helper()
	n.kill()
	n.run++
	n.log = metalog.NewReplica(metalog.Options{FS: n.disk, LogDir: "/data", Clock: n.now, SnapshotBytes: 1})
	_, err := n.log.Load()
	must.Succeed(n.t, err)
	n.elect()
}

// elect begins an epoch.
func (n *node) elect() {
	n.t.Helper()
	n.epoch = n.log.LastEpoch() + 1
	change := record.LeaderChange{LeaderID: 1}
	for _, id := range n.static {
		change.Voters = append(change.Voters, record.Voter{ID: id})
	}
	batch, err := metalog.EncodeControl(n.log.EndOffset(), n.epoch, n.now(), change)
	must.Succeed(n.t, errors.Join(err, n.Propose(n.t.Context(), n.epoch, batch)))
	n.reopen()
}

// replay returns what the whole log adds up to.
func (n *node) replay() *metalog.Replay {
	n.t.Helper()
	other := metalog.NewReplica(metalog.Options{FS: n.disk, LogDir: "/data", Clock: n.now}.ForPreview())
	r, err := other.Load()
	must.Succeed(n.t, err)
	must.Succeed(n.t, errors.Join(r.Advance(other.Log, other.EndOffset()), other.Abandon()))
	r.Publish()
	return r
}

// reopen opens another Controller in the same epoch.
func (n *node) reopen() {
	n.t.Helper()
	decider := controller.New(controller.Options{ClusterID: clusterID, NodeID: 1, DefaultPartitions: 1,
		RecoveryTimeoutMs:        5000,
		DefaultReplicationFactor: 1, MinInsyncReplicas: 1, Features: metadata.SupportedFeatures(),
		Validate: func(_ metadata.Release, _ metadata.ConfigResource, _, _ map[string]string) error { return nil }})
	var err error
	n.Controller, err = Open(n.t.Context(), Options{FS: n.disk, Log: n.log, Replay: n.replay(), Consensus: n,
		Leader: Leader{Controller: decider, Epoch: n.epoch, NodeID: 1,
			DirectoryID: func() kafka.UUID { return n.directoryID },
			Incarnation: kafka.UUID{n.run}, Clock: n.now, Random: rand.NewChaCha8([32]byte{n.run, byte(n.log.EndOffset())}),
			Endpoints: []metadata.Endpoint{{Name: "CONTROLLER", Host: "kafka1", Port: 9093}}},
		Predecessor: n.predecessor, Listener: "CONTROLLER", SessionTimeout: testSession,
		Logger:  slog.New(slog.DiscardHandler),
		Stopped: func(err error) { n.stopped = err }})
	must.Succeed(n.t, err)
}

func (n *node) Propose(ctx context.Context, _ int32, batch record.Batch) error {
	if n.proposing != nil {
		if err := n.proposing(ctx); err != nil {
			return err
		}
	}
	if err := n.log.Append(batch); err != nil {
		return err
	}
	if err := n.log.Sync(); err != nil {
		return err
	}
	n.log.Commit(n.log.EndOffset())
	return nil
}

func (n *node) Confirm(ctx context.Context, _ int32) error {
	if n.confirming != nil {
		return n.confirming(ctx)
	}
	return nil
}

func (n *node) Peers() []Peer {
	voters := n.static
	if changes := n.log.VoterChanges(); len(changes) > 0 {
		voters = changes[len(changes)-1].Voters.IDs()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.peers), func(p Peer) bool { return !slices.Contains(voters, p.ID) })
}

func (n *node) Probe(_ context.Context, address string) (Peer, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.peers {
		if p.Address == address && p.Responded {
			return p, nil
		}
	}
	return Peer{}, errors.New("connection refused")
}

func (n *node) submit(cmd controller.Command) error {
	_, err := n.Submit(n.t.Context(), cmd, auth.Anonymous)
	return err
}

func incarnationOf(id int32, incarnation byte) controller.RegisterBroker {
	return controller.RegisterBroker{Registration: controller.Registration{BrokerID: id, ClusterID: clusterID,
		IncarnationID: kafka.UUID{incarnation}, Features: metadata.SupportedFeatures(), LogDirs: []kafka.UUID{{byte(id)}}}}
}

func (n *node) enrol(id int32, incarnation byte) error {
	return n.submit(incarnationOf(id, incarnation))
}

func (n *node) heartbeatOf(id int32) controller.BrokerHeartbeat {
	return controller.BrokerHeartbeat{BrokerID: id, BrokerEpoch: n.Image().Broker(id).Epoch,
		CurrentOffset: n.Image().Offset()}
}

// serve registers and unfences brokers with the incarnation 1.
func (n *node) serve(brokers ...int32) {
	n.t.Helper()
	for _, id := range brokers {
		must.Succeed(n.t, n.enrol(id, 1))
	}
	n.pass(1, brokers...)
}

// pass lets some seconds go by, in which the peers answer if they can, and some brokers send heartbeats.
func (n *node) pass(seconds int, alive ...int32) {
	n.t.Helper()
	for range seconds {
		n.millis.Add(1000)
		for _, p := range n.Peers() {
			if p.Responded {
				n.change(p.ID, func(p *Peer) { p.Heard = n.now() })
			}
		}
		must.Succeed(n.t, n.Tick(n.t.Context()))
		for _, id := range alive {
			must.Succeed(n.t, n.submit(n.heartbeatOf(id)))
		}
	}
}

func (n *node) expectFenced(when string, want ...int32) {
	n.t.Helper()
	var got []int32
	for b := range n.Image().Brokers() {
		if b.Fenced {
			got = append(got, b.ID)
		}
	}
	if !slices.Equal(got, want) {
		n.t.Fatalf("%s: the brokers %v are fenced, want %v", when, got, want)
	}
}

func (n *node) hasEnded() bool {
	select {
	case <-n.Done():
		return true
	default:
		return false
	}
}

func (n *node) snapshot() metalog.SnapshotID {
	n.t.Helper()
	id, taken, err := n.log.SnapshotIfDue(n.replay())
	if err != nil || !taken {
		n.t.Fatalf("no snapshot: %v", err)
	}
	return id
}

// fetchOf is a fetch of broker 9, which does not know the high watermark.
func (n *node) fetchOf(offset int64, lastEpoch int32) Fetch {
	return Fetch{ReplicaID: 9, DirectoryID: kafka.UUID{9}, LeaderEpoch: n.epoch, Offset: offset, LastEpoch: lastEpoch,
		HighWatermark: -1, MaxBytes: 1 << 20}
}

func (n *node) fetch(offset int64, lastEpoch int32) (metalog.FetchResult, error) {
	return n.Fetch(n.t.Context(), n.fetchOf(offset, lastEpoch))
}

func creation(name string, replicas int16) controller.CreateTopics {
	return controller.CreateTopics{Topics: []controller.NewTopic{{Name: name, Partitions: 1, ReplicationFactor: replicas}}}
}

// gate stops the calls of a hook until it opens.
type gate struct{ reached, open chan struct{} }

func newGate() gate { return gate{make(chan struct{}, 100), make(chan struct{})} }

func (g gate) hook(ctx context.Context) error {
	g.reached <- struct{}{}
	select {
	case <-g.open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func background(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}
