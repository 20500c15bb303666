package broker

import (
	"context"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/control"
	"tidemark/internal/broker/features"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/single"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/observe/admin"
)

// singleRole is a node that is a whole cluster: its only controller, and its only broker.
type singleRole struct {
	*baseNode
	// Set by check.
	dirs *disks
	own  *standaloneLog
	port *admin.Port
	// Set by start.
	quorum  *quorum.Standalone
	service *brokerService
	node    *single.Node
}

func (r *singleRole) configure(p *process) (_ *baseNode, err error) {
	r.baseNode, err = newBaseNode(p, baseOptions{properties: p.propertiesWithDefaultID(), servesClients: true,
		decidesChanges: true, usesTiers: true, single: true,
		users: func() *metadata.Image { return r.quorum.Image() }, secret: func() []byte { return r.dirs.secret() }})
	return r.baseNode, err
}

func (r *singleRole) check(ctx context.Context) (err error) {
	if r.dirs, err = openDisks(r.baseNode, ownership.Open, false); err != nil {
		return err
	}
	if err := r.dirs.CheckForSingleNode(); err != nil {
		return err
	}
	if r.own, err = previewStandaloneLog(r.baseNode, r.dirs); err != nil {
		return err
	}
	if err := checkAll(r.own.expected, r.dirs.CheckStandalone, r.checkTiered, r.guards.CheckStored,
		r.dirs.CheckStraysOfSingleNode, r.dirs.FindLost); err != nil {
		return err
	}
	if r.dirs.ClusterID() == "" {
		control.WarnOfIgnoredPeers(r.log, r.settings.Static())
	}
	if err := checkService(r.baseNode, r.dirs, r.own.expected); err != nil {
		return err
	}
	if len(r.settings.Node().Controller().Listeners) > 0 {
		r.log.Info("this is a single node, which other brokers cannot join", "to_allow", config.OpenControllerKey+"=true")
	}
	if r.settings.Node().SyncsByDefault() {
		r.log.Info("a single node syncs each write before it acknowledges it, so that a power loss cannot erase it",
			"for_bulk_loads", "log.flush.interval.ms=1000")
	}
	if r.port, err = openAdminPort(ctx, r.baseNode, r.dirs, standaloneHealth{}, ""); err != nil {
		return err
	}
	return r.listeners.CheckPorts(ctx)
}

func (r *singleRole) checkTiered(image *metadata.Image) error {
	return r.dirs.CheckTiered(image, r.settings.Static())
}

func (r *singleRole) start(ctx context.Context) (err error) {
	if r.quorum, err = r.own.open(); err != nil {
		return err
	}
	r.acls.Follow(r.quorum)
	r.quorum.Subscribe(r.revoker.follow)
	r.metrics.WatchStandalone(r.quorum.Image)
	r.service = newBrokerService(r.baseNode, r.dirs, serviceOptions{clusterID: r.dirs.ClusterID(), metadata: r.quorum,
		clientView: r.quorum, features: func() protocol.Features { return features.OfSingleNode(r.quorum) }})
	r.node = single.New(single.Options{Settings: r.settings, Quorum: r.quorum, Dirs: r.dirs.Dirs,
		Replicas: r.service.replicas, Ready: r.ready.Load, Scheduler: r.scheduler, Log: r.log})
	r.dirs.broker = r.node

	r.dirs.syncs.noteLastRun(r.quorum.Image())
	if err := r.dirs.load(ctx, r.quorum.Image); err != nil {
		return err
	}
	r.dirs.KeepMissingOffline(r.quorum.Image)
	r.quorum.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		r.service.Follow(d, image)
		r.node.Follow(d, image)
	})

	if err := r.listen(ctx); err != nil {
		return err
	}
	control.WarnOfFirstUsers(r.log, r.opts.FirstUsers, r.quorum.Image())
	if err := control.AddFirstUsers(ctx, r.quorum, r.opts.FirstUsers); err != nil {
		return err
	}
	if err := r.node.Register(ctx, r.listeners.Clients().Endpoints()); err != nil {
		return err
	}
	r.service.scheduleHighWatermarks() // the first list of synced logs needs the registration
	if err := r.service.serve(ctx); err != nil {
		return err
	}
	if r.opts.ForTests {
		r.service.api.CreateOffsetsTopic(ctx)
	}
	if err := r.service.startTiering(nil); err != nil {
		return err
	}
	control.ExpireTokens(r.settings.Static(), r.service.gate, r.scheduler, r.log)
	access.WarnOfTokens(r.log, r.settings.Static(), r.quorum.Image())
	return nil
}

func (r *singleRole) dryRun(ctx context.Context, checkErr error) error {
	if checkErr != nil {
		return checkErr
	}
	if err := r.dirs.WarnOfMissing(r.own.expected); err != nil {
		return err
	}
	err := dryRunService(ctx, r.baseNode, r.dirs, r.own.expected)
	if localChecksPassed(err) {
		r.checkListeners(ctx, r.own.expected, false)
	}
	return err
}

func (r *singleRole) adminPort() *admin.Port { return r.port }

func (r *singleRole) becomeReady() {
	r.stops.add(stopMetadata, func(ctx context.Context) error {
		return wrap("leave the cluster", r.node.ControlledShutdown(ctx))
	})
	r.service.startDiskTasks(lifecycle.WatchdogOptions{})
	r.service.becomeReady(r.port, adminView{})
}
