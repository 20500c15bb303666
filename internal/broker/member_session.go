package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

const (
	// controllerRetry is the pause before a request that the controller has refused is sent again.
	controllerRetry = 500 * time.Millisecond
	// quickHeartbeat is the interval of heartbeats while the broker waits to be unfenced or released.
	quickHeartbeat = 100 * time.Millisecond
	// leaveTimeout limits a controlled shutdown. Kubernetes kills a process 30 s after SIGTERM.
	leaveTimeout = 20 * time.Second
)

// registerMember registers a new incarnation and starts its heartbeats. The controller refuses that until the session
// of the last one has ended, even after a clean stop. Reusing the incarnation id would avoid the wait, but the broker
// epoch would stay, and leaders would count the fetches of the old process.
func (b *Broker) registerMember(ctx context.Context) error {
	m := b.member
	m.enter(registering)
	limited, cancel := context.WithTimeout(ctx, b.config().Member.RegistrationTimeout)
	defer cancel()
	command := controller.RegisterBroker{Registration: b.registration(ids.OwnIncarnation())}
	command.Features, command.PreviousEpoch = memberFeatures, m.previousEpoch
	for taken := false; ; await.Sleep(limited, controllerRetry) {
		registered, err := quorum.Ask[controller.BrokerRegistered](limited, b.quorum, command, auth.Anonymous)
		switch {
		case err == nil:
			b.epoch = registered.Epoch
			b.log.Info("registered", "broker_epoch", b.epoch, "previous_epoch", m.previousEpoch)
			m.enter(recovering)
			m.loops.Go(b.sendHeartbeats)
			return nil
		case limited.Err() != nil && taken && ctx.Err() == nil:
			return b.idInUse()
		case limited.Err() != nil:
			return b.noController(ctx, err)
		case errors.Is(err, controller.ErrDuplicateBrokerRegistration):
			if !taken {
				b.log.Info("waiting until the controller ends the last session of this node id (broker.session.timeout.ms)")
			}
			taken = true
		case errors.Is(err, controller.ErrInvalidRegistration):
			return fmt.Errorf("the controller refuses the registration: %w; if a log directory is a copy from another "+
				"broker, remove its meta.properties and run: %s", err, ownership.FormatCommand(b.clusterID()))
		case errors.Is(err, controller.ErrUnsupportedVersion), errors.Is(err, controller.ErrInconsistentClusterID):
			return errors.Join(fmt.Errorf("the controller refuses the registration: %w", err),
				b.checkFeatures(b.quorum.Image()))
		}
	}
}

func (b *Broker) idInUse() error {
	id, where := b.config().NodeID, ""
	if other := b.quorum.Image().Broker(id); other != nil {
		where = " at " + b.addressOf(other)
	}
	return fmt.Errorf("another process%s is still running as broker %d: stop it, or start this one with a new node.id "+
		"and empty log directories", where, id)
}

// sendHeartbeats keeps the session alive until the controller releases the broker. The first heartbeat goes out at
// once, because a registration cannot cordon a directory.
func (b *Broker) sendHeartbeats() {
	m := b.member
	defer close(m.released)
	for answered := true; ; {
		c, request := b.config().Member, b.nextHeartbeat()
		ctx, cancel := context.WithTimeout(m.working, c.SessionTimeout/2)
		reply, err := quorum.Ask[controller.HeartbeatReply](ctx, b.quorum, request, auth.Anonymous)
		cancel()
		stale := errors.Is(err, controller.ErrStaleBrokerEpoch) // the metadata will show why
		if reply.ShouldShutDown || stale && request.WantShutdown || m.working.Err() != nil || quorum.IsFailure(err) {
			return
		}
		if err == nil {
			m.contact.Store(int64(time.Since(b.started)))
		}
		if err != nil && answered {
			b.log.Warn("heartbeats to the controller fail", "error", err)
		} else if err == nil && !answered {
			b.log.Info("heartbeats to the controller succeed again")
		}
		answered = err == nil
		wait := c.HeartbeatInterval
		if err != nil || request.WantShutdown || reply.IsFenced != request.WantFence {
			wait = quickHeartbeat
		}
		m.beat.Wait(m.working, wait)
	}
}

func (b *Broker) nextHeartbeat() controller.BrokerHeartbeat {
	state, c := b.member.current(), b.config()
	h := controller.BrokerHeartbeat{BrokerID: c.NodeID, BrokerEpoch: b.epoch, CurrentOffset: b.member.observer.Applied(),
		WantFence: state < running || b.standby(), WantShutdown: state == leaving}
	cordoned := []kafka.UUID{}
	for _, d := range b.dirs.Directories() {
		switch {
		case d.ID == kafka.ZeroUUID:
		case d.Err != nil:
			h.OfflineDirs = append(h.OfflineDirs, d.ID)
		case d.Cordoned || c.Member.Membership != config.FullMember:
			cordoned = append(cordoned, d.ID)
		}
	}
	if metadata.SupportsCordonedDirectories(b.quorum.Image().MetadataVersion()) {
		slices.SortFunc(cordoned, kafka.UUID.Compare)
		h.CordonedDirs = cordoned
	}
	return h
}

// unfence offers the broker for work. The directories are assigned first, because the controller elects leaders when
// it unfences a broker, and passes over replicas in directories that it does not know.
func (b *Broker) unfence(ctx context.Context) error {
	m := b.member
	b.replicas.AwaitLogs(ctx)
	if err := b.sendAssignments(ctx, b.misplaced); err != nil {
		return err
	}
	m.loops.Go(b.keepAssigning)
	m.enter(running)
	return b.awaitImage(ctx, func(image *metadata.Image) bool {
		self := image.Broker(b.config().NodeID)
		return self != nil && (!self.Fenced || b.standby() && len(self.CordonedLogDirs) > 0)
	})
}

// leaveCluster is a member's controlled shutdown. It comes first in a stop, because clients and followers need the
// broker until its leaderships have moved.
func (b *Broker) leaveCluster(ctx context.Context) {
	m := b.member
	defer m.loops.Wait()
	defer m.endLoops()
	if m.current() != running || !b.config().Member.ControlledShutdown {
		return
	}
	m.enter(leaving)
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	select {
	case <-m.released:
	case <-ctx.Done():
		b.log.Warn("the controller has not confirmed the shutdown; remaining leaderships move when the session ends")
		return
	}
	// With the new leaders in its image, the broker can name them to the clients that still wait for an answer.
	brief, cancel := context.WithTimeout(ctx, answerGrace)
	defer cancel()
	_ = b.awaitImage(brief, func(image *metadata.Image) bool {
		return b.checkRegistered(image) != nil || image.Broker(b.config().NodeID).Fenced
	})
	// The next start cannot know that a lost log is whole again. If this fails, the log stays lost.
	_ = b.assignOnce(brief, b.misplaced)
	b.replicas.AwaitLogs(ctx) // the clean marker covers the new logs too
}
