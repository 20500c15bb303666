package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Defaults of Kafka's admin client.
const (
	defaultAPITimeoutMs = 60000
	defaultClientID     = "adminclient-1"
	minBackoff          = 50 * time.Millisecond
	maxBackoff          = time.Second
)

// ClientKind is the type of client that Kafka's tool would use. It appears in log lines.
type ClientKind struct{ name, failed string }

// The kinds of client.
var (
	AdminClient   = ClientKind{"AdminClient", "Failed to create new KafkaAdminClient"}
	Producer      = ClientKind{"Producer", "Failed to construct kafka producer"}
	Consumer      = ClientKind{"Consumer", "Failed to construct kafka consumer"}
	ShareConsumer = ClientKind{"ShareConsumer", "Failed to construct Kafka share consumer"}
	// LegacyAdminClient is the client of kafka-broker-api-versions, which does not wrap errors in its settings.
	LegacyAdminClient = ClientKind{name: "LegacyAdminClient"}
)

// NewClient creates a client from Kafka client settings, without connecting. It reads bootstrap.servers, client.id,
// security.*, sasl.*, ssl.* and, for an AdminClient, bootstrap.controllers. An invalid setting returns a Failure. The
// caller closes the client.
func NewClient(env *Env, kind ClientKind, settings Properties, more ...kgo.Opt) (*kgo.Client, error) {
	settings, err := settings.Resolved()
	if err != nil {
		return nil, err
	}
	client, err := newClient(env, kind, settings, more)
	return client, kind.ConstructorError(err)
}

// ConstructorError wraps an error as the constructor of Kafka's client does. It returns nil for nil.
func (k ClientKind) ConstructorError(err error) error {
	if err == nil || k.failed == "" {
		return err
	}
	return &Failure{Class: ClassKafkaException, Message: k.failed, Cause: AsFailure(err)}
}

func newClient(env *Env, kind ClientKind, settings Properties, more []kgo.Opt) (*kgo.Client, error) {
	list := settings["bootstrap.servers"]
	if kind == AdminClient {
		controllers := settings["bootstrap.controllers"]
		switch {
		case list == "" && controllers == "":
			return nil, Fail(ClassConfigException, "You must set either bootstrap.servers or bootstrap.controllers")
		case list != "" && controllers != "":
			return nil, Fail(ClassConfigException, "You cannot set both bootstrap.servers and bootstrap.controllers")
		}
		list += controllers
	}
	seeds, err := parseBootstrap(env, list)
	if err != nil {
		return nil, err
	}
	security, err := readSecurity(env, settings)
	if err != nil {
		return nil, err
	}
	id := settings.Get("client.id", defaultClientID)
	options := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.ClientID(id),
		kgo.SoftwareNameAndVersion("tidemark", Version),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(25 * time.Millisecond),
		kgo.RetryBackoffFn(Backoff),
		kgo.WithHooks(&connectLog{env: env, kind: kind, prefix: logPrefix(kind, settings),
			brief: env.BriefWarnings || IsTerminal(Unescaped(env.Stderr))}),
	}
	if env.Connections != nil {
		options = append(options, kgo.WithHooks(env.Connections.Observe(Destination{Bootstrap: strings.Join(seeds, ","),
			Controllers: settings["bootstrap.servers"] == "", ClientID: id, Security: security})))
	}
	return kgo.NewClient(slices.Concat(options, security.clientOptions(), more, env.ClientOptions)...)
}

func logPrefix(kind ClientKind, settings Properties) string {
	id := settings.Get("client.id", defaultClientID)
	return fmt.Sprintf("[%s clientId=%s%s]", kind.name, id, groupOf(kind, settings))
}

// LogPrefix returns the prefix that identifies a client of this kind in log lines.
func (k ClientKind) LogPrefix(settings Properties) string { return logPrefix(k, settings) }

func groupOf(kind ClientKind, settings Properties) string {
	if kind != Consumer && kind != ShareConsumer || settings["group.id"] == "" {
		return ""
	}
	return ", groupId=" + settings["group.id"]
}

// Backoff returns the delay after a number of failed attempts.
func Backoff(tries int) time.Duration {
	return await.Backoff{Min: minBackoff, Max: maxBackoff}.Delay(tries)
}

