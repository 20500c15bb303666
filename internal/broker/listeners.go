package broker

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

func (b *Broker) makeListeners() {
	b.listeners = listeners.New(listeners.Options{Static: b.static, Config: b.node.Load,
		SystemProperties: b.opts.SystemProperties, Users: b.credentialImage,
		Secret: b.loginSecret, Scheduler: b.scheduler, Log: b.log, Audit: b.audit,
		Metrics: b.metrics, WarnIfExposed: b.warnIfExposed})
}

// credentialImage returns the metadata that holds the users.
func (b *Broker) credentialImage() *metadata.Image {
	if b.readOnly() {
		return b.found.stored
	}
	return b.newest().Image()
}

// loginSecret returns the id of a log directory, which is random. A read-only broker makes its ids up from paths.
func (b *Broker) loginSecret() []byte {
	if ids := b.owned.OnlineIDs(); !b.readOnly() && len(ids) > 0 {
		return ids[0][:]
	}
	return nil
}

func (b *Broker) secureListeners(context.Context) error {
	node := b.node.Load()
	b.warnOfKeys("config has no effect: a JAAS text needs the prefix listener.name.LISTENER.MECHANISM. of a SASL "+
		"listener and one of its enabled mechanisms, in lower case", node.IgnoredJAAS(), noSuggestion)
	b.warnOfKeys("config has no effect: its prefix must name a listener, and optionally one of its enabled mechanisms, "+
		"in lower case", node.MisdirectedKeys(), noSuggestion)
	if b.control == nil && !b.readOnly() && len(node.Controller().Listeners) > 0 {
		b.log.Info("this is a single node, which other brokers cannot join", "to_allow", config.OpenControllerKey+"=true")
	}
	return b.listeners.Secure()
}

func (b *Broker) checkPorts(ctx context.Context) error { return b.listeners.CheckPorts(ctx) }

func (b *Broker) listen(ctx context.Context) error {
	if err := b.listeners.OpenClients(ctx); err != nil {
		return err
	}
	b.listeners.WarnOfExposure()
	return nil
}

// serve begins to accept connections.
func (b *Broker) serve(context.Context) error {
	c := b.config()
	profile, err := protocol.ParseProfile(c.APIVersions)
	if err != nil {
		return err
	}
	b.door = newDoor(b.shown(), b.replicas)
	b.api = api.New(api.Options{NodeID: c.NodeID, ClusterID: b.clusterID(), Profile: profile, Metadata: b.door,
		Replicas: b.replicas, Dirs: b.dirs, Quorum: b.quorumState, LookupHost: lookupHost, Node: b.node.Load,
		Authorizer: b.authorizer, Audit: b.audit, Clock: time.Now, Rand: rand.Uint64,
		Logger: b.loggers.Logger(loggers.API), Loggers: b.loggers, Metrics: b.metrics.Handlers(),
		Features: b.features, ConsumerGroups: b.consumerGroups, Forwarder: b.door.forwarder(),
		Memory: b.decompression, FetchSessionBytes: budget.SessionBytes(c),
		NewProducerID: b.producerIDs.New, Transactions: b.transactions, Markers: b.markers,
		Shares: b.shares, ShareStore: b.shareStore, ShareFetches: b.shareFetches,
		Leader: b.leader(), Quotas: b.quotas, Groups: b.groups})
	var handler protocol.Handler = b.api
	if b.opts.Intercept != nil {
		handler = b.opts.Intercept(handler, b.quorum.Image)
	}
	b.server, err = b.newServer(handler, b.api.Versions(), b.quorum.Image())
	if err != nil {
		return err
	}
	for _, l := range b.listeners.Clients() {
		b.serving.Go(func() {
			if err := b.server.Serve(l.Listener); !errors.Is(err, server.ErrClosed) {
				b.log.Error("listener failed", "listener", l.Name, "error", err)
			}
		})
	}
	return nil
}

// newServer returns a server with the limits of the configs, and with the quotas for addresses of an image.
func (b *Broker) newServer(handler protocol.Handler, versions *protocol.Table, quotas *metadata.Image,
) (*server.Server, error) {
	c := b.config()
	return server.New(server.Options{Handler: handler, Versions: versions, Now: time.Now,
		Logger:  b.loggers.Logger(loggers.Server),
		Metrics: b.fds.Counting(b.metrics.Server()), Spare: b.fds.Spare,
		MaxRequestBytes: c.SocketRequestMaxBytes, TLSBufferBytes: budget.TLSBytes(c),
		MaxQueuedBytes: budget.QueuedBytes(c), IdleTimeout: c.ConnectionsMaxIdle,
		Limits:          b.fds.ConnectionLimits(b.node.Load(), quotas),
		Windows:         quota.Windows{Num: int(c.QuotaWindows), Size: c.QuotaWindow},
		SendBufferBytes: int(c.SocketSendBufferBytes), ReceiveBufferBytes: int(c.SocketReceiveBufferBytes)})
}

func lookupHost(ctx context.Context, host string) error {
	_, err := net.DefaultResolver.LookupHost(ctx, host)
	return err
}

func (b *Broker) quorumState() api.Quorum {
	return api.Quorum{LeaderEpoch: b.quorum.LeaderEpoch(), EndOffset: b.quorum.EndOffset(),
		DirectoryID: b.quorum.VoterDirectory()}
}

// Addresses returns the addresses of the listeners, in the order of the config. Those of the controller come last.
func (b *Broker) Addresses() []string { return b.listeners.All().Addresses() }
