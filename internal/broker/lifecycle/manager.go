package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/network"
	"tidemark/internal/broker/features"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
)

// Observer is the broker's connection to the controller: a *quorum.Observer, or a *quorum.Relay in combined mode.
type Observer interface {
	quorum.Source
	Applied() int64
	Await(ctx context.Context, offset int64) error
	CaughtUp(ctx context.Context) error
	KRaftVersion() int16
	Forward(ctx context.Context, client *protocol.Conn, h protocol.RequestHeader, body []byte) ([]byte, error)
}

// LocalController is the controller in the same process, in combined mode.
type LocalController interface {
	// QuorumLost reports whether so many voters have stopped that no controller can respond.
	QuorumLost() bool
}

// Options are the inputs of a [Manager].
type Options struct {
	Settings *settings.Live
	Dirs     *ownership.Dirs
	// Controllers returns the addresses of the controllers, for messages.
	Controllers func() []string
	// Incarnation is the id with which this run registers.
	Incarnation kafka.UUID
	// LocalController is the controller in this process, or nil. If it is set, startup waits indefinitely for an active
	// controller, because exiting would remove a voter from the quorum.
	LocalController LocalController
	// AllowFastFailover tells that controller whether the broker offers a short session. It may be nil.
	AllowFastFailover func(allowed bool)
	// StayFenced makes the broker only replicate: it never becomes leader or joins the ISR.
	StayFenced bool
	// AcceptLostLogs lets a log that has lost records lead, if no other broker has a copy.
	AcceptLostLogs bool
	// FencingDelay replaces active.FencingDelay, unless it is zero.
	FencingDelay time.Duration
	// Fail is called with the reason when the broker cannot stay in the cluster.
	Fail func(error)

	Clock     func() time.Time
	Network   network.Network
	Scheduler *scheduler.Scheduler
	Log       *slog.Logger
}

// Manager manages a broker's registration and session with the controller.
type Manager struct {
	o       Options
	dirs    *logdir.Manager // o.Dirs.Logs()
	started time.Time

	observer Observer         // set by SetObserver
	epoch    int64            // set by Register
	replicas *replica.Manager // set by Load

	// loopCtx is the context of the loops that talk to the controller.
	loopCtx  context.Context
	endLoops context.CancelFunc
	loops    sync.WaitGroup

	state          atomic.Int32 // holds a value of type state
	lastContact    atomic.Int64 // time of the last successful heartbeat, in ns since started
	lease          *replica.Lease
	heartbeatNow   await.Signal  // triggers an immediate heartbeat
	assign         await.Signal  // triggers a check of the directory assignments
	heartbeatsDone chan struct{} // closed when the heartbeats have ended
	fencingDelay   fencingDelay

	assigning await.Mutex // serializes AssignReplicasToDirs requests

	resigning sync.Map // the replica.Resignation of each partition that was passed to resignSoon

	// State that is shared with the Watchdog.
	rolesChanged    atomic.Bool // a partition has changed since it last checked
	wantFence       atomic.Bool
	avoidLeadership atomic.Bool
	fenced          atomic.Bool // according to the last heartbeat response
	// See Rejects.
	staleMetadata, servesNothing, coordinates atomic.Bool

	uncordoning await.Mutex // held while AddReplicas has set uncordoned
	uncordoned  atomic.Bool

	// State for detecting logs that have lost records. It is used from SetObserver until Register returns.
	inventory     *logdir.Inventory
	lastSeen      *metadata.Image // the metadata that the previous run left on disk
	previousEpoch int64

	lost lostLogs
}

type state int32

const (
	catchingUp state = iota
	registering
	awaitingSessionExpiry // rejected, because the previous incarnation's session has not expired
	duplicateID           // rejected, because another process runs with this id
	retrying              // the registration has failed for another reason
	recovering
	running
	shuttingDown
)

func (m *Manager) setState(s state) {
	m.state.Store(int32(s))
	m.heartbeatNow.Raise()
}

func (m *Manager) currentState() state { return state(m.state.Load()) }

// New returns a manager that has not contacted the controller yet.
func New(o Options) *Manager {
	m := &Manager{o: o, dirs: o.Dirs.Logs(), started: time.Now(), epoch: checkpoint.UnknownBrokerEpoch,
		heartbeatNow: await.NewSignal(),
		assign:       await.NewSignal(), heartbeatsDone: make(chan struct{})}
	m.fencingDelay.length = cmp.Or(o.FencingDelay, active.FencingDelay)
	m.lease = replica.NewLease(time.Now, replica.RealTimer, m.heartbeatNow.Raise)
	m.loopCtx, m.endLoops = context.WithCancel(context.Background())
	return m
}

func (m *Manager) config() *config.Broker { return m.o.Settings.Broker() }

// Epoch returns the current broker epoch, or -1 before the registration.
func (m *Manager) Epoch() int64 { return m.epoch }

// Features returns the features for ApiVersions.
func (m *Manager) Features() protocol.Features {
	return features.OfCluster(features.OfBroker, m.observer.Image(), m.observer.KRaftVersion())
}

