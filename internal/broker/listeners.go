package broker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

// listener is a listener for clients. secureListeners creates it, and listen opens its socket.
type listener struct {
	server.Listener
	config     config.Listener
	advertised metadata.Endpoint
}

// listen opens the sockets of the broker's listeners. Nothing is accepted yet.
func (b *Broker) listen(ctx context.Context) (err error) {
	for _, l := range b.listeners {
		var lc net.ListenConfig
		if l.Net, err = lc.Listen(ctx, "tcp", net.JoinHostPort(l.config.Host, strconv.Itoa(l.config.Port))); err != nil {
			return fmt.Errorf("%w %s: %w", ErrListener, l.Name, err)
		}
		l.advertised = b.advertised(l.config, l.Net.Addr().(*net.TCPAddr).Port)
	}
	b.warnOfExposure()
	return nil
}

func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// advertised returns the address that clients should use: the advertised listener of the same name, or else the
// listener's own address. As in Kafka, port 0 becomes the port that the system chose, and an empty host becomes this
// machine's name.
func (b *Broker) advertised(l config.Listener, port int) metadata.Endpoint {
	e := metadata.Endpoint{Name: l.Name, Host: l.Host, Port: uint16(port), SecurityProtocol: l.ProtocolID()}
	for _, a := range b.config().AdvertisedListeners {
		if a.Name != l.Name {
			continue
		}
		e.Host = a.Host
		if a.Port != 0 {
			e.Port = uint16(a.Port)
		}
	}
	if e.Host == "" {
		e.Host = hostName()
	}
	return e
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
		Logger: b.loggers.Logger(loggers.API), Loggers: b.loggers, Metrics: b.metrics.handlers,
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
	for _, l := range b.listeners {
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
		Metrics: b.fds.Counting(b.metrics), Spare: b.fds.Spare,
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
func (b *Broker) Addresses() []string {
	out := make([]string, len(b.allListeners()))
	for i, l := range b.allListeners() {
		out[i] = l.Net.Addr().String()
	}
	return out
}

func hostName() string {
	if name, err := os.Hostname(); err == nil {
		return name
	}
	return "localhost"
}
