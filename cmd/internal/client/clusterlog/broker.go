package clusterlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/scan"
)

// A search fetches remote matches over up to 16 connections to each broker. If the broker refuses one, the search
// continues more slowly without these extra connections. It still needs up to three for its other requests, so
// max.connections.per.ip must allow that many.

// broker sends the requests for the partitions that one node leads.
type broker struct {
	cluster *Cluster
	id      int32

	balancer balancer

	offsets   combiner[int64, listedOffset]
	epochEnds combiner[int32, epochEnd]
	ranges    combiner[scan.Query, protocol.FindRangesResult]
	fetches   combiner[fetchQuery, fetched]

	responseBytes atomic.Int64 // the limit of a fetch response
	redirects     atomic.Bool  // the broker has told a fetch to read from a follower

	searchPartitions atomic.Int64 // the most partitions in a FindRanges request; 0 means no limit

	mu       sync.Mutex
	requests context.Context // see requestContext
	failAll  context.CancelCauseFunc
}

// A route is where the requests for a partition go.
type route struct {
	*broker
	epoch int32
}

func (c *Cluster) routeTo(tp kafka.TopicPartition) (route, error) {
	leader, err := c.leaders.Of(tp)
	if err != nil {
		return route{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.brokers[leader.ID] == nil {
		c.brokers[leader.ID] = newBroker(c, leader.ID)
	}
	return route{c.brokers[leader.ID], leader.Epoch}, nil
}

func newBroker(c *Cluster, id int32) *broker {
	b := &broker{cluster: c, id: id}
	b.offsets.send, b.epochEnds.send = b.listOffsets, b.findEpochEnds
	b.ranges.send, b.ranges.compatible = b.findRanges, sameFilter
	b.fetches.send, b.fetches.compatible = b.fetch, fetchQuery.compatible
	b.responseBytes.Store(firstResponseBytes)
	return b
}

// requestContext returns the context that all requests share until one of them fails. The client library would
// otherwise try to connect for each pending request in turn, and the timeouts would add up.
func (b *broker) requestContext() (context.Context, context.CancelCauseFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.requests == nil || b.requests.Err() != nil {
		b.requests, b.failAll = context.WithCancelCause(b.cluster.ctx)
	}
	return b.requests, b.failAll
}

// sendBalanced makes one attempt, on the least busy connection if the broker may have to wait. The client library
// limits the wait for the response. It first waits for the throttle time of the previous one, which is why the context
// has no deadline.
func sendBalanced[R kmsg.Response](b *broker, request kmsg.Request, mayWait bool) (none R, _ error) {
	c := b.cluster
	ctx, failAll := b.requestContext()
	connection := b.balancer.acquire(request.Key(), mayWait)
	defer b.balancer.release(request.Key(), connection)
	if connection != mainConnection {
		if extra, err := c.extras.get(c.admin, extraID{c.leaders.Address(b.id), connection}); err == nil {
			if response, err := cli.Try[R](ctx, extra, request); err == nil {
				return response, nil
			} else if cli.IsUnsupported(err) {
				return none, errUnsupported
			}
		}
		b.dropExtras() // the main connection shows whether the failure lasts
	}
	response, err := cli.Try[R](ctx, c.admin.Broker(b.id), request)
	switch {
	case cli.IsUnsupported(err):
		return none, errUnsupported
	case !errors.Is(err, cli.ErrNoResponse):
		return response, err
	}
	b.dropExtras()
	failAll(err)
	if first := context.Cause(ctx); errors.Is(first, cli.ErrNoResponse) {
		return none, first
	}
	return none, err
}

// dropExtras closes the extra connections, which may have taken the place of a main one, and pauses their use.
func (b *broker) dropExtras() {
	if b.cluster.extras.closeTo(b.cluster.leaders.Address(b.id)) {
		b.balancer.pauseExtras()
	}
}

// A call is the share of one partition in a request and its response.
type call[Q, R any] struct {
	session
	leaderEpoch int32
	query       Q
	result      R
	err         error
	done        chan struct{}
}

// A session is the context of the requests for one read or lookup in a partition.
type session struct {
	*Partition
	readOptions
	info  *snapshot
	ctx   context.Context
	usage *scan.Usage
}

// A combiner collects the calls that arrive while requests are in flight, and then sends them in as few requests as
// possible.
type combiner[Q, R any] struct {
	// send makes one request and sets the result and the error of each call. Its own error applies to all of them.
	send func([]*call[Q, R]) error
	// compatible reports whether two queries can share a request. If it is nil, all can.
	compatible func(a, b Q) bool

	mu      sync.Mutex
	queue   []*call[Q, R]
	sending bool
}

var errNotInResponse = cli.Temporary(errors.New("the partition is missing from the leader's response"))

// do queues a call and waits for its result. It gives up early if the partition gets a new leader meanwhile.
func (m *combiner[Q, R]) do(s session, leaderEpoch int32, query Q) (none R, _ error) {
	c := &call[Q, R]{session: s, leaderEpoch: leaderEpoch, query: query, err: errNotInResponse, done: make(chan struct{})}
	m.mu.Lock()
	m.queue = append(m.queue, c)
	if !m.sending {
		m.sending = true
		s.cluster.running.Go(m.run)
	}
	m.mu.Unlock()
	for {
		select {
		case <-c.done:
			return c.result, c.err
		case <-s.ctx.Done():
			return none, s.ctx.Err()
		case <-time.After(noticeDelay): // a broker that hangs loses its partitions long before the request times out
			if r, err := s.cluster.routeTo(s.name); err == nil && r.epoch > leaderEpoch {
				return none, kerr.NotLeaderForPartition
			}
			s.cluster.leaders.StartRefresh()
			if !s.info.known { // no progress is shown yet
				s.noteWaiting(fmt.Errorf("%w from its leader", cli.ErrNoResponse))
			}
		}
	}
}

func (m *combiner[Q, R]) run() {
	for calls := m.take(true); len(calls) > 0; calls = m.take(true) {
		var requests sync.WaitGroup
		for _, group := range m.split(calls) {
			requests.Go(func() { m.complete(group) })
		}
		requests.Wait()
	}
}

// take empties the queue. If it is empty already and stopIfEmpty is set, the next call starts a new run.
func (m *combiner[Q, R]) take(stopIfEmpty bool) (calls []*call[Q, R]) {
	m.mu.Lock()
	defer m.mu.Unlock()
	calls, m.queue = slices.DeleteFunc(m.queue, func(c *call[Q, R]) bool { return c.ctx.Err() != nil }), nil
	if stopIfEmpty && len(calls) == 0 {
		m.sending = false
	}
	return calls
}

func (m *combiner[Q, R]) complete(calls []*call[Q, R]) {
	err := m.send(calls)
	if errors.Is(err, cli.ErrNoResponse) { // the queued calls should look for a new leader instead of timing out too
		calls = append(calls, m.take(false)...)
	} else if err == nil {
		calls[0].usage.Requests.Add(1)
	}
	for _, c := range calls {
		if err != nil {
			c.err = err
		}
		close(c.done)
	}
}

// split groups calls into requests, each of which may name a partition only once. A broker serves the partitions in
// order until it reaches a limit, so those that the caller needs first come first.
func (m *combiner[Q, R]) split(calls []*call[Q, R]) (groups [][]*call[Q, R]) {
	slices.SortStableFunc(calls, func(a, b *call[Q, R]) int { return a.position - b.position })
	firstFree := map[kafka.TopicPartition]int{}
	for _, c := range calls {
		i := firstFree[c.name]
		for i < len(groups) && (len(groups[i]) == protocol.MaxSearchPartitions ||
			m.compatible != nil && !m.compatible(groups[i][0].query, c.query)) {
			i++
		}
		if i == len(groups) {
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], c)
		firstFree[c.name] = i + 1
	}
	return groups
}

// byTopic groups the calls of a request by topic, and indexes them by topic and partition for the response.
func byTopic[Q, R any](calls []*call[Q, R]) (topics [][]*call[Q, R], index map[string]map[int32]*call[Q, R]) {
	index = map[string]map[int32]*call[Q, R]{}
	position := map[string]int{} // of each topic in topics
	for _, c := range calls {
		name := c.name.Topic
		if index[name] == nil {
			index[name] = map[int32]*call[Q, R]{}
			position[name] = len(topics)
			topics = append(topics, nil)
		}
		index[name][c.name.Partition] = c
		topics[position[name]] = append(topics[position[name]], c)
	}
	return topics, index
}
