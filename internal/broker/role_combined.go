package broker

import (
	"context"
	"fmt"

	"tidemark/internal/broker/control"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// combinedRole is the controller of a cluster together with one of its brokers. That broker is a member like the
// others, except that it reaches the controller without a socket.
type combinedRole struct {
	*base
	// Set by check.
	broker *membership
	own    *ownLog
	port   *admin.Port
	// Set by start.
	controller *control.Controller
}

func (r *combinedRole) configure(p *process) (_ *base, err error) {
	r.base, err = newBase(p, traits{properties: p.founderProperties(), servesClients: true, opensController: true,
		decidesChanges: true, failure: memberFailure,
		users:  func() *metadata.Image { return r.controller.Leader().Image() },
		secret: func() []byte { return r.broker.dirs.secret() }})
	return r.base, err
}

func (r *combinedRole) check(ctx context.Context) (err error) {
	addresses := func() []string { return []string{r.listeners.Controller()[0].Advertised.Address()} }
	if r.broker, err = newMembership(r.base, addresses, false); err != nil {
		return err
	}
	dirs := r.broker.dirs
	if r.own, err = previewAsController(r.base, dirs, true); err != nil {
		return err
	}
	if err := dirs.CheckStraysOfController(r.own.expected); err != nil {
		return err
	}
	if err := r.listeners.OpenController(ctx); err != nil {
		return err
	}
	// The other brokers may be using features that this node's broker lacks.
	if err := r.broker.member.CheckFeatures(r.own.expected); err != nil {
		return fmt.Errorf("%w\nthat needs a controller, so run this node with Kafka or with process.roles=controller "+
			"meanwhile", err)
	}
	if r.port, err = openAdminPort(ctx, r.base, dirs, r.broker.member, ""); err != nil {
		return err
	}
	return r.broker.check(ctx, r.own.expected)
}

func (r *combinedRole) start(ctx context.Context) (err error) {
	if r.controller, err = takeOffice(r.base, r.own); err != nil {
		return err
	}
	leader := r.controller.Leader()
	local := leader.Follow()
	r.broker.observe(local, leader.Image())
	if err := r.controller.AdaptFeatures(ctx); err != nil {
		return err
	}
	if err := control.AddFirstUsers(ctx, local, r.opts.FirstUsers); err != nil {
		return err
	}
	if err := r.broker.member.CatchUp(ctx); err != nil {
		return err
	}
	// Neither ACLs and users nor the other brokers wait until this node's broker has loaded its logs.
	r.acls.Follow(leader)
	if err := serveBrokers(ctx, r.base, r.broker.dirs.ClusterID(), r.controller); err != nil {
		return err
	}
	if err := r.broker.load(ctx, serviceOptions{shown: local, leader: leader}); err != nil {
		return err
	}
	if err := r.broker.serve(ctx); err != nil {
		return err
	}
	control.ExpireTokens(r.settings.Static(), r.broker.service.door, r.scheduler, r.log)
	return nil
}

func (r *combinedRole) adminPort() *admin.Port { return r.port }

func (r *combinedRole) becomeReady() { r.broker.becomeReady(r.port, true) }
