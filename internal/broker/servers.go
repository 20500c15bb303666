package broker

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/control"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/incident"
	"tidemark/internal/serve/server"
)

// serve starts accepting the connections of clients.
func (s *brokerService) serve(ctx context.Context) error {
	b := s.base
	c := s.base.config()
	co := s.coordinators
	profile, err := protocol.ParseProfile(c.APIVersions)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	s.gate = newSubmitGate(&b.stops, s.o.clientView, s.replicas.AwaitLogs)
	o := apiOptions(b, s.o.clusterID)
	o.Quorum = func() api.Quorum {
		source := s.o.metadata
		return api.Quorum{LeaderEpoch: source.LeaderEpoch(), EndOffset: source.EndOffset(),
			DirectoryID: source.VoterDirectory()}
	}
	o.Profile = profile
	o.Features = s.o.features
	o.Metadata = s.gate
	o.Forwarder = s.gate.forwarder()
	if o.Forwarder != nil { // a single node authenticates to nobody
		o.IsNodeUser = b.listeners.AuthenticatesAs
	}
	o.Replicas = s.replicas
	o.Dirs = s.dirs.Logs()
	o.Memory = b.decompression
	o.FetchSessionBytes = budget.FetchSessionBytes(c)
	o.NewProducerID = co.ProducerIDs.New
	o.Transactions = co.Transactions
	o.Markers = co.Markers
	o.Resolver = co.Resolver
	o.Groups = co.Groups
	o.ConsumerGroups = co.ConsumerGroups
	o.Shares = co.Shares
	o.ShareStore = co.ShareStore
	o.ShareFetches = co.ShareFetches
	o.NodeRPC = s.o.rpc
	o.Standby = s.o.standby
	o.Rejects = s.o.rejects
	o.ReadOnly = s.o.frozen
	o.ClientHosts = func() incident.ClientHosts { return s.server.ClientHosts() }
	o.Deletions = &s.deletions
	s.api = api.New(o)
	var handler protocol.Handler = s.api
	if b.opts.Intercept != nil {
		handler = b.opts.Intercept(handler, s.o.metadata.Image)
	}
	if s.server, err = newServer(b, o.Profile, handler, s.api.Versions(), s.o.metadata.Image()); err != nil {
		return err
	}
	var serving sync.WaitGroup
	for _, l := range b.listeners.Clients().PerSocket() {
		serving.Go(func() {
			if err := s.server.Serve(l); !errors.Is(err, server.ErrClosed) {
				b.log.Error("listener failed", "listener", l.Name, "error", err)
			}
		})
	}
	b.stops.add(drainClients, withDrainTimeout(func(ctx context.Context) {
		if err := s.server.Shutdown(ctx); err != nil {
			b.log.Warn("connections were closed before all responses were sent", "waited", drainTimeout)
		}
		serving.Wait()
	}))
	return nil
}

func (s *brokerService) limitConnections() { s.base.setLimits(s.server, s.o.metadata.Image) }

// limitControllerConnections does nothing on a node that serves no controller listener. IP quotas do not apply there.
func (b *baseNode) limitControllerConnections() {
	if b.controllerServer != nil {
		b.setLimits(b.controllerServer, metadata.NewImage)
	}
}

// setLimits applies the connection limits from configs and quotas. Resolving host names takes time, so it reads the
// configs under the lock; otherwise a slow call could overwrite newer limits.
func (b *baseNode) setLimits(s *server.Server, quotas func() *metadata.Image) {
	b.limiting.Lock()
	defer b.limiting.Unlock()
	s.SetLimits(b.fds.ConnectionLimits(b.opts.Network, b.settings.Node(), quotas()))
}

