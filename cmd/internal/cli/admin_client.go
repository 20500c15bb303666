package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Admin is how a command sends requests of any API to a cluster. It is safe for concurrent use, except with
// bootstrap.controllers, which only [Send] and [SendTo] support.
//
//   - To send a request once, pass the Admin, one of its [Admin.Broker]s or a leader to [Try] or to the request's
//     RequestWith method. request.timeout.ms limits the wait, apart from any throttle time.
//   - [IsTemporary] says whether the error of such a request, or an error code of its response, calls for another
//     attempt. Wrong credentials do not. Once they have worked, a refused login is an outage like any other.
//   - [Retry] repeats a step of one or more requests after temporary errors, and [Leaders.Retry] also follows the
//     leader of a partition. [Attempts] is the same backoff and timeout as a loop.
//   - Package kadm works on [Admin.Client], with its errors passed through [Admin.Classify].
//   - [Send], [SendTo] and [SendToLeader] combine these as Kafka's admin client does, with its timeouts and messages.
//
// For example:
//
//	err := leaders.Retry(ctx, timeout, partition, func(leader kmsg.Requestor) error {
//		response, err := request.RequestWith(ctx, leader)
//		if err != nil {
//			return err
//		}
//		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
//	})
type Admin struct {
	// ReadCommitted makes ListOffsets stop at the last stable offset.
	ReadCommitted bool

	clusterClient
	env         *Env
	settings    Properties
	timeout     time.Duration     // for a call with all its retries
	attempt     time.Duration     // for a single request
	logMu       sync.Mutex        // ListOffsets sends to all leaders at once
	controllers *controllerClient // nil if requests go to brokers
	topics      topicCache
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
	env = env.ForCluster()
	client, err := newClient(env, AdminClient, settings, kgo.RequestRetries(0), kgo.RequestTimeoutOverhead(request))
	if err != nil {
		return nil, err
	}
	a := &Admin{env: env, settings: settings, clusterClient: client, timeout: call, attempt: min(request, call)}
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

// Env returns the Env for further clients of the same cluster; see [Env.ForCluster].
func (a *Admin) Env() *Env { return a.env }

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
		if request.Key() == kmsg.ApiVersions.Int16() { // alone, it would look like a login that was never completed
			if _, err := a.Request(ctx, BrokersRequest()); err != nil {
				return nil, err
			}
		}
		return a.Request(ctx, request)
	})
}

// SendTo is like Send, for a specific broker.
func SendTo[R kmsg.Response](ctx context.Context, a *Admin, node int32, call string, r kmsg.Request) (R, error) {
	return sendWith[R](ctx, a, call, r, func(ctx context.Context) (kmsg.Response, error) {
		if a.controllers != nil {
			return a.controllers.sendTo(ctx, a.client, node, call, r)
		}
		return brokerRequestor{admin: a, id: node}.Request(ctx, r)
	})
}

// ErrBrokerGone is the error of [SendToLeader] after which the caller looks up the leader or coordinator again.
var ErrBrokerGone = Temporary(errors.New("the broker has left the cluster"))

// SendToLeader is like SendTo, for a broker that leads a partition or is a coordinator. It returns [ErrBrokerGone] if
// the broker does not respond and the cluster no longer lists it, because another one then takes over.
func SendToLeader[R kmsg.Response](ctx context.Context, a *Admin, node int32, call string, r kmsg.Request) (R, error) {
	if a.controllers != nil {
		return SendTo[R](ctx, a, node, call, r)
	}
	failed := false
	return sendWith[R](ctx, a, call, r, func(ctx context.Context) (kmsg.Response, error) {
		if failed && a.hasLeft(ctx, node) {
			return nil, ErrBrokerGone
		}
		failed = true
		return brokerRequestor{admin: a, id: node}.Request(ctx, r)
	})
}

func (a *Admin) hasLeft(ctx context.Context, node int32) bool {
	response, err := Try[*kmsg.MetadataResponse](ctx, a, BrokersRequest())
	isNode := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == node }
	return err == nil && !slices.ContainsFunc(response.Brokers, isNode)
}

// BrokersRequest returns a Metadata request for no topic.
func BrokersRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
}

func sendWith[R kmsg.Response](ctx context.Context, a *Admin, call string, request kmsg.Request,
	send func(context.Context) (kmsg.Response, error),
) (R, error) {
	var none R
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	for range Attempts(ctx, NoTimeout) {
		response, err := a.try(ctx, request, send)
		if err == nil {
			typed, ok := response.(R)
			if !ok {
				return none, fmt.Errorf("%s: unexpected response of type %T", call, response)
			}
			return typed, nil
		}
		if errors.Is(err, ErrBrokerGone) {
			return none, err
		}
		if f := a.finalFailure(ctx, call, err); f != nil {
			return none, f
		}
	}
	if f := ConnectFailure(ctx); f != nil {
		return none, f
	}
	return none, Fail(classTimeout, "Timed out waiting for a node assignment. Call: %s", call)
}

// finalFailure returns nil for an error after which a call continues.
func (a *Admin) finalFailure(ctx context.Context, call string, err error) *Failure {
	switch rejected, isFailure := errors.AsType[*Failure](err); {
	case AuthFailure(err) != nil:
		a.logMu.Lock()
		defer a.logMu.Unlock()
		return LogAuthFailure(ctx, a.env, AdminClient, a.settings, err)
	case isFailure:
		return rejected
	case IsUnsupported(err):
		return Fail(classErrors+"UnsupportedVersionException", "The node does not support %s", call)
	}
	return nil
}

// try makes one attempt, and gives up on an unresponsive node early enough to retry on another one. The client library
// would wait twice as long, and then keep sending controller requests to the same broker.
func (a *Admin) try(ctx context.Context, request kmsg.Request, send func(context.Context) (kmsg.Response, error),
) (kmsg.Response, error) {
	began, limit := time.Now(), a.attempt
	if timed, ok := request.(kmsg.TimeoutRequest); ok {
		limit = max(limit, time.Duration(timed.Timeout())*time.Millisecond)
	}
	limited, cancel := context.WithTimeout(ctx, limit+probeTimeout)
	defer cancel()
	response, err := send(limited)
	if err != nil && a.controllers == nil && time.Since(began) >= a.attempt {
		_, _ = a.Request(ctx, BrokersRequest()) // updates the live brokers
	}
	return response, err
}

const adminClientClass = "org.apache.kafka.clients.admin.KafkaAdminClient"

// LogError logs an error as Kafka's admin client would.
func (a *Admin) LogError(text string) {
	a.env.Log("ERROR", adminClientClass, logPrefix(AdminClient, a.settings)+" "+text)
}
