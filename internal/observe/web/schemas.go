package web

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/schemas"
)

// askSchemas asks a broker for the next records of its replica of the schema registry's topic. A broker that decodes a
// record may have no replica of that topic itself.
const askSchemas noderpc.Kind[schemasRequest, schemasResponse] = "page.schemas"

type schemasRequest struct {
	Visitor visitor
	From    int64
}

type schemasResponse struct {
	Records [][2][]byte // keys and values
	Next    int64
}

const (
	maxRegistryBytes = 64 << 20 // limits the memory for schemas
	schemasBytes     = 1 << 20  // limits the size of a response
	// schemasTimeout limits the wait for schemas. It is also the backoff after a failure, so that an unresponsive broker
	// does not slow down every step.
	schemasTimeout = 10 * time.Second
)

func (s *Site) handleSchemas(ctx context.Context, q schemasRequest) (a schemasResponse, err error) {
	if err := s.mayShowRecords(q.Visitor); err != nil {
		return a, err
	}
	err = s.withReadSlot(ctx, func(ctx context.Context) error {
		partitions := s.o.Source.Partitions(schemas.Topic)
		if len(partitions) == 0 || partitions[0].Offline != nil {
			return errNotFound
		}
		scan, bytes := timeline.Scan{From: q.From, To: partitions[0].HighWatermark}, 0
		scan.Memory, a.Next = s.o.Memory, q.From
		// The error is ignored, because each record whose schema is missing shows its own remark.
		_ = timeline.EachRecord(ctx, partitions[0].Log, scan, func(one timeline.Record) bool {
			a.Records = append(a.Records, [2][]byte{slices.Clone(one.Key), slices.Clone(one.Value)})
			a.Next, bytes = one.Offset+1, bytes+headerBytes+len(one.Key)+len(one.Value)
			return bytes < schemasBytes
		})
		return nil
	})
	return a, err
}

// schemaCache caches the contents of the schema registry's topic. It is first loaded when records are viewed.
type schemaCache struct {
	mu      locks.Mutex
	topic   kafka.UUID
	next    int64 // the first offset that was not applied
	bytes   int
	schemas *schemas.Registry
	failed  time.Time // last time that no broker could serve the topic
}

// loadSchemas updates and returns the cached schemas. It returns nil if there is no schema topic, and records are then
// shown undecoded.
func (s *Site) loadSchemas(ctx context.Context, to visitor) *schemas.Registry {
	locator, err := s.locate(ctx, schemas.Topic, 0)
	if err != nil {
		return nil
	}
	r := &s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	var topic kafka.UUID
	if locator.topic != nil {
		topic = locator.topic.ID
	}
	if r.schemas == nil || r.topic != topic {
		r.topic, r.next, r.schemas, r.bytes = topic, 0, new(schemas.Registry), 0
	}
	if s.o.Clock().Sub(r.failed) < schemasTimeout {
		return r.schemas
	}
	limited, cancel := context.WithTimeout(ctx, schemasTimeout)
	defer cancel()
	if broker, found := locator.bestBroker(limited, unset); found {
		r.follow(limited, locator, broker, to)
	} else if ctx.Err() == nil {
		r.failed = s.o.Clock()
	}
	return r.schemas
}

func (c *schemaCache) follow(ctx context.Context, locator *replicaLocator, broker int32, to visitor) {
	for c.next < locator.replies[broker].Response[0].HighWatermark && c.bytes < maxRegistryBytes {
		a, err := askSchemas.Call(ctx, locator.mux, broker, schemasRequest{to, c.next})
		if err != nil || a.Next <= c.next {
			return
		}
		c.next = a.Next
		for _, one := range a.Records {
			if c.schemas.Apply(one[0], one[1]) {
				c.bytes += len(one[1])
			}
		}
	}
}
