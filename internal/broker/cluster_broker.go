package broker

import (
	"context"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// brokerFailure is the prefix of a broker's fatal error.
const brokerFailure = "the broker had to leave the cluster"

// clusterBroker is the wiring shared by brokerRole, combinedRole and standbyRole. They differ in how they reach the
// controller, and in what their clients see.
type clusterBroker struct {
	base      *baseNode
	dirs      *disks
	lifecycle *lifecycle.Manager
	peers     lifecycle.Peers    // set by check
	voter     *quorum.Controller // set in combined mode

	// Set by observe and register.
	observer lifecycle.Observer
	rpc      *noderpc.Network
	service  *brokerService
}

// newClusterBroker locks the directories. o needs only the fields Controllers, Incarnation, LocalController and
// StayFenced.
func newClusterBroker(b *baseNode, o lifecycle.Options) (*clusterBroker, error) {
	dirs, err := openDisks(b, ownership.Open, true)
	if err != nil {
		return nil, err
	}
	o.Settings = b.settings
	o.Dirs = dirs.Dirs
	o.AcceptLostLogs = b.opts.AcceptLostLogs
	o.Fail = b.fail
	o.Scheduler = b.scheduler
	o.Network = b.opts.Network
	o.Clock = b.opts.Clock
	o.Log = b.log
	o.FencingDelay = b.opts.FencingDelay
	m := lifecycle.New(o)
	b.stops.add(leaveCluster, func(ctx context.Context) error {
		m.ControlledShutdown(ctx)
		return nil
	})
	dirs.broker = m
	dirs.failOnMetadataDirLoss(m.ReportFailed)
	return &clusterBroker{base: b, dirs: dirs, lifecycle: m}, nil
}

// check rejects a cluster that this broker cannot join, and prepares the connections to its brokers.
func (cb *clusterBroker) check(ctx context.Context, expected *metadata.Image) error {
	b := cb.base
	if err := checkAll(expected, b.guards.CheckStored, cb.lifecycle.CheckCluster); err != nil {
		return err
	}
	if err := checkService(b, cb.dirs, expected); err != nil {
		return err
	}
	return cb.checkConnections(ctx)
}

// checkSettings is the part of check that does not need the cluster's newest metadata. checkAgain must follow.
func (cb *clusterBroker) checkSettings(ctx context.Context, found *metadata.Image) error {
	b := cb.base
	if err := b.guards.CheckStored(found); err != nil {
		return err
	}
	if err := b.settings.ApplyAtStartup(found); err != nil {
		return err
	}
	if err := b.secureListeners(); err != nil {
		return err
	}
	return cb.checkConnections(ctx)
}

// checkAgain runs the checks that checkSettings omits. Call it before any partition is modified.
func (cb *clusterBroker) checkAgain(image *metadata.Image) error {
	b := cb.base
	if err := checkAll(image, b.guards.CheckStored, cb.lifecycle.CheckCluster); err != nil {
		return err
	}
	if err := checkPartitions(b, cb.dirs, image); err != nil {
		return err
	}
	b.reconfigureListeners()
	return nil
}

func (cb *clusterBroker) checkConnections(ctx context.Context) error {
	b := cb.base
	dialer, err := b.listeners.BrokerDialer()
	if err != nil {
		return err
	}
	cb.peers = lifecycle.Peers{Settings: b.settings, Dialer: dialer}
	return b.listeners.CheckPorts(ctx)
}

// followMetadata follows the metadata through observer, until shutdown.
func (cb *clusterBroker) followMetadata(observer lifecycle.Observer, lastSeen *metadata.Image, rpc *noderpc.Network) {
	cb.observer = observer
	cb.rpc = rpc
	cb.base.stops.close(stopMetadata, "metadata log", observer)
	cb.lifecycle.SetObserver(observer, lastSeen)
}

// register opens the sockets and registers the broker. The caller sets only o.clientView, o.ownGroups and o.standby.
func (cb *clusterBroker) register(ctx context.Context, o serviceOptions) error {
	b := cb.base
	cb.peers.PrefetchCredentials(cb.observer)
	o.clusterID = cb.dirs.ClusterID()
	o.metadata = cb.observer
	o.features = cb.lifecycle.Features
	o.replication = cb.lifecycle.Replication(cb.peers)
	o.connect = cb.peers.Connect
	o.rpc = cb.rpc
	o.rejects = cb.lifecycle.Rejects
	cb.service = newBrokerService(b, cb.dirs, o)
	if err := b.listen(ctx); err != nil {
		return err
	}
	cb.dirs.syncs.noteLastRun(cb.observer.Image())
	if err := cb.lifecycle.Register(ctx, b.listeners.Clients().Endpoints()); err != nil {
		return err
	}
	cb.observer.Subscribe(cb.rpc.PollControllers()) // only after registering, which rules out a duplicate node id
	return nil
}

// skipRegistration records that a [Check] cannot test the registration.
func (cb *clusterBroker) skipRegistration() {
	cb.base.dry.Skip("whether the controller registers the broker", "the request would register it; the controller "+
		"rejects a node.id that another running broker uses")
}

// load loads the logs of the registered broker.
func (cb *clusterBroker) load(ctx context.Context) error {
	if err := cb.lifecycle.Load(ctx, cb.service); err != nil {
		return err
	}
	cb.service.scheduleHighWatermarks()
	replicaLogs.Handle(cb.base.mux, cb.describeLogs)
	return nil
}

// serve accepts connections, and then asks the controller to unfence the broker.
func (cb *clusterBroker) serve(ctx context.Context) error {
	if err := cb.service.serve(ctx); err != nil {
		return err
	}
	if cb.service.o.standby == nil {
		if err := cb.service.startTiering(cb.lifecycle.InSession); err != nil {
			return err
		}
	}
	if err := cb.lifecycle.Unfence(ctx); err != nil {
		return err
	}
	access.WarnOfTokens(cb.base.log, cb.base.settings.Static(), cb.observer.Image())
	return nil
}

func (cb *clusterBroker) becomeReady(port *admin.Port, standby bool) {
	o := lifecycle.WatchdogOptions{Controller: cb.voter}
	if !standby {
		o.Broker = cb.lifecycle
		o.Peers = cb.peers
		o.Disconnect = cb.service.server.Disconnect
	}
	cb.service.startDiskTasks(o)
	cb.service.becomeReady(port, adminView{controllerSilence: cb.lifecycle.ControllerSilence,
		standby: standby, groupsElsewhere: true})
}
