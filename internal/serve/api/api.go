package api

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/coordinators/txnrecovery"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/fetchsession"
	"tidemark/internal/serve/incident"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
)

// Metadata provides the newest image of the cluster's metadata and accepts changes to it.
type Metadata interface {
	quorum.Submitter
	Image() *metadata.Image
}

// Options holds the dependencies of the handlers. Logger and Metrics are optional. The comments on the other fields say
// which of them may be nil.
type Options struct {
	// Rejects reports whether requests with an API key must close their connections now. It may be nil.
	Rejects func(key int16) bool
	// ReadOnly marks the configs of topics as read-only. That tells copy-topic that their retention has no effect.
	ReadOnly bool

	NodeID     int32
	ClusterID  string
	Profile    protocol.Profile
	Metadata   Metadata
	Replicas   *replica.Manager
	Dirs       *logdir.Manager
	Node       func() *config.Node // returns the broker's current configs
	Authorizer *auth.Authorizer
	Audit      *auth.Audit // nil disables the audit log
	Clock      func() time.Time
	Rand       func() uint64
	Logger     *slog.Logger
	Metrics    Metrics
	// Forwarder sends requests to the cluster's active controller. If it is nil, changes are submitted to Metadata.
	Forwarder Forwarder
	// Standby is set only on a standby node.
	Standby *Standby
	// Controller is used with the profile protocol.Controller. The API then serves a controller listener, and needs none
	// of the fields for partitions, groups and transactions. Controller is nil while the node is unformatted, in which
	// case Metadata, Node and Features are not needed either.
	Controller Controller
	// NodeRPC is nil on a single node. It is also nil on the controller listener in combined mode, because that listener
	// may be less protected, and a broker's RPC responses contain records.
	NodeRPC NodeRPC
	// Quotas throttles clients. It may be nil.
	Quotas *quota.Manager
	// Features returns the features for ApiVersions.
	Features func() protocol.Features
	// ConsumerGroups reports whether the broker's configs enable the consumer protocol. The cluster must enable it too.
	ConsumerGroups func() bool
	// NewProducerID returns an unused producer id.
	NewProducerID func() (int64, error)
	Transactions  *coordinator.Transactions
	Markers       coordinator.MarkerWriter
	Resolver      *txnrecovery.Resolver // may be nil
	Groups        *coordinator.Groups
	// Shares is this broker's share coordinator. ShareStore routes requests to the share coordinator on any broker.
	Shares     *coordinator.Shares
	ShareStore *coordinator.ShareStore
	// ShareFetches holds the sessions of the members of share groups, and the records that they have locked.
	ShareFetches *sharefetch.Manager
	// Quorum is needed only on a single node.
	Quorum func() Quorum
	// LookupHost returns an error if a host name does not resolve. If it is nil, every name is accepted.
	LookupHost func(ctx context.Context, host string) error
	// ClientHosts returns the hosts that have reached this broker. It may be nil.
	ClientHosts func() incident.ClientHosts
	// Deletions holds the recently deleted topics. It may be nil.
	Deletions *incident.DeletionLog
	// Loggers backs the BROKER_LOGGER config resource. It may be nil.
	Loggers Loggers
	// Memory limits the memory for conversions to and from old message formats. If it is nil, they have no shared limit.
	Memory record.Memory
	// FetchSessionBytes limits the memory of all fetch sessions together. 0 means no limit.
	FetchSessionBytes int64
	// MemoryLimit is the process memory limit, or nil if there is none.
	MemoryLimit *memlimit.Limit

	// IsNodeUser, if set, reports whether a node is known to authenticate to others with a SCRAM credential.
	IsNodeUser func(user string, mechanism int8) bool
}

// Metrics holds the callbacks that record metrics. Nil fields are skipped.
type Metrics struct {
	// Error is called for each non-zero error code in a response.
	Error func(key, code int16)
	// Lookup is called after each timestamp lookup, with the segments considered and the bytes scanned.
	Lookup func(segments int, bytes int64, took time.Duration)
	// Conversion is called after records were converted for or from an old client, with the size of the result.
	Conversion func(key kmsg.Key, bytes int, took time.Duration)
}

// API handles Kafka requests. It implements protocol.Handler.
type API struct {
	Options
	table    *protocol.VersionTable
	handlers map[int16]handler
	sessions *fetchsession.Cache
	building buildLimiter
	// creations tracks the automatic topic creations in progress.
	creations     pendingCreations
	attempts      creationAttempts // tracks the creation of internal topics for streams groups
	incidents     incident.Log
	targetLookups incident.TargetQueue
	incidentLines incident.LogLimit
	firstBatches  firstBatches
}

// handler serves one API key in a range of versions.
type handler struct {
	protocol.Range
	serve func(a *API, c *call)
}

// call holds the state of one request while it is being handled.
type call struct {
	ctx     context.Context
	request *protocol.Request
	caller  auth.Context
	send    func(protocol.Response)
	meter   *quotaMeter   // nil if no quota applies
	decided topicDecision // see allowedTopic
	local   bool          // see API.LocalClient
	// notController is set if the response says that this node is not the active controller.
	notController bool
	// forwarded is set if the request arrived in an envelope.
	forwarded bool
	// relayed is set if the broker in this process forwarded the request. That broker reports the throttle time.
	relayed bool
	// auditedBySender is set on a controller if the broker that has sent the request writes it to its own audit log.
	auditedBySender bool
	// replicates is set once a follower is authorized for CLUSTER_ACTION, which replaces the per-topic checks.
	replicates bool
	// fromNode is set once the sender is authorized as a broker.
	fromNode bool
	// resourceType and resourceName hold the request's group or transactional id, if any.
	resourceType auth.ResourceType
	resourceName string
	failures     atomic.Pointer[failures] // nil if the response has no error to remember
	// waitsSince is the start of the current wait. waited is the sum of the earlier waits.
	waitsSince time.Time
	waited     time.Duration
	buildSlots *[]func() // see acquireBuildSlot; a pointer keeps the struct in a smaller size class
	repeated   int64     // see chargeRepeat
	// closeErr makes encode ignore the response, which may be nil, and close the connection.
	closeErr error
}

