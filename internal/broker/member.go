package broker

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/logdir"
)

// observer is a member's way to the controller: a *quorum.Observer, or a *quorum.Local in the controller's process.
type observer interface {
	cluster
	Applied() int64
	Await(ctx context.Context, offset int64) error
	CaughtUp(ctx context.Context) error
	KRaftVersion() int16
}

// member is the state of a broker in a cluster.
type member struct {
	observer             observer
	controllers, brokers *peer.Dialer

	// life ends, with the reason as its cause, when the broker cannot stay in the cluster.
	life context.Context
	fail context.CancelCauseFunc
	// working ends the loops that talk to the controller.
	working  context.Context
	endLoops context.CancelFunc
	loops    sync.WaitGroup

	state    atomic.Int32  // a memberState
	contact  atomic.Int64  // time of the last answered heartbeat, in ns since the start
	beat     await.Signal  // asks for a heartbeat now
	assign   await.Signal  // asks for a check of the directory assignments
	released chan struct{} // closed when the heartbeats have ended

	// Set before the registration.
	survey        *logdir.Survey
	lastSeen      *metadata.Image // of the metadata log as the last run left it
	previousEpoch int64

	lost lostLogs

	view *standbyView // nil unless the broker is a standby
}

type memberState int32

const (
	catchingUp memberState = iota
	registering
	recovering
	running
	leaving
)

func (m *member) enter(s memberState) {
	m.state.Store(int32(s))
	m.beat.Raise()
}

func (m *member) current() memberState { return memberState(m.state.Load()) }

func newMember() *member {
	m := &member{beat: await.NewSignal(), assign: await.NewSignal(), released: make(chan struct{})}
	m.life, m.fail = context.WithCancelCause(context.Background())
	m.working, m.endLoops = context.WithCancel(context.Background())
	return m
}

// Failed returns a channel that is closed when a member or a controller cannot stay in its cluster. The caller must
// then call [Broker.Stop], which returns the reason. For a single node the channel is nil.
func (b *Broker) Failed() <-chan struct{} {
	if b.control != nil {
		return b.control.life.Done()
	}
	if b.member == nil {
		return nil
	}
	return b.member.life.Done()
}

// join starts a member. It touches no log before it has caught up, because its own copy of the metadata may be older
// than its logs. It takes on no role before it has registered, because until then the roles are those of its last run.
func (b *Broker) join(ctx context.Context) error {
	b.member = newMember()
	if config.ServesBrokers(b.opts.Properties) {
		b.control = &control{life: b.member.life, fail: b.member.fail}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.member.life, cancel)()
	err := runSteps(ctx, b.configure, b.makeAuthorizer, b.openDirectories, b.findCluster, b.checkCluster,
		b.preflight, b.makeBrokerDialer, b.checkPorts, b.reachController, b.catchUp, b.followACLs, b.serveController,
		b.expectPeers, b.makeStandbyView, b.makeCoordinators, b.makeReplicas, b.listen, b.findLostLogs,
		b.registerMember, b.reportLostLogs, b.loadReplicas, b.openStandby, b.serve, b.unfence, b.watchTokens)
	if cause := context.Cause(b.member.life); cause != nil {
		return cause
	}
	return err
}

// findCluster previews the metadata of the cluster. The admin port is open while a broker waits for its controllers.
func (b *Broker) findCluster(ctx context.Context) error {
	if b.control != nil {
		return runSteps(ctx, b.checkController, b.startAdmin)
	}
	return runSteps(ctx, b.checkMemberDirectories, b.startAdmin, b.findControllers, b.previewCluster)
}

func (b *Broker) reachController(ctx context.Context) error {
	if b.control != nil {
		return b.lead(ctx)
	}
	return runSteps(ctx, b.identify, b.observe)
}

// remote says where the controllers are.
func (b *Broker) remote() quorum.Remote {
	c := b.config()
	r := quorum.Remote{Listener: c.ControllerListenerNames[0],
		Voters: map[int32]string{}, RequestTimeout: c.Member.QuorumRequestTimeout,
		RetryBackoff: c.Member.QuorumRetryBackoff}
	for _, v := range c.QuorumVoters {
		r.Voters[v.ID] = net.JoinHostPort(v.Host, strconv.Itoa(v.Port))
	}
	for _, address := range c.QuorumBootstrapServers {
		if _, rest, found := strings.Cut(address, "://"); found {
			address = rest
		}
		r.Bootstrap = append(r.Bootstrap, address)
	}
	return r
}

func (b *Broker) observerOptions() (quorum.Options, quorum.Remote, error) {
	remote := b.remote()
	remote.ClusterID, remote.Dialer, remote.Stopped = b.clusterID(), b.member.controllers, b.member.fail
	options, err := b.quorumOptions()
	return options, remote, err
}

