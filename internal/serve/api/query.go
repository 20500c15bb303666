package api

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// A query is a read-only request whose response grows with the broker's state rather than with the request. If the
// response does not fit the memory budget, it is dropped and rebuilt once memory is available. So a small response
// never waits for memory, and a waiting client holds none.

// query returns a handler for a query. It builds the response while holding a slot of the [buildLimiter].
func query[Q kmsg.Request](key, minVersion, maxVersion int16, handle func(*API, *call, Q) kmsg.Response) handler {
	return coordinatorQuery(key, minVersion, maxVersion, func(a *API, c *call, request Q) kmsg.Response {
		if !a.acquireBuildSlot(c) {
			return nil
		}
		return handle(a, c, request)
	})
}

// coordinatorQuery is like query, for a handler that uses [queryEach], which decides whether it needs a build slot.
func coordinatorQuery[Q kmsg.Request](key, minVersion, maxVersion int16, handle func(*API, *call, Q) kmsg.Response,
) handler {
	return decoding(key, minVersion, maxVersion, func(a *API, c *call, request Q) {
		a.serveQuery(c, func() kmsg.Response { return handle(a, c, request) })
	})
}

// serveQuery sends the result of build, which it may call twice.
func (a *API) serveQuery(c *call, build func() kmsg.Response) {
	response := a.encodeQuery(c, build)
	size := response.Body.MemoryBytes()
	if c.request.Reserve(size) {
		c.reply(response)
		return
	}
	c.beginWait(a.Clock())
	c.closeErr = c.request.AwaitRoom(size)
	c.repeated = 0
	c.endWait(a.Clock())
	c.reply(a.encodeQuery(c, build))
}

func (a *API) encodeQuery(c *call, build func() kmsg.Response) protocol.Response {
	defer c.releaseBuildSlots()
	if c.closeErr != nil {
		return c.encode(nil)
	}
	return c.encode(build())
}

// smallQuery is the size up to which a query for one name needs no build slot. Consumers send such queries, and one
// that held a slot while waiting for its coordinator would delay the queries for all other coordinators.
const smallQuery = 16 << 10

// queryEach returns the results for the entries of a query, in order. handle may call its second argument later and
// from any goroutine. The first entry for each name runs concurrently. Duplicates then run one at a time, until they
// exceed maxRepeatedBytes.
func queryEach[Q any, K comparable, R any](a *API, c *call, asked []Q, name func(Q) K, handle func(Q, func(R))) []R {
	if (len(asked) > 1 || len(c.request.Body) > smallQuery) && !a.acquireBuildSlot(c) {
		return nil
	}
	results := make([]R, len(asked))
	var repeated []int
	distinct := make([]int, 0, len(asked))
	seen := make(seenNames[K], len(asked))
	for i, entry := range asked {
		if seen.seenBefore(name(entry)) {
			repeated = append(repeated, i)
		} else {
			distinct = append(distinct, i)
		}
	}
	ask := func(entries ...int) bool {
		var left atomic.Int64
		left.Store(int64(len(entries)))
		arrived := make(chan struct{})
		for _, i := range entries {
			handle(asked[i], func(r R) {
				results[i] = r
				if left.Add(-1) == 0 {
					close(arrived)
				}
			})
		}
		return len(entries) == 0 || a.await(c, arrived)
	}
	if !ask(distinct...) {
		return nil
	}
	for _, i := range repeated {
		if !ask(i) || !c.chargeRepeat(memoryOf(&results[i])) {
			return nil
		}
	}
	return results
}

func itself(name string) string { return name }

// await waits until arrived is closed. It returns false if the connection ends first.
func (a *API) await(c *call, arrived <-chan struct{}) bool {
	c.beginWait(a.Clock())
	defer func() { c.endWait(a.Clock()) }()
	select {
	case <-arrived:
		return true
	case <-c.ctx.Done():
		c.closeErr = c.ctx.Err()
		return false
	}
}

// awaitList calls a coordinator's list function and waits for the result, which is empty if the connection ends first.
func awaitList[T any](a *API, c *call, list func(done func([]T, error))) ([]T, error) {
	var all []T
	var failed error
	arrived := make(chan struct{})
	list(func(listed []T, err error) {
		all, failed = listed, err
		close(arrived)
	})
	if !a.await(c, arrived) {
		return nil, nil
	}
	return all, failed
}