// serveQuorum joins the quorum and starts serving the controller listeners. They have a separate server, so that
// clients cannot exhaust the connections or the memory that votes and heartbeats need.
func serveQuorum(b *baseNode, clusterID string, c *control.Controller, rpc api.NodeRPC) (*server.Server, error) {
	node := c.Node()
	o := apiOptions(b, clusterID)
	o.Profile = protocol.Controller
	o.Features = c.Features
	o.Controller = node
	o.Metadata = node.LocalView()
	o.NodeRPC = rpc
	o.IsNodeUser = func(user string, mechanism int8) bool {
		return b.listeners.AuthenticatesAs(user, mechanism) ||
			b.controllerServer.HasNodeLogin(listeners.IsSCRAMLogin(user, mechanism))
	}
	handler := api.New(o)
	s, err := newServer(b, o.Profile, handler, handler.Versions(), metadata.NewImage())
	if err != nil {
		return nil, err
	}
	b.controllerServer = s
	node.Subscribe(b.metrics.CountElections(func() bool { return node.ActiveController() != nil }))
	node.Start(handler.LocalClient(), handler.Versions().Ranges())
	b.stops.add(stopController, withTimeout(resignTimeout, node.Resign))
	b.stops.add(stopController, withDrainTimeout(control.Serve(s, b.listeners.Controller(), b.fail)))
	for _, l := range b.listeners.Controller() {
		b.log.Info("the controller accepts brokers", "listener", l.Name, "address", l.Advertised.Address())
	}
	b.metrics.WatchController(node.Status, node.Image)
	return s, nil
}

// serveUnformatted runs a temporary server that tells other controllers that this one has no cluster id yet. The
// returned function closes their connections, so that they request the API versions again, but leaves the ports open.
func serveUnformatted(b *baseNode) (stop func(context.Context) error, err error) {
	o := apiOptions(b, "")
	o.Profile = protocol.Controller
	handler := api.New(o)
	s, err := newServer(b, o.Profile, handler, handler.Versions(), metadata.NewImage())
	if err != nil {
		return nil, err
	}
	sockets, err := b.listeners.Controller().Duplicate(b.opts.Network)
	if err != nil {
		return nil, err
	}
	return withDrainTimeout(control.Serve(s, sockets, b.fail)), nil
}

// withDrainTimeout limits the shutdown of a server to drainTimeout.
func withDrainTimeout(stop func(context.Context)) func(context.Context) error {
	return withTimeout(drainTimeout, stop)
}

func withTimeout(timeout time.Duration, stop func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		stop(ctx)
		return nil
	}
}

// apiOptions returns the options that the handlers for clients and those of the controller share.
func apiOptions(b *baseNode, clusterID string) api.Options {
	return api.Options{NodeID: b.config().NodeID, ClusterID: clusterID, Node: b.settings.Node,
		Authorizer: b.acls.Authorizer, Audit: b.audit, Quotas: b.quotas, LookupHost: b.lookupHost, Clock: b.opts.Clock,
		Rand: rand.Uint64, Logger: b.loggers.Logger(loggers.API), Loggers: b.loggers, Metrics: b.metrics.Handlers(),
		MemoryLimit: b.memoryLimit}
}

// newServer returns a server with the configured limits and the IP quotas of an image.
func newServer(b *baseNode, profile protocol.Profile, handler protocol.Handler, versions *protocol.VersionTable,
	quotas *metadata.Image,
) (*server.Server, error) {
	c := b.config()
	s, err := server.New(server.Options{Handler: handler, Versions: versions, Now: time.Now,
		Controller: profile == protocol.Controller,
		Logger:     b.loggers.Logger(loggers.Server),
		Metrics:    b.fds.CountConnections(b.metrics.Server()), FreeDescriptor: b.fds.CloseIdle,
		MaxRequestBytes: c.SocketRequestMaxBytes, TLSBufferBytes: budget.TLSBytes(c),
		MaxQueuedBytes: budget.QueuedBytes(c), IdleTimeout: c.ConnectionsMaxIdle, MemoryLimit: b.memoryLimit,
		Limits:          b.fds.ConnectionLimits(b.opts.Network, b.settings.Node(), quotas),
		Windows:         quota.Windows{Num: int(c.QuotaWindows), Size: c.QuotaWindow},
		SendBufferBytes: int(c.SocketSendBufferBytes), ReceiveBufferBytes: int(c.SocketReceiveBufferBytes)})
	if err == nil {
		b.revoker.add(s)
	}
	return s, err
}

func (b *baseNode) lookupHost(ctx context.Context, host string) error {
	_, err := b.opts.Network.LookupIP(ctx, host)
	return err
}