// SetObserver sets the connection to the controller. lastSeen is the image that the previous run left on disk.
func (m *Manager) SetObserver(observer Observer, lastSeen *metadata.Image) {
	m.observer = observer
	m.lastSeen = lastSeen
}

// CatchUp waits until the observer has the controller's metadata.
func (m *Manager) CatchUp(ctx context.Context) error {
	m.o.Log.Info("joining the cluster", "cluster", m.o.Dirs.ClusterID(), "membership", m.config().Member.Membership)
	return m.controllerWait().await(ctx, m.observer.CaughtUp)
}

func (m *Manager) controllerWait() controllerWait {
	return controllerWait{config: m.config(), controllers: m.o.Controllers(), endless: m.o.LocalController != nil}
}

// Register registers the broker with the addresses of its listeners. It first looks for logs that have lost records,
// and reports them to the controller once it is registered.
func (m *Manager) Register(ctx context.Context, endpoints []metadata.Endpoint) error {
	announce, err := m.findLostLogs()
	if err != nil {
		return err
	}
	if err := m.register(ctx, endpoints); err != nil {
		return err
	}
	announce() // only now is it certain that the replicas do not belong to another broker with this id
	return m.reportLostLogs(ctx)
}

// Partitions is the part of a broker that holds its logs.
type Partitions interface {
	// Load opens the logs that an image places on the broker.
	Load(ctx context.Context, image *metadata.Image) error
	// Follow applies a change of the metadata.
	Follow(d *metadata.Delta, image *metadata.Image)
	Replicas() *replica.Manager
}

// Load opens the logs and makes them leaders or followers. Both happen in the first call of the subscriber, and thus
// with the same image. Otherwise a topic that is deleted and recreated in between would inherit the old records.
func (m *Manager) Load(ctx context.Context, partitions Partitions) error {
	m.replicas = partitions.Replicas()
	var load sync.Once
	var err error
	m.observer.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		load.Do(func() { err = partitions.Load(ctx, image) })
		if err != nil {
			return
		}
		if replaced := m.checkRegistered(image); replaced != nil {
			m.o.Fail(replaced) // the roles in this image are not meant for this process
			return
		}
		partitions.Follow(d, image)
		m.follow(d, image)
	})
	if err == nil {
		m.replicas.CheckpointHighWatermarks() // a directory without checkpoints looks wiped
	}
	return err
}

func (m *Manager) follow(d *metadata.Delta, image *metadata.Image) {
	if err := m.checkChange(d, image); err != nil {
		m.o.Fail(err)
	}
	m.lost.follow(d, m.config().NodeID)
	if len(d.Topics()) > 0 {
		m.rolesChanged.Store(true)
	}
	if m.needsAssignment(d, image) {
		m.assign.Raise()
	}
	m.fencingDelay.follow(d, m.config().NodeID)
	m.confirmShutdowns(d, image)
}

// awaitImage waits until an image that meets a condition has been applied.
func (m *Manager) awaitImage(ctx context.Context, met func(*metadata.Image) bool) error {
	for o := m.observer; ; {
		image := o.Image()
		if met(image) {
			return o.Await(ctx, image.Offset())
		}
		if err := o.Await(ctx, image.Offset()+1); err != nil {
			return err
		}
	}
}

// NotReadyReason returns why the broker is not ready, or "" if it is ready or loading its logs.
func (m *Manager) NotReadyReason() string {
	switch m.currentState() {
	case catchingUp:
		return "fetching the metadata from the controllers"
	case registering:
		return "registering with the controller"
	case awaitingSessionExpiry:
		return "registering with the controller, which waits until this broker's previous session has expired"
	case duplicateID:
		return "not registered, because its node.id belongs to a running broker; choose another id"
	case retrying:
		return "registering with the controller, which has failed so far; see this node's log"
	case shuttingDown:
		return "leaving the cluster"
	case running:
		if self := m.observer.Image().Broker(m.config().NodeID); self == nil || self.Fenced && !m.o.StayFenced {
			return "fenced by the controller"
		}
	}
	return ""
}

// Warnings returns the problems that do not affect readiness. Without controllers, the current leaders keep working.
func (m *Manager) Warnings() (lines []string) {
	if silence := m.ControllerSilence(); silence > 0 {
		lines = append(lines, fmt.Sprintf("no controller has responded for %v", silence.Round(time.Second)))
	}
	if m.currentState() == running && m.cordonLifted() {
		lines = append(lines, "accepts any new partition until its dynamic config cordoned.log.dirs is deleted")
	}
	if names := m.stillLost(); len(names) > 0 {
		lines = append(lines, "replicas that lost records and are not yet back in sync: "+human.List(names))
	}
	return lines
}

// ControllerSilence returns the time since the last controller response, or 0 if the session has not expired.
func (m *Manager) ControllerSilence() time.Duration {
	if silence := m.sinceLastHeartbeat(); silence > m.config().Member.SessionTimeout {
		return silence
	}
	return 0
}
