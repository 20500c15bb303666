//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Load is a set of clients that work on one topic and keep a history for the judge.
type Load struct {
	cluster    *Cluster
	topic      string
	partitions int32
	tiered     bool
	ctx        context.Context
	stop       func() // ends the clients and waits for them
	running    sync.WaitGroup

	mu      sync.Mutex
	clients map[string]progress
	history
}

type progress struct {
	successes int
	lastError error
}

// history holds what the clients have experienced.
type history struct {
	acknowledged []acknowledgement
	consumed     map[string][]sighting // by consumer
	transfers    map[string]bool       // whether each was committed; absent if its client does not know
	changes      []change
	reigns       map[reign]bool
	complaints   []string
	readings
}

// sighting says that a record is at an offset. All records of a load have different keys.
type sighting struct {
	partition int32
	offset    int64
	key       string
}

type acknowledgement struct {
	sighting
	broker  int32 // 0 if the client does not say
	retried bool
}

var loadReplicas = [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}

// StartLoad starts idempotent producers with acks=all, and a consumer. If the topic does not exist, it gets three
// partitions on the first three brokers, and broker n leads partition n-1.
func (c *Cluster) StartLoad(t testing.TB, topic string) *Load {
	t.Helper()
	c.allowApplication(t, topic)
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2", "segment.bytes": "1048576"}, loadReplicas...)
	ctx, cancel := context.WithCancel(context.Background())
	w := &Load{cluster: c, topic: topic, ctx: ctx, clients: map[string]progress{},
		partitions: int32(len(c.WaitFor(t, topic, "partitions", func(Partition) bool { return true }))),
		history:    history{consumed: map[string][]sighting{}, transfers: map[string]bool{}, reigns: map[reign]bool{}}}
	w.stop = func() {
		cancel()
		w.running.Wait()
	}
	t.Cleanup(w.stop)
	for partition := range w.partitions {
		w.startWriter(t, partition)
	}
	w.startProducer(t)
	w.startConsumer(t, plainConsumer)
	w.Progress(t)
	return w
}

// allowApplication gives the application all topics, groups and transactional ids with a prefix. A broker that shows a
// topic which was created later also knows these ACLs.
func (c *Cluster) allowApplication(t testing.TB, prefix string) {
	if c.security == nil {
		return
	}
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup,
		kmsg.ACLResourceTypeTransactionalId} {
		req := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ResourceType: kind,
			ResourceName: prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed, Principal: "User:" + appUser,
			Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow}}}
		retry(t, "an ACL", func(ctx context.Context) error {
			resp, err := req.RequestWith(ctx, c)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Results[0].ErrorCode)
		})
	}
}

// repeat runs a client's step until the load stops, and then calls end.
func (w *Load) repeat(name string, pause time.Duration, step func() error, end func()) {
	w.locked(func() { w.clients[name] = progress{} })
	w.running.Go(func() {
		defer end()
		for ; w.ctx.Err() == nil; time.Sleep(pause) {
			err := step()
			w.locked(func() {
				p := w.clients[name]
				if p.lastError = err; err == nil {
					p.successes++
				}
				w.clients[name] = p
			})
		}
	})
}

func (w *Load) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *Load) complain(format string, args ...any) {
	w.locked(func() { w.complaints = append(w.complaints, fmt.Sprintf(format, args...)) })
}

// Progress waits until every client has begun and finished another step.
func (w *Load) Progress(t testing.TB) {
	t.Helper()
	w.progressOf(t, "")
}

// Flow waits until every partition has acknowledged new records. Other clients may be stuck on a frozen broker.
func (w *Load) Flow(t testing.TB) {
	t.Helper()
	w.progressOf(t, "writer")
}

func (w *Load) progressOf(t testing.TB, prefix string) {
	t.Helper()
	var before map[string]progress
	w.locked(func() { before = maps.Clone(w.clients) })
	retry(t, "the clients of "+w.topic, func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.complaints) > 0 {
			t.Fatal(w.complaints[0])
		}
		for name, p := range w.clients {
			if strings.HasPrefix(name, prefix) && p.successes < before[name].successes+2 {
				return fmt.Errorf("%s is stuck; its last error: %w", name, p.lastError)
			}
		}
		return nil
	})
}
