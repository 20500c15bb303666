package broker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/serve/server"
)

// control is the state of a controller that other brokers can join. If the node has the broker role too, that broker is
// a member like the others, except that it reaches the controller without a socket.
type control struct {
	leader  *quorum.Leader
	server  *server.Server
	serving sync.WaitGroup

	// life ends, with the reason as its cause, when the controller cannot go on. A member shares it.
	life context.Context
	fail context.CancelCauseFunc
}

func (b *Broker) controllerOnly() bool { return b.control != nil && b.member == nil }

// newest returns the source of ACLs and users. On a controller they must not wait for a broker that loads its logs.
func (b *Broker) newest() cluster {
	if b.control != nil {
		return b.control.leader
	}
	return b.quorum
}

// startControllerOnly starts a node without the broker role. It leaves any partitions in its directories alone.
func (b *Broker) startControllerOnly(ctx context.Context) error {
	b.control = &control{}
	b.control.life, b.control.fail = context.WithCancelCause(context.Background())
	return runSteps(ctx, b.configure, b.makeAuthorizer, b.openDirectories, b.checkController, b.preflight,
		b.startAdmin, b.lead, b.followAsController, b.followACLs, b.serveController, b.watchTokens)
}

// checkController finds out whether this node can be the controller, and binds its ports.
func (b *Broker) checkController(ctx context.Context) error {
	return runSteps(ctx, b.checkSoleVoter, b.checkControllerSettings, b.checkControllerDirectories,
		b.listeners.OpenController, b.checkOwnBrokerFits)
}

// lead makes this node the controller.
func (b *Broker) lead(ctx context.Context) error {
	return runSteps(ctx, b.identify, b.openMetadata, b.takeOffice, b.adaptFeatures, b.addFirstUsers)
}

func (b *Broker) takeOffice(context.Context) error {
	leader := quorum.Lead(b.quorum.(*quorum.Quorum), b.config().Member.SessionTimeout, b.control.fail)
	b.control.leader, b.quorum = leader, leader
	if b.member != nil {
		b.member.observer, b.member.lastSeen = leader.Follow(), leader.Image()
		b.quorum = b.member.observer
	}
	b.warnOfStoredMinISR(leader.Image())
	return nil
}

// adaptFeatures prepares a single node's metadata for other brokers. Without controller.quorum.voters it makes the
// quorum dynamic, because Java brokers then find the controller's address only in the log.
func (b *Broker) adaptFeatures(ctx context.Context) error {
	const name = "kraft.version"
	leader := b.control.leader
	for other := range leader.Image().Brokers() {
		if other.ID != b.config().NodeID {
			return nil
		}
	}
	if len(b.config().QuorumVoters) > 0 || leader.KRaftVersion() > 0 {
		return nil
	}
	update := controller.UpdateFeatures{Updates: []controller.FeatureUpdate{
		{Name: name, Level: 1, Type: controller.Upgrade}}}
	if _, err := leader.Submit(ctx, update, auth.Anonymous); err != nil {
		return fmt.Errorf("prepare the features for a cluster: %w", err)
	}
	b.log.Info("changed a feature, so that other brokers can join", "feature", name, "level", 1)
	return nil
}

// followAsController applies the configs and quotas on a node without the broker role.
func (b *Broker) followAsController(context.Context) error {
	b.door = newDoor(b.quorum, nil)
	b.quorum.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		if len(d.Configs()) > 0 {
			b.storeConfigs(image)
		}
		b.quotas.Apply(image)
	})
	if n := count(b.ownReplicas(b.quorum.Image())); n > 0 {
		b.log.Warn("this node still has replicas, which are offline without the broker role", "replicas", n)
	}
	return nil
}

// sessionChecks is how often per session timeout the controller looks for silent brokers.
const sessionChecks = 16

func (b *Broker) scheduleControllerTasks() {
	every := max(b.config().Member.SessionTimeout/sessionChecks, time.Millisecond)
	failing := false
	b.scheduler.Every(every, every, func() {
		err := b.control.leader.ExpireSessions(b.scheduler.Context())
		if err != nil && !failing && !quorum.IsFailure(err) {
			b.log.Error("a silent broker keeps its leaderships", "error", err)
		}
		failing = err != nil
	})
	c := b.static.Controller()
	b.scheduleElections(c.UncleanElectionInterval, controller.ReviewLeaders{Unclean: true})
	if c.BalanceLeaders {
		b.scheduleElections(c.BalanceInterval, controller.ReviewLeaders{})
	}
}

func (b *Broker) scheduleElections(every time.Duration, review controller.ReviewLeaders) {
	b.scheduler.Every(every, every, func() {
		var err error
		for more := true; more; {
			more, err = quorum.Ask[bool](b.scheduler.Context(), b.control.leader, review, auth.Anonymous)
		}
		if err != nil && !quorum.IsFailure(err) && b.scheduler.Context().Err() == nil {
			b.log.Warn("periodic leader elections have failed", "error", err)
		}
	})
}