// parseBootstrap reads "host:port,host:port". Names that cannot be resolved are
// dropped with a warning.
func parseBootstrap(env *Env, list string) ([]string, error) {
	var seeds []string
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item == "" {
			continue
		}
		host, port, ok := HostPort(item)
		if !ok {
			return nil, Fail(ClassConfigException, "Invalid url in bootstrap.servers: %s", item)
		}
		if _, err := net.LookupHost(host); err != nil {
			env.Log("WARN", "org.apache.kafka.clients.ClientUtils", fmt.Sprintf("Couldn't resolve server %s "+
				"from bootstrap.servers as DNS resolution failed for %s", item, host))
			continue
		}
		seeds = append(seeds, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	if len(seeds) == 0 {
		if env.Connections != nil {
			env.Connections.Unresolved(list)
		}
		return nil, Fail(ClassConfigException, "No resolvable bootstrap urls given in bootstrap.servers")
	}
	return seeds, nil
}

// HostPort splits "host:port" or "[v6]:port", with an optional protocol prefix.
func HostPort(item string) (host string, port int, ok bool) {
	if _, rest, found := strings.Cut(item, "://"); found {
		item = rest
	}
	i := strings.LastIndexByte(item, ':')
	if i < 1 {
		return "", 0, false
	}
	port, err := strconv.Atoi(item[i+1:])
	host = strings.TrimSuffix(strings.TrimPrefix(item[:i], "["), "]")
	return host, port, err == nil && host != ""
}

// CheckBootstrap validates a list of addresses, as some tools do first; it fails with a UsageError.
func CheckBootstrap(list string) error {
	if strings.TrimSpace(list) == "" {
		return Usagef("Error while validating the bootstrap address\n")
	}
	for item := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		if _, _, ok := HostPort(item); !ok {
			return Usagef("Please provide valid host:port like host1:9091,host2:9092\n")
		}
	}
	return nil
}

// connectLog warns of each broker that cannot be reached.
type connectLog struct {
	env    *Env
	kind   ClientKind
	prefix string
	brief  bool     // on a terminal, print one line per outage instead of Kafka's line per attempt
	down   sync.Map // the addresses that have been reported as down
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *connectLog) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port)))
	if err == nil {
		c.down.Delete(address)
	}
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) || AuthFailure(err) != nil {
		return
	}
	if c.brief {
		if _, known := c.down.LoadOrStore(address, true); !known {
			c.env.Advise("cannot reach the broker at %s (%v); still trying, press Ctrl-C to stop", address, err)
		}
		return
	}
	node := meta.NodeID
	if node < 0 {
		node = -1
	}
	host := meta.Host
	if net.ParseIP(host) != nil {
		host = ""
	}
	c.env.Log("WARN", networkClient, fmt.Sprintf("%s Connection to node %d (%s/%s:%d) could not be established. Node may "+
		"not be available.", c.prefix, node, host, addressOf(meta.Host), meta.Port))
	if node == -1 && c.kind != AdminClient {
		c.env.Log("WARN", networkClient, bootstrapLost(c.prefix, meta.Host, int(meta.Port)))
	}
}

// networkClient is the Java class that logs connection problems.
const networkClient = "org.apache.kafka.clients.NetworkClient"

func bootstrapLost(prefix, host string, port int) string {
	return fmt.Sprintf("%s Bootstrap broker %s:%d (id: -1 rack: null isFenced: false) disconnected", prefix, host, port)
}

func addressOf(host string) string {
	if net.ParseIP(host) != nil {
		return host
	}
	if found, err := net.LookupHost(host); err == nil && len(found) > 0 {
		return found[0]
	}
	return host
}

// Admin sends admin requests to brokers for one caller, and retries for as long as Kafka's admin client would. With
// bootstrap.controllers, it sends them to controllers.
type Admin struct {
	// ReadCommitted makes ListOffsets stop at the last stable offset.
	ReadCommitted bool

	env         *Env
	settings    Properties
	client      *kgo.Client
	timeout     time.Duration
	attempt     time.Duration
	seeds       []string
	seedChosen  atomic.Bool       // see chooseSeed
	logMu       sync.Mutex        // ListOffsets sends to all leaders at once
	controllers *controllerClient // nil if requests go to brokers
}

// NewAdmin creates an Admin from client settings, and warns about those that it ignores; see NewClient.
func NewAdmin(env *Env, settings Properties) (*Admin, error) {
	a, err := NewQuietAdmin(env, settings)
	if err == nil {
		AdviseUnused(env, settings)
	}
	return a, err
}

// NewQuietAdmin is NewAdmin for a tool whose producer or consumer applies the other settings.
func NewQuietAdmin(env *Env, settings Properties) (*Admin, error) {
	request, call, err := adminTimeouts(env, settings)
	if err != nil {
		return nil, err
	}
	client, err := NewClient(env, AdminClient, settings, kgo.RequestRetries(0), kgo.RequestTimeoutOverhead(request))
	if err != nil {
		return nil, err
	}
	a := &Admin{env: env, settings: settings, client: client, timeout: call, attempt: min(request, call),
		seeds: client.OptValue(kgo.SeedBrokers).([]string)}
	if settings["bootstrap.controllers"] != "" {
		a.controllers = &controllerClient{env: env, prefix: logPrefix(AdminClient, settings),
			addresses: slices.Clone(a.seeds)}
	}
	return a, nil
}

// Close closes the connections.
func (a *Admin) Close() { a.client.Close() }

// Client returns the underlying client, which makes a single attempt for each request and is safe for concurrent use.
func (a *Admin) Client() *kgo.Client { return a.client }

// Timeout returns how long a request is retried.
func (a *Admin) Timeout() time.Duration { return a.timeout }