// observe begins to fetch the metadata log.
func (b *Broker) observe(context.Context) error {
	options, remote, err := b.observerOptions()
	if err != nil {
		return err
	}
	o, err := quorum.Observe(options, remote)
	if err != nil {
		return err
	}
	b.quorum, b.member.observer, b.member.lastSeen = o, o, o.TakeFound()
	b.scheduler.Every(snapshotCheck, snapshotCheck, func() {
		if _, _, err := o.MaybeSnapshot(); err != nil && !quorum.IsFailure(err) {
			b.log.Error("cannot write a snapshot of the metadata", "error", err)
		}
	})
	return nil
}

func (b *Broker) catchUp(ctx context.Context) error {
	b.log.Info("joining the cluster", "cluster", b.clusterID(), "membership", b.config().Member.Membership)
	return b.awaitController(ctx, b.member.observer.CaughtUp)
}

// awaitController limits a wait for the controllers.
func (b *Broker) awaitController(ctx context.Context, wait func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, b.config().Member.RegistrationTimeout)
	defer cancel()
	err := wait(limited)
	if err != nil && limited.Err() != nil {
		return b.noController(ctx, err)
	}
	return err
}

// noController explains why a wait for the controllers has ended. ctx is that of the start.
func (b *Broker) noController(ctx context.Context, last error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("no active controller answered within %v (initial.broker.registration.timeout.ms): %w\n"+
		"check that the controllers at %s are running, and that listener %s has their security settings; a "+
		"Tidemark node with both roles needs "+config.OpenControllerKey+"=true",
		b.config().Member.RegistrationTimeout, last, strings.Join(b.controllerAddresses(), ", "), b.remote().Listener)
}

// awaitImage waits until an image that meets a condition has been applied.
func (b *Broker) awaitImage(ctx context.Context, met func(*metadata.Image) bool) error {
	for o := b.member.observer; ; {
		image := o.Image()
		if met(image) {
			return o.Await(ctx, image.Offset())
		}
		if err := o.Await(ctx, image.Offset()+1); err != nil {
			return err
		}
	}
}

// loadReplicas opens the logs and gives them their roles. Both happen in the first call of the subscriber, and so with
// one image. Otherwise a topic that is deleted and recreated in between would inherit the old records.
func (b *Broker) loadReplicas(ctx context.Context) error {
	var load sync.Once
	var err error
	b.quorum.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		load.Do(func() { err = b.loadLogs(ctx, func() *metadata.Image { return image }) })
		if err != nil {
			return
		}
		if replaced := b.checkRegistered(image); replaced != nil {
			b.member.fail(replaced) // the roles in this image are not meant for this process
			return
		}
		b.follow(d, image)
	})
	if err == nil {
		b.replicas.CheckpointHighWatermarks() // a directory without checkpoints looks wiped
		b.scheduleHighWatermarks()
	}
	return err
}

// followAsMember is the part of follow that only a member needs.
func (b *Broker) followAsMember(d *metadata.Delta, image *metadata.Image) {
	if err := b.checkChange(d, image); err != nil {
		b.member.fail(err)
	}
	if len(d.Topics()) > 0 {
		b.member.lost.follow(image, b.config().NodeID)
		b.member.assign.Raise()
	}
}

func (b *Broker) standby() bool { return b.config().Member.Membership == config.Standby }

// memberTrouble returns why a member is not ready, or "" if it is ready or loading its logs.
func (b *Broker) memberTrouble() string {
	m := b.member
	if m == nil {
		return ""
	}
	switch m.current() {
	case catchingUp:
		return "fetching the metadata from the controllers"
	case registering:
		return "registering with the controller, which waits until the session of the last run has ended"
	case leaving:
		return "leaving the cluster"
	case running:
		if self := b.quorum.Image().Broker(b.config().NodeID); self == nil || self.Fenced && !b.standby() {
			return "fenced by the controller"
		}
	}
	return ""
}

// memberRemarks returns the problems that leave a member ready. Without controllers, the present leaders keep working.
func (b *Broker) memberRemarks() (lines []string) {
	if b.member == nil {
		return nil
	}
	silence := time.Since(b.started) - time.Duration(b.member.contact.Load())
	if silence > b.config().Member.SessionTimeout {
		lines = append(lines, fmt.Sprintf("no controller has answered for %v", silence.Round(time.Second)))
	}
	if names := b.stillLost(); len(names) > 0 {
		lines = append(lines, "lost logs that are not in sync again: "+human.List(names))
	}
	return lines
}
