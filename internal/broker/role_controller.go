package broker

import (
	"context"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/control"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// controllerRole is a controller without the broker role. It leaves any partitions in its directories alone.
type controllerRole struct {
	*baseNode
	// Set by check.
	dirs    *disks
	control *clusterController
	port    *admin.Port
}

func (r *controllerRole) configure(p *process) (_ *baseNode, err error) {
	r.baseNode, err = newBaseNode(p, baseOptions{properties: p.propertiesWithDefaultID(), opensController: true,
		decidesChanges: true,
		users:          func() *metadata.Image { return r.control.users.Image() },
		secret:         func() []byte { return r.dirs.secret() }, failure: "the controller had to stop"})
	return r.baseNode, err
}

func (r *controllerRole) check(ctx context.Context) (err error) {
	if r.dirs, err = openDisks(r.baseNode, ownership.Open, false); err != nil {
		return err
	}
	r.dirs.failOnMetadataDirLoss(func(string, error) {})
	r.control = newClusterController(r.baseNode)
	if err := r.control.preview(ctx, r.dirs, false); err != nil {
		return err
	}
	if err := r.guards.CheckStored(r.control.found.Image); err != nil {
		return err
	}
	if err := r.listeners.OpenController(ctx); err != nil {
		return err
	}
	if err := r.settings.ApplyAtStartup(r.control.found.Image); err != nil {
		return err
	}
	if err := r.secureListeners(); err != nil {
		return err
	}
	if r.port, err = openAdminPort(ctx, r.baseNode, r.dirs, r.control.health(standaloneHealth{}), ""); err != nil {
		return err
	}
	r.listeners.WarnOfExposure()
	return r.control.connectToPeers(ctx)
}

func (r *controllerRole) start(ctx context.Context) error {
	if _, err := r.control.start(ctx, r.port, nil); err != nil {
		return err
	}
	node := r.control.controller.Node()
	if !r.control.found.Alone {
		if err := r.guards.CheckStored(node.Image()); err != nil {
			return err
		}
		r.settings.Apply(node.Image())
		r.reconfigureListeners()
	}
	if err := r.listeners.CheckStored(); err != nil {
		r.log.Error("the controller runs without a stored config that it cannot use", "error", err)
	}
	node.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		if len(d.Configs()) > 0 || d.FeaturesChanged() {
			r.settings.Apply(image)
			r.reconfigureListeners()
			r.scheduler.Soon(r.limitControllerConnections)
		}
		r.quotas.Apply(image)
	})
	r.warnOfUnused(node.Image())
	r.settings.SummarizeDifferences(node.Image())
	return nil
}

func (r *controllerRole) warnOfUnused(image *metadata.Image) {
	control.WarnOfReplicas(r.log, r.config().NodeID, image)
	access.WarnOfTokens(r.log, r.settings.Static(), image)
}

func (r *controllerRole) dryRun(ctx context.Context, checkErr error) error {
	if checkErr != nil {
		return checkErr
	}
	image := r.control.found.Image
	r.control.dryRun()
	r.acls.Load(image)
	r.warnOfUnused(image)
	r.settings.ListDifferences(image)
	peers := r.control.peerOptions()
	return r.checkPeers(ctx, peers, r.dirs.Claim(image))
}

func (r *controllerRole) adminPort() *admin.Port { return r.port }

func (r *controllerRole) becomeReady() {
	r.dirs.watch(lifecycle.WatchdogOptions{Controller: r.control.controller.Node()})
	r.markReady()
	r.logReady(r.port, r.dirs.ClusterID())
}
