package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

// listenAsController opens the controller's sockets. It comes early, because the metadata log records their ports.
func (b *Broker) listenAsController(ctx context.Context) error {
	for _, l := range b.static.Controller().Listeners {
		var lc net.ListenConfig
		socket, err := lc.Listen(ctx, "tcp", net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		if err != nil {
			return fmt.Errorf("open the controller's listener %s: %w", l.Name, err)
		}
		b.control.listeners = append(b.control.listeners, &listener{Listener: server.Listener{Name: l.Name, Net: socket},
			config: l, advertised: b.advertisedController(l, socket.Addr().(*net.TCPAddr).Port)})
	}
	return nil
}

// secureController is secureListeners for the listeners of a controller that other brokers can join.
func (b *Broker) secureController(context.Context) error {
	if b.control == nil {
		return nil
	}
	for _, l := range b.control.listeners {
		if err := b.secure(l); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return nil
}

// advertisedController returns the address at which brokers reach a listener: that in advertised.listeners, else that
// in controller.quorum.voters, else the listener's own.
func (b *Broker) advertisedController(l config.Listener, port int) metadata.Endpoint {
	c := b.config()
	if len(c.QuorumVoters) > 0 && l.Name == c.ControllerListenerNames[0] {
		l.Host, l.Port = c.QuorumVoters[0].Host, c.QuorumVoters[0].Port
	}
	for _, a := range b.static.Controller().Advertised {
		if a.Name == l.Name && !isWildcard(a.Host) {
			l = a
		}
	}
	if isWildcard(l.Host) {
		l.Host = ""
	}
	return b.advertised(l, cmp.Or(l.Port, port))
}

// controllerEndpoints returns the controller's addresses for the metadata. A single node does not open them.
func (b *Broker) controllerEndpoints() (out []metadata.Endpoint) {
	if b.control != nil {
		for _, l := range b.control.listeners {
			out = append(out, l.advertised)
		}
		return out
	}
	for _, l := range b.node.Load().Controller().Listeners {
		out = append(out, metadata.Endpoint{Name: l.Name, Host: l.Host, Port: uint16(l.Port)})
	}
	return out
}

// allListeners returns the listeners for clients, and then the open ones of the controller.
func (b *Broker) allListeners() []*listener {
	if b.control == nil {
		return b.listeners
	}
	return slices.Concat(b.listeners, b.control.listeners)
}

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
		Rand: rand.Uint64, Logger: b.loggers.Logger(loggers.API), Loggers: b.loggers, Metrics: b.metrics.handlers})
	if c.server, err = b.newServer(handler, handler.Versions(), metadata.NewImage()); err != nil {
		return err
	}
	for _, l := range c.listeners {
		b.log.Info("the controller accepts brokers", "listener", l.Name, "address", hostPort(l.advertised))
		c.serving.Go(func() {
			if err := c.server.Serve(l.Listener); !errors.Is(err, server.ErrClosed) {
				c.fail(fmt.Errorf("listener %s has failed: %w", l.Name, err))
			}
		})
	}
	if b.controllerOnly() { // a broker does this when all its listeners are open
		b.warnOfExposure()
	}
	b.watchController()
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
	for _, l := range c.listeners {
		_ = l.Net.Close() // the server has closed it, unless the start failed
	}
}
