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
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Defaults of Kafka's admin client.
const (
	defaultAPITimeoutMs = 60000
	defaultClientID     = "adminclient-1"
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
// client avoids bootstrap servers and brokers that do not respond; see [failover]. The caller closes it.
//
// It is for the library's producer and consumer. A command that sends its own requests uses [NewAdmin].
func NewClient(env *Env, kind ClientKind, settings Properties, more ...kgo.Opt) (*kgo.Client, error) {
	c, err := newClient(env, kind, settings, more...)
	return c.client, err
}

// clusterClient is a client together with what it was created from.
type clusterClient struct {
	client      *kgo.Client
	seeds       []string
	connOptions []kgo.Opt // for a [Conn]
	dial        dialFunc  // opens a connection with TLS, if that is configured, and without failover
}

func newClient(env *Env, kind ClientKind, settings Properties, more ...kgo.Opt) (clusterClient, error) {
	settings, err := settings.Resolved()
	if err != nil {
		return clusterClient{}, err
	}
	d, err := readDestination(env, kind, settings)
	if err != nil {
		return clusterClient{}, kind.ConstructorError(err)
	}
	env = env.ForCluster()
	log := &connectLog{env: env, kind: kind, prefix: logPrefix(kind, settings),
		brief: env.BriefWarnings || IsTerminal(Unescaped(env.Stderr))}
	hooks := []kgo.Hook{env.logins, log}
	if env.Connections != nil {
		hooks = append(hooks, env.Connections.Observe(d))
	}
	d.Bootstrap = env.logins.preferReached(d.Bootstrap)
	c, err := d.newClient(slices.Concat(more, env.ClientOptions), env.WrapConn, hooks...)
	return c, kind.ConstructorError(err)
}

// NewClient is like the function [NewClient], for a command that has no client settings and prints no warnings.
func (d Destination) NewClient(more ...kgo.Opt) (*kgo.Client, error) {
	c, err := d.newClient(more, nil)
	return c.client, err
}

func (d Destination) newClient(more []kgo.Opt, wrap func(net.Conn) net.Conn, hooks ...kgo.Hook,
) (c clusterClient, err error) {
	c.seeds = strings.Split(d.Bootstrap, ",")
	options := slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(c.seeds...),
		kgo.ClientID(d.ClientID),
		kgo.SoftwareNameAndVersion("tidemark", Version),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(25 * time.Millisecond),
		kgo.RetryBackoffFn(Backoff),
	}, d.Security.clientOptions(), more)
	c.connOptions = slices.DeleteFunc(slices.Clone(options), isConsumerOption)
	// Each new client writes to its list of codecs, so those that are created concurrently must not share one.
	c.connOptions = append(c.connOptions, kgo.ProducerBatchCompression())
	options = append(options, kgo.WithHooks(hooks...))
	idle, err := kgo.NewClient(c.connOptions...) // the library reveals its dialer only through a client
	if err != nil {
		return c, err
	}
	defer idle.Close()
	c.dial = idle.OptValue(kgo.Dialer).(dialFunc)
	if !d.Controllers { // a controllerClient chooses its node itself
		options = append(options, newFailover(c.seeds, wrapping(c.dial, wrap), c.connOptions).options()...)
	}
	c.client, err = kgo.NewClient(options...)
	return c, err
}

// wrapping returns a dialer that applies wrap to its connections, unless wrap is nil.
func wrapping(dial dialFunc, wrap func(net.Conn) net.Conn) dialFunc {
	if wrap == nil {
		return dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
}

// isConsumerOption recognizes the options with which a client would start to fetch or join a group.
func isConsumerOption(option kgo.Opt) bool {
	switch option.(type) {
	case kgo.ConsumerOpt, kgo.GroupOpt:
		return true
	}
	return false
}

// ConstructorError wraps an error as the constructor of Kafka's client does. It returns nil for nil.
func (k ClientKind) ConstructorError(err error) error {
	if err == nil || k.failed == "" {
		return err
	}
	return &Failure{Class: ClassKafkaException, Message: k.failed, Cause: AsFailure(err)}
}

func readDestination(env *Env, kind ClientKind, settings Properties) (d Destination, _ error) {
	list := settings["bootstrap.servers"]
	if kind == AdminClient {
		controllers := settings["bootstrap.controllers"]
		switch {
		case list == "" && controllers == "":
			return d, Fail(ClassConfigException, "You must set either bootstrap.servers or bootstrap.controllers")
		case list != "" && controllers != "":
			return d, Fail(ClassConfigException, "You cannot set both bootstrap.servers and bootstrap.controllers")
		}
		list += controllers
	}
	seeds, err := parseBootstrap(env, list)
	if err != nil {
		return d, err
	}
	security, err := readSecurity(env, settings)
	return Destination{Bootstrap: strings.Join(seeds, ","), Controllers: settings["bootstrap.servers"] == "",
		ClientID: settings.Get("client.id", defaultClientID), Security: security}, err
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
	// rejected has the time since which each address has closed new connections.
	rejected sync.Map
}

// isBriefRejection tolerates a broker's connection limit while the command closes its other connections.
func (c *connectLog) isBriefRejection(address string) bool {
	since, _ := c.rejected.LoadOrStore(address, time.Now())
	return time.Since(since.(time.Time)) < probeTimeout
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (c *connectLog) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := dialedAddress(meta)
	switch {
	case err == nil:
		c.down.Delete(address)
		c.rejected.Delete(address)
		return
	case c.env.IsLoginOutage(err):
		if _, known := c.down.LoadOrStore(address, true); !known {
			c.env.Advise("the broker at %s refused a login (%s), but these credentials have worked; still trying", address,
				AuthFailure(err).Message)
		}
		return
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed), AuthFailure(err) != nil:
		return
	case errors.Is(err, net.ErrClosed), errors.Is(err, errUnresponsive) && meta.NodeID < 0: // another node has responded
		return
	case meta.NodeID >= 0 && isRejectedConnection(err) && c.isBriefRejection(address):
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

func dialedAddress(b kgo.BrokerMetadata) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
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