// AttemptTimeout returns the timeout to put in a single request.
func (a *Admin) AttemptTimeout() time.Duration { return a.attempt }

// Send sends a request to a suitable broker and returns the response. It retries network errors until the API timeout,
// and then returns a Failure with the call name.
func Send[R kmsg.Response](ctx context.Context, a *Admin, call string, request kmsg.Request) (R, error) {
	return sendWith[R](ctx, a, call, request, func(ctx context.Context) (kmsg.Response, error) {
		if a.controllers != nil {
			return a.controllers.send(ctx, a.client, call, request)
		}
		return a.client.Request(ctx, request)
	})
}

// SendTo is like Send, for a specific broker.
func SendTo[R kmsg.Response](ctx context.Context, a *Admin, node int32, call string, r kmsg.Request) (R, error) {
	return sendWith[R](ctx, a, call, r, func(ctx context.Context) (kmsg.Response, error) {
		if a.controllers != nil {
			return a.controllers.sendTo(ctx, a.client, node, call, r)
		}
		return a.client.Broker(int(node)).Request(ctx, r)
	})
}

func sendWith[R kmsg.Response](ctx context.Context, a *Admin, call string, request kmsg.Request,
	send func(context.Context) (kmsg.Response, error),
) (R, error) {
	var none R
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	for tries := 1; ; tries++ {
		response, err := a.try(ctx, request, send)
		if err == nil {
			typed, ok := response.(R)
			if !ok {
				return none, fmt.Errorf("%s: unexpected response of type %T", call, response)
			}
			return typed, nil
		}
		if rejected, ok := errors.AsType[*Failure](err); ok {
			return none, rejected
		}
		a.logMu.Lock()
		f := LogAuthFailure(ctx, a.env, AdminClient, a.settings, err)
		a.logMu.Unlock()
		if f != nil {
			return none, f
		}
		if IsUnsupported(err) {
			return none, Fail(classErrors+"UnsupportedVersionException", "The node does not support %s", call)
		}
		if !await.Sleep(ctx, Backoff(tries)) {
			if f := ConnectFailure(ctx); f != nil {
				return none, f
			}
			return none, Fail(classTimeout, "Timed out waiting for a node assignment. Call: %s", call)
		}
	}
}

// try makes one attempt, and gives up on an unresponsive node early enough to retry on another one. The client library
// would wait twice as long, and then keep sending controller requests to the same broker.
func (a *Admin) try(ctx context.Context, request kmsg.Request, send func(context.Context) (kmsg.Response, error),
) (kmsg.Response, error) {
	a.chooseSeed(ctx)
	began, limit := time.Now(), a.attempt
	if timed, ok := request.(kmsg.TimeoutRequest); ok {
		limit = max(limit, time.Duration(timed.Timeout())*time.Millisecond)
	}
	limited, cancel := context.WithTimeout(ctx, limit+probeTimeout)
	defer cancel()
	response, err := send(limited)
	if err != nil && a.seedChosen.Swap(false) {
		_ = a.client.UpdateSeedBrokers(a.seeds...) // the seeds were validated when the client was created
	}
	if err != nil && a.controllers == nil && time.Since(began) >= a.attempt {
		a.refreshBrokers(ctx)
	}
	return response, err
}

// chooseSeed limits the client to the first bootstrap server that responds promptly, until a request fails. The client
// library keeps rotating through its seeds, so a frozen one would stall requests even after the brokers are known.
func (a *Admin) chooseSeed(ctx context.Context) {
	if a.seedChosen.Load() || len(a.seeds) == 1 || a.controllers != nil {
		return
	}
	for i, seed := range a.client.SeedBrokers() {
		brief, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err := seed.Request(brief, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		cancel()
		if err == nil {
			a.seedChosen.Store(a.client.UpdateSeedBrokers(a.seeds[i]) == nil)
		}
		if err == nil || AuthFailure(err) != nil {
			return
		}
	}
}

// refreshBrokers requests the list of live brokers from each broker in turn, until one responds or fails immediately.
func (a *Admin) refreshBrokers(ctx context.Context) {
	for stalled := true; stalled && ctx.Err() == nil; {
		brief, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err := a.client.Request(brief, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		stalled = err != nil && brief.Err() != nil
		cancel()
	}
}

// IsUnsupported reports whether the broker does not know the request at all, or not in
// any version that the client knows.
func IsUnsupported(err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if text := err.Error(); text == kgoUnknownKey || text == kgoBrokerTooOld {
			return true
		}
	}
	return false
}

// The client library does not export these errors.
const (
	kgoUnknownKey   = "request key is unknown"
	kgoBrokerTooOld = "broker is too old; the broker has already indicated it will not know how to handle the request"
)

const adminClientClass = "org.apache.kafka.clients.admin.KafkaAdminClient"

// LogError logs an error as Kafka's admin client would.
func (a *Admin) LogError(text string) {
	a.env.Log("ERROR", adminClientClass, logPrefix(AdminClient, a.settings)+" "+text)
}
