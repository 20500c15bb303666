package broker

import (
	"context"
	"errors"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/control"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// controllerRole is a controller without the broker role. It leaves any partitions in its directories alone.
type controllerRole struct {
	*base
	// Set by check.
	dirs *disks
	own  *ownLog
	port *admin.Port
	// Set by start.
	controller *control.Controller
}

func (r *controllerRole) configure(p *process) (_ *base, err error) {
	r.base, err = newBase(p, traits{properties: p.founderProperties(), opensController: true, decidesChanges: true,
		users:  func() *metadata.Image { return r.controller.Leader().Image() },
		secret: func() []byte { return r.dirs.secret() }, failure: "the controller had to stop"})
	return r.base, err
}

func (r *controllerRole) check(ctx context.Context) (err error) {
	if r.dirs, err = openDisks(r.base, ownership.Open, false); err != nil {
		return err
	}
	r.dirs.failWithHome(func(string, error) {})
	if r.own, err = previewAsController(r.base, r.dirs, false); err != nil {
		return err
	}
	if err := r.guards.CheckStored(r.own.expected); err != nil {
		return err
	}
	if err := r.listeners.OpenController(ctx); err != nil {
		return err
	}
	r.settings.Apply(r.own.expected)
	if err := r.secureListeners(); err != nil {
		return err
	}
	r.port, err = openAdminPort(ctx, r.base, r.dirs, selfSufficient{}, "")
	return err
}

func (r *controllerRole) start(ctx context.Context) (err error) {
	if r.controller, err = takeOffice(r.base, r.own); err != nil {
		return err
	}
	leader := r.controller.Leader()
	if err := r.controller.AdaptFeatures(ctx); err != nil {
		return err
	}
	if err := control.AddFirstUsers(ctx, leader, r.opts.FirstUsers); err != nil {
		return err
	}
	leader.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		if len(d.Configs()) > 0 {
			r.settings.Apply(image)
		}
		r.quotas.Apply(image)
	})
	r.controller.WarnOfReplicas()
	r.acls.Follow(leader)
	if err := serveBrokers(ctx, r.base, r.dirs.ClusterID(), r.controller); err != nil {
		return err
	}
	r.listeners.WarnOfExposure()
	control.ExpireTokens(r.settings.Static(), openDoor(&r.stops, leader, func(context.Context) {}), r.scheduler, r.log)
	access.WarnOfTokens(r.log, r.settings.Static(), leader.Image())
	return nil
}

func (r *controllerRole) adminPort() *admin.Port { return r.port }

func (r *controllerRole) becomeReady() {
	r.dirs.probe()
	r.markReady()
	r.log.Info("ready", "listeners", r.listeners.All().Addresses(), "node", r.config().NodeID,
		"cluster", r.dirs.ClusterID())
}

// previewAsController finds out whether a node can be the controller of a cluster.
func previewAsController(b *base, dirs *disks, servesClients bool) (*ownLog, error) {
	if err := control.CheckSoleVoter(b.settings.Static()); err != nil {
		return nil, err
	}
	if err := control.CheckListeners(b.settings.Static(), servesClients); err != nil {
		return nil, err
	}
	if err := dirs.CheckForController(); err != nil {
		return nil, err
	}
	own, err := previewOwnLog(b, dirs, true)
	if err != nil {
		return nil, err
	}
	return own, errors.Join(dirs.CheckSoleController(own.expected), control.CheckLevel(own.expected))
}

// takeOffice opens the metadata log, and makes this node the controller.
func takeOffice(b *base, own *ownLog) (*control.Controller, error) {
	q, err := own.open()
	if err != nil {
		return nil, err
	}
	return control.New(control.Options{Settings: b.settings, Quorum: q, Fail: b.fail, Scheduler: b.scheduler,
		Log: b.log}), nil
}