func (c *call) reply(r protocol.Response) {
	r.Waited = c.waited
	if c.meter != nil && !c.relayed {
		c.meter.finish(&r)
		c.noteThrottled()
	}
	c.send(r)
}

// markFromNode records that the sender is authorized as a broker.
func (c *call) markFromNode() {
	c.fromNode = true
	c.request.Conn.FromNode.Store(true)
}

// beginWait records the start of a wait, and endWait records its end.
func (c *call) beginWait(now time.Time) { c.waitsSince = now }
func (c *call) endWait(now time.Time)   { c.waited += now.Sub(c.waitsSince) }

func (c *call) version() int16 { return c.request.Header.Version }
func (c *call) key() int16     { return c.request.Header.Key }

// withTimeout returns the context for a metadata change that must begin within the client's timeout. If the timeout is
// 0, the change is not made.
func (c *call) withTimeout(ms int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, time.Duration(ms)*time.Millisecond)
}

// New creates an API that serves the versions of its profile.
func New(o Options) *API {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Features == nil {
		o.Features = func() protocol.Features { return protocol.Features{FinalizedEpoch: -1} }
	}
	a := &API{Options: o, handlers: map[int16]handler{}, sessions: newFetchSessions(o),
		creations: pendingCreations{ends: map[string]chan struct{}{}}}
	if o.MemoryLimit != nil && o.Metadata != nil {
		a.Metadata = limitedMetadata{o.Metadata, a}
	}
	var built []protocol.Range
	for _, h := range a.listenerHandlers() {
		a.handlers[h.Key] = h
		built = append(built, h.Range)
	}
	a.table = protocol.NewVersionTable(o.Profile, built)
	if o.ShareStore != nil {
		o.ShareStore.CreateTopicWith(a.createShareTopic)
	}
	if o.ShareFetches != nil {
		o.ShareFetches.DLQ.SetBroker(deadLetterTopics{a})
	}
	return a
}

// Versions returns the table of accepted and advertised versions.
func (a *API) Versions() *protocol.VersionTable { return a.table }

// Handle serves one request; see protocol.Handler. A request that cannot be decoded closes its connection.
func (a *API) Handle(ctx context.Context, r *protocol.Request, reply func(protocol.Response)) {
	a.dispatch(newCall(ctx, r, reply))
}

func newCall(ctx context.Context, r *protocol.Request, reply func(protocol.Response)) *call {
	c := &call{ctx: ctx, request: r, send: reply, caller: auth.Context{
		Principal: r.Conn.Principal(), APIKey: r.Header.Key, Listener: r.Conn.Listener,
		Client: r.Conn.Remote, SecurityProtocol: r.Conn.SecurityProtocol, Token: r.Conn.UsesToken()}}
	if r.Header.ClientID != nil {
		c.caller.ClientID = *r.Header.ClientID
	}
	return c
}

func (a *API) dispatch(c *call) {
	switch h, ok := a.handlers[c.key()]; {
	case !ok, !a.table.Accepts(c.key(), c.version()) && !a.servesDroppedVersion(c.key(), c.version()):
		c.send(protocol.Response{Close: true})
	case a.Rejects != nil && a.Rejects(c.key()):
		c.send(protocol.Response{Close: true})
	case a.Quotas.Active():
		a.serveMetered(h, c)
	default:
		h.serve(a, c)
	}
}

// closeMalformed ends the connection of a request whose body cannot be read, as Kafka does.
func (a *API) closeMalformed(c *call, err error) {
	a.Logger.Warn("request cannot be read: connection closed", "client", c.request.Conn.Remote.String(),
		"key", c.key(), "version", c.version(), "error", err)
	// The copy drops the type *MalformedError, so the server counts a close by the handler and not a bad frame.
	c.reply(protocol.Response{Close: true, Err: errors.New(err.Error())})
}

// decoding returns a handler that decodes the request and calls handle, which must reply.
func decoding[Q kmsg.Request](key, minVersion, maxVersion int16, handle func(*API, *call, Q)) handler {
	field, resourceType := resourceField[Q]()
	serve := func(a *API, c *call) {
		decoded, err := protocol.DecodeRequest(c.request.Header, c.request.Body)
		if err != nil {
			a.closeMalformed(c, err)
			return
		}
		if resourceType != 0 {
			c.resourceType, c.resourceName = resourceType, textOf(reflect.ValueOf(decoded).Elem().Field(field))
		}
		handle(a, c, decoded.(Q))
	}
	return handler{Range: protocol.Range{Key: key, Min: minVersion, Max: maxVersion}, serve: serve}
}

// immediate returns a handler that decodes the request, calls handle and sends its result.
func immediate[Q kmsg.Request](key, minVersion, maxVersion int16, handle func(*API, *call, Q) kmsg.Response) handler {
	return decoding(key, minVersion, maxVersion, func(a *API, c *call, request Q) {
		c.reply(c.encode(handle(a, c, request)))
	})
}

// newResponse returns the empty response to a request, in its version.
func newResponse[R kmsg.Response](request kmsg.Request) R {
	return request.ResponseKind().(R)
}
