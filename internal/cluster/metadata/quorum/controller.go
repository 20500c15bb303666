package quorum

import (
	"cmp"
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/metadata/rafttransport"
	"tidemark/internal/cluster/metadata/voter"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/record"
)

// tick is the Raft tick interval. The leader sends one heartbeat per tick.
const tick = 100 * time.Millisecond

// Requester sends requests to a controller.
type Requester interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// ControllerOptions configure a [Controller].
type ControllerOptions struct {
	Options
	// Remote may include this node. For a sole controller it lists no other.
	Remote Remote
	// Joins means that the config lists other controllers, so this node must not bootstrap its own quorum.
	Joins       bool
	Incarnation kafka.UUID // incarnation id of this process, shared by its controller and its broker

	ElectionTimeout time.Duration // controller.quorum.fetch.timeout.ms; 0 means Kafka's default
	SessionTimeout  time.Duration // broker.session.timeout.ms
	AutoJoin        bool          // controller.quorum.auto.join.enable
	FastFailover    bool          // the timeouts are defaults, so a silent node may be replaced before they expire

	DescribeLogs active.DescribeLogsFunc // for unclean recovery; may be nil

	// Prepare may submit commands each time the node becomes active, before any other caller can. It may be nil.
	Prepare func(ctx context.Context, o *active.Controller) error
}

// Controller is one of the controllers of a cluster, or the only one. Create it with [OpenController].
//
// It is an [Observer] whose log is written by package voter. Whenever it cannot take part in Raft, it fetches the log
// from the leader like a broker. While it is the leader, it has an [active.Controller].
//
// Its subscribers must be quick, because the response to each change waits for them. A broker subscribes to a [Relay].
type Controller struct {
	*Observer
	options        ControllerOptions
	asVoter        voter.Options
	transport      *rafttransport.Transport
	changed        await.Signal // raised by transport
	directoryID    atomic.Pointer[kafka.UUID]
	tokens         atomic.Uint64 // the last token used for a Raft ReadIndex request
	seenEpoch      atomic.Int32  // the highest epoch passed to SawEpoch
	resigned       atomic.Bool
	regularSession atomic.Bool           // see AllowFastFailover
	yielded        atomic.Int32          // the last epoch in which Yield gave up the leadership
	leaderHints    await.Value[[]string] // see collectLeaderHints

	warnOfFormatting sync.Once

	// Set by Start.
	own      Requester
	versions []protocol.Range

	// Only the goroutine that runs participate sets these.
	leadership  await.Value[leadership]
	driver      atomic.Pointer[raftDriver] // nil unless the node runs Raft
	fetcher     *fetcher
	voteLostAt  time.Time
	triedRepair time.Time
	predecessor atomic.Int32 // the last leader other than this node, or none

	recovered atomic.Int64                      // see Status.Recovered
	activeCtl atomic.Pointer[active.Controller] // nil unless this is the active controller

	mu            locks.Mutex
	participation participation
}

// leadership is this node's view of the current leader.
type leadership struct {
	epoch, leader int32
	established   bool  // this node leads, and its first record is committed
	committed     int64 // the high watermark; included so that a commit wakes the waiters
}

// participation is this node's role in the quorum. Its slices and maps are replaced, never modified.
type participation struct {
	voterState VoterState
	hasVote    bool
	voters     []int32
	awaited    []int32
	positions  map[int32]position // only on the leader
}

// position is the replication progress of a voter.
type position struct {
	end      int64
	caughtUp time.Time // when it last had the leader's whole log
}

func newController(o ControllerOptions) *Controller {
	o.ElectionTimeout = cmp.Or(o.ElectionTimeout, 2*time.Second)
	n := &Controller{Observer: newObserver(o.Options, o.Remote), options: o, changed: await.NewSignal()}
	n.asVoter = voter.Options{NodeID: o.NodeID, Log: n.log, Joins: o.Joins, ElectionTicks: int(o.ElectionTimeout / tick),
		Now: o.Clock, Logger: n.o.Logger}
	n.hasPeers = func() bool { return o.Joins && !n.isOnlyVoter(n.currentParticipation().voters) }
	n.fetcher = &fetcher{Observer: n.Observer, as: controllerIdentity{n}}
	n.transport = rafttransport.New(rafttransport.Options{ClusterID: o.Remote.ClusterID, NodeID: o.NodeID,
		Address: n.address(),
		Fixed:   n.hasFixedAddress, Dialer: o.Remote.Dialer, Timeout: n.remote.RequestTimeout, Clock: o.Clock,
		Changed: n.changed})
	n.directoryID.Store(&o.DirectoryID)
	n.tokens.Store(binary.BigEndian.Uint64(o.Incarnation[:])) // random start, to ignore responses meant for an old process
	n.predecessor.Store(metalog.None)
	return n
}

// Start begins voting or fetching. The Requester must call this node's controller listener directly, without a socket
// or authentication. The ranges are the API versions which that listener serves.
func (c *Controller) Start(own Requester, versions []protocol.Range) {
	c.own = own
	c.versions = versions
	c.run(c.participate, c.publishAll, c.activateWhenLeader, c.snapshotWhenUrgent, c.keepRegistered, c.logChanges,
		c.collectLeaderHints, c.scrub, c.writeCommitHints)
}

// Close stops the node and closes its log. A second call does nothing.
func (c *Controller) Close() error {
	defer c.transport.Close()
	return c.Observer.Close()
}

// FreeReserve releases the disk space reserved for the metadata log. Call it after the last write of a shutdown.
func (c *Controller) FreeReserve() { c.log.FreeReserve() }

// SetDirectoryID updates the id of the log directory. The leader then records it.
func (c *Controller) SetDirectoryID(id kafka.UUID) { c.directoryID.Store(&id) }

func (c *Controller) currentDirectoryID() kafka.UUID { return *c.directoryID.Load() }

func (c *Controller) endpoints() (list []record.Endpoint) {
	for _, e := range c.o.Endpoints {
		list = append(list, record.Endpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return list
}

func (c *Controller) address() string { return c.remote.addressIn(c.endpoints()) }

func (c *Controller) currentParticipation() participation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.participation
}

func (c *Controller) updateParticipation(change func(*participation)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.participation)
}

func (c *Controller) setLeadership(epoch, leader int32, established bool) {
	if leader != metalog.None && leader != c.o.NodeID {
		c.predecessor.Store(leader)
	}
	if r := (leadership{epoch, leader, established, c.log.Committed()}); r != c.leadership.Get() {
		c.leadership.Set(r)
	}
}

// snapshotWhenUrgent takes a snapshot as soon as a record requires one. If that fails, the next periodic call of
// MaybeSnapshot retries it.
func (c *Controller) snapshotWhenUrgent() error {
	for applied := int64(-1); ; {
		var err error
		if applied, err = c.applied.Await(c.life, func(now int64) bool { return now > applied }); err != nil {
			return err
		}
		c.stateMu.Lock()
		urgent := c.replay.NeedsSnapshot()
		c.stateMu.Unlock()
		if !urgent {
			continue
		}
		if _, _, err := c.MaybeSnapshot(); err != nil {
			await.Sleep(c.life, returnInterval)
		}
	}
}
