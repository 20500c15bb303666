package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
)

// ErrNoResponse is part of the error of a request that got no response because of an outage: the connection failed or
// timed out, or the broker refused credentials that have worked. The request may have taken effect.
var ErrNoResponse = errors.New("no response")

// AnyBroker is the id for which [Admin.Broker] lets the client library choose.
const AnyBroker = -1

// Try sends a request once, and returns the response as its own type.
func Try[R kmsg.Response](ctx context.Context, to kmsg.Requestor, request kmsg.Request) (none R, _ error) {
	response, err := to.Request(ctx, request)
	if err != nil {
		return none, err
	}
	return response.(R), nil
}

// Request implements kmsg.Requestor. It sends a request once, to the controller, coordinators or leaders that its API
// needs, or else to any broker. Its error has passed through [Admin.Classify].
func (a *Admin) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	var response kmsg.Response
	var err error
	if metadata, ok := request.(*kmsg.MetadataRequest); ok {
		response, err = a.requestMetadata(ctx, metadata)
	} else {
		response, err = a.client.Request(ctx, request)
	}
	return response, a.Classify(err)
}

// Broker returns the equivalent of [Admin.Request] for one broker. Concurrent requests are pipelined on one connection,
// in no particular order. Produce and Fetch have connections of their own, and Produce always has acks=all.
func (a *Admin) Broker(id int32) kmsg.Requestor {
	if id == AnyBroker {
		return a
	}
	return brokerRequestor{admin: a, id: id}
}

type brokerRequestor struct {
	admin *Admin
	id    int32
}

func (b brokerRequestor) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	response, err := b.admin.client.Broker(int(b.id)).Request(ctx, request)
	return response, b.admin.classify(err, fmt.Sprintf("broker %d", b.id), request)
}

// Limit returns a Requestor whose requests fail after a timeout, including any throttle time.
func Limit(to kmsg.Requestor, timeout time.Duration) kmsg.Requestor {
	return limitedRequestor{to, timeout}
}

type limitedRequestor struct {
	to      kmsg.Requestor
	timeout time.Duration
}

func (l limitedRequestor) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return l.to.Request(ctx, request)
}

// Classify prepares an error of [Admin.Client] or of package kadm for [IsTemporary]. An error code, an unsupported
// request and wrong credentials keep their meaning. Any other error is temporary, and wraps [ErrNoResponse].
func (a *Admin) Classify(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err // the list does not unwrap
	}
	return a.classify(err, "", nil)
}

var errNewConnectionClosed = errors.New("the broker closed the new connection; it may be at a limit such as " +
	"max.connections.per.ip")

// classify names the broker and the request in its message, unless broker is empty.
func (a *Admin) classify(err error, broker string, request kmsg.Request) error {
	if err == nil || errors.As(err, new(markedError)) {
		return err
	}
	noResponse := ErrNoResponse
	if broker != "" {
		noResponse = fmt.Errorf("%w from %s", ErrNoResponse, broker)
	}
	switch failure := AuthFailure(err); {
	case a.env.IsLoginOutage(err):
		return Temporary(fmt.Errorf("%w: the login was refused: %w", noResponse, refusedLogin{failure, err}))
	case failure != nil && broker != "":
		return fmt.Errorf("%s: %w", broker, refusedLogin{failure, err})
	case IsUnsupported(err) && broker != "":
		return fmt.Errorf("%s does not support %s: %w", broker, kmsg.NameForKey(request.Key()), err)
	case failure != nil, IsUnsupported(err), errors.As(err, new(*kerr.Error)):
		return err
	case a.env.logins.worked.Load() && errors.As(err, new(*kgo.ErrFirstReadEOF)):
		// The library's message blames TLS or SASL, but these settings have worked.
		err = errNewConnectionClosed
	}
	return Temporary(fmt.Errorf("%w: %w", noResponse, err))
}

// refusedLogin has the message of Kafka's clients, and remains an [AuthFailure].
type refusedLogin struct {
	failure *Failure
	cause   error
}

func (r refusedLogin) Error() string   { return r.failure.Message }
func (r refusedLogin) Unwrap() []error { return []error{r.failure, r.cause} }

const (
	// After nextBrokerDelay without metadata, another broker is asked as well, up to metadataAttempts in all.
	nextBrokerDelay  = 2 * time.Second
	metadataAttempts = 4
)

// requestMetadata returns the first response. The client library picks the brokers in turn, so an attempt may go to one
// that is down, or that has frozen with an open connection.
func (a *Admin) requestMetadata(ctx context.Context, request *kmsg.MetadataRequest) (kmsg.Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		response kmsg.Response
		err      error
	}
	attempts := max(len(a.seeds), min(len(a.client.DiscoveredBrokers())+1, metadataAttempts))
	results := make(chan result, attempts)
	failed := await.NewSignal()
	go func() {
		for range attempts {
			own := *request // the library sets the version
			go func() {
				response, err := a.client.Request(ctx, &own)
				results <- result{response, err}
			}()
			if !failed.Wait(ctx, nextBrokerDelay) {
				return
			}
		}
	}()
	for received := 1; ; received++ {
		select {
		case r := <-results:
			if received == attempts || !errors.Is(a.Classify(r.err), ErrNoResponse) {
				return r.response, r.err
			}
			failed.Raise()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// A Conn is a separate connection to one address, which is opened by its first request. It prints no warnings, and its
// errors are not classified. The caller closes it.
type Conn struct{ client *kgo.Client }

// NewConn returns a Conn with the admin's settings.
func (a *Admin) NewConn(address string) (*Conn, error) { return newConn(a.connOptions, address) }

func newConn(options []kgo.Opt, address string) (*Conn, error) {
	client, err := kgo.NewClient(append(slices.Clip(options), kgo.SeedBrokers(address))...)
	if err != nil {
		return nil, err
	}
	return &Conn{client: client}, nil
}

// Request implements kmsg.Requestor.
func (c *Conn) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return c.client.SeedBrokers()[0].Request(ctx, request)
}

// Close ends the requests in flight.
func (c *Conn) Close() { c.client.Close() }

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
