package broker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

// leader returns nil unless other brokers can join this node.
func (b *Broker) leader() *quorum.Leader {
	if b.control == nil {
		return nil
	}
	return b.control.leader
}

// serveController begins to answer brokers, before this node's own broker loads its logs. The controller has a server
// of its own, so that clients cannot use up the connections or the memory that heartbeats need.
func (b *Broker) serveController(context.Context) (err error) {
	c := b.control
	if c == nil {
		return nil
	}
	handler := api.New(api.Options{NodeID: b.config().NodeID, ClusterID: b.clusterID(), Profile: protocol.Controller,
		Metadata: c.leader, Leader: c.leader, Quorum: b.quorumState, Features: b.controllerFeatures, Node: b.node.Load,
		Authorizer: b.authorizer, Audit: b.audit, Quotas: b.quotas, LookupHost: lookupHost, Clock: time.Now,
		Rand: rand.Uint64, Logger: b.loggers.Logger(loggers.API), Loggers: b.loggers, Metrics: b.metrics.Handlers()})
	if c.server, err = b.newServer(handler, handler.Versions(), metadata.NewImage()); err != nil {
		return err
	}
	for _, l := range b.listeners.Controller() {
		b.log.Info("the controller accepts brokers", "listener", l.Name, "address", hostPort(l.Advertised))
		c.serving.Go(func() {
			if err := c.server.Serve(l.Listener); !errors.Is(err, server.ErrClosed) {
				c.fail(fmt.Errorf("listener %s has failed: %w", l.Name, err))
			}
		})
	}
	if b.controllerOnly() { // a broker does this when all its listeners are open
		b.listeners.WarnOfExposure()
	}
	b.metrics.WatchController(b.control.leader.Image)
	b.scheduleControllerTasks()
	return nil
}

func (b *Broker) controllerFeatures() protocol.Features {
	return featuresOf(controller.SupportedFeatures(), b.control.leader.Image(), b.control.leader.KRaftVersion())
}

// stopServing closes the controller's listeners, once the brokers have fetched the last changes.
func (c *control) stopServing(ctx context.Context) {
	if c.server != nil {
		draining, cancel := context.WithTimeout(ctx, answerGrace)
		defer cancel()
		c.leader.Drain(draining)
		_ = c.server.Shutdown(draining) // brokers repeat a request that was cut off
		c.serving.Wait()
	}
}
