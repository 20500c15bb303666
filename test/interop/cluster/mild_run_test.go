//go:build oracle

package cluster_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/exactlyonce"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

const (
	mildPartitions = 3 // of each topic; each broker is the preferred leader of one
	recordInterval = 100 * time.Millisecond
	slowestStart   = 10 * time.Minute // of a JVM on an overloaded machine
)

// mildProducer is a producer with a topic of its own.
type mildProducer struct {
	Client   string
	Acks     string
	Replicas int
}

var mildProducers = []mildProducer{
	{"librdkafka", "all", 2}, {"librdkafka", "all", 3}, {"Java", "all", 2}, {"Java", "all", 3},
	{"librdkafka", "1", 2}, {"librdkafka", "1", 3}, {"Java", "1", 2}, {"Java", "1", 3},
}

func (p mildProducer) topic() string {
	return fmt.Sprintf("%s-acks-%s-replicas-%d", p.Client, p.Acks, p.Replicas)
}

func (p mildProducer) idempotent() bool { return p.Acks == "all" }

// mildRun is a cluster with running producers.
type mildRun struct {
	*cluster.Cluster
	disks       map[*cluster.Node]*loopDisk
	streams     map[mildProducer]*clients.Stream
	application *exactlyonce.Application
	isrs        *isrWatcher
	periods     []faultPeriod
	hits        []brokerHit
}

// newMildRun starts the nodes of o with default configs, but no clients. binary is empty for the current Tidemark.
func newMildRun(t *testing.T, o cluster.Options, binary string) *mildRun {
	r := &mildRun{disks: map[*cluster.Node]*loopDisk{}, streams: map[mildProducer]*clients.Stream{}}
	o.Measured = true
	// This setting only keeps a broker from exiting if it starts slowly on a busy machine.
	o.Settings = map[string]string{"initial.broker.registration.timeout.ms": fmt.Sprint(slowestStart.Milliseconds())}
	r.Cluster = cluster.New(t, o)
	for _, n := range r.Brokers {
		r.disks[n] = newLoopDisk(t)
		n.Binary = binary
		n.Settings["log.dirs"] = filepath.Join(r.disks[n].dir, "data")
	}
	r.Format(t)
	r.start(t, r.Nodes()...)
	r.isrs = watchISRs(t, r.Cluster)
	return r
}

func startMildRun(t *testing.T, controller cluster.Program, brokers []cluster.Program) *mildRun {
	r := newMildRun(t, cluster.Options{Controller: controller, Brokers: brokers}, "")
	var addrs []string
	for _, n := range r.Brokers {
		addrs = append(addrs, n.Addr)
	}
	bootstrap := strings.Join(addrs, ",")
	drivers := map[string]*clients.Driver{
		"librdkafka": clients.StartDriver(t, "librdkafka", clients.Python("librdkafka")(t, bootstrap)),
		"Java":       clients.StartDriver(t, "Java", clients.Java(t, bootstrap)),
	}
	for name, d := range drivers {
		r.Logf(t, "client %s: %s", name, d.Call(t, clients.Request{Do: "version"}).Version)
	}
	for _, p := range mildProducers {
		var assignment [][]int32
		for _, ids := range cluster.DefaultAssignment {
			assignment = append(assignment, ids[:p.Replicas])
		}
		r.CreateTopic(t, p.topic(), nil, assignment...)
	}
	for _, p := range mildProducers {
		r.streams[p] = drivers[p.Client].StartStream(t, p.topic(), mildPartitions, p.idempotent(), recordInterval)
	}
	r.application = exactlyonce.Start(t, r.Cluster, exactlyonce.Usual)
	r.settle(t)
	return r
}

// start launches nodes, and waits longer than [cluster.Node.Start] for the brokers among them.
func (r *mildRun) start(t *testing.T, nodes ...*cluster.Node) {
	for _, n := range nodes {
		n.Launch(t)
	}
	for _, n := range nodes {
		if slices.Contains(r.Brokers, n) {
			r.tryFor(t, slowestStart, "a response from "+n.String(), func(ctx context.Context) bool {
				_, err := n.Metadata(ctx)
				return err == nil || !n.Running()
			})
		}
		n.AwaitReady(t)
	}
}

// target returns the broker that is about to get a fault, and counts the partitions that it leads.
func (r *mildRun) target(t *testing.T, id int32) *cluster.Node {
	if !r.Broker(id).Running() {
		t.Fatalf("%v has ended by itself", r.Broker(id))
	}
	healthy := r.Brokers[slices.IndexFunc(r.Brokers, func(n *cluster.Node) bool { return n.ID != id && n.Running() })]
	r.isrs.source.Store(healthy.ID)
	var m *kmsg.MetadataResponse
	cluster.Retry(t, "the leaders", func(ctx context.Context) (err error) {
		m, err = kmsg.NewPtrMetadataRequest().RequestWith(ctx, healthy.Conn)
		return err
	})
	for _, topic := range m.Topics {
		for _, p := range topic.Partitions {
			if p.Leader == id {
				r.periods[len(r.periods)-1].leaders[*topic.Topic]++
			}
		}
	}
	r.hits = append(r.hits,
		brokerHit{time: time.Now().UnixMilli(), fault: len(r.periods) - 1, program: r.Broker(id).Program})
	return r.Broker(id)
}

// stopGracefully is target, followed by a graceful stop.
func (r *mildRun) stopGracefully(t *testing.T, id int32) *cluster.Node {
	n := r.target(t, id)
	r.hits[len(r.hits)-1].graceful = true
	n.Stop(t)
	return n
}

// settle restores the ISRs and the preferred leaders, so that the next fault finds each cluster in the same state.
func (r *mildRun) settle(t *testing.T) {
	r.EndFaults(t)
	r.drainBacklog(t)
	r.awaitISRs(t)
	r.tryFor(t, 5*time.Second, "the preferred leaders", func(ctx context.Context) bool {
		_, err := r.Request(ctx, kmsg.NewPtrElectLeadersRequest())
		return err == nil && r.allPartitions(ctx, func(p cluster.Partition) bool { return p.Leader == p.Replicas[0] })
	})
	r.awaitAcks(t)
	r.application.AwaitProgress(t)
}

func (r *mildRun) awaitISRs(t *testing.T) {
	r.tryFor(t, time.Minute, "full ISRs", func(ctx context.Context) bool { return r.allPartitions(ctx, cluster.InSync) })
}

// tryFor waits for a condition, but does not fail the test, because a slow recovery is a result to report.
func (r *mildRun) tryFor(t *testing.T, limit time.Duration, what string, holds func(context.Context) bool) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for ; !holds(ctx); time.Sleep(250 * time.Millisecond) {
		if ctx.Err() != nil {
			r.Logf(t, "continuing without %s after %v", what, limit)
			return
		}
	}
}

func (r *mildRun) allPartitions(ctx context.Context, holds func(cluster.Partition) bool) bool {
	for _, n := range r.Brokers {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, n.Conn)
		if err != nil {
			return false
		}
		for _, topic := range m.Topics {
			if slices.ContainsFunc(topic.Partitions, func(p cluster.Partition) bool { return !holds(p) }) {
				return false
			}
		}
	}
	return true
}

// drainBacklog gives the records that waited in the clients time to reach the followers. They arrive all at once, so a
// leader change at that moment could lose far more than [inFlightMargin], in either program.
func (r *mildRun) drainBacklog(t *testing.T) {
	r.awaitAcks(t)
	time.Sleep(time.Second)
}

// awaitAcks waits until each partition has acknowledged a record that was sent after the call.
func (r *mildRun) awaitAcks(t *testing.T) {
	now := time.Now().UnixMilli()
	for p, s := range r.streams {
		known, written := len(s.Acks), map[int32]bool{}
		eventually.True(t, "writes to all partitions of "+p.topic(), func() bool {
			s.Update(t)
			for ; known < len(s.Acks); known++ {
				if ack := s.Acks[known]; ack.Sent > now {
					written[ack.Partition] = true
				}
			}
			return len(written) == mildPartitions
		})
	}
}

// finish stops the producers, and compares their acknowledgements with the topics.
func (r *mildRun) finish(t *testing.T, schedule []mildFault) *mildResult {
	underReplicated := r.isrs.stop()
	for p, s := range r.streams {
		s.Finish(t)
		for _, f := range s.Failures {
			r.Logf(t, "the producer of %s failed at %s: %s", p.topic(), time.UnixMilli(f.Time).Format(time.TimeOnly), f.Error)
		}
	}
	r.application.Finish(t)
	failures := r.application.TakeFailures(t)
	for _, f := range failures {
		r.Logf(t, "%v", f)
	}
	result := &mildResult{Schedule: schedule, Application: tallyApplication(r.hits, failures)}
	for _, p := range mildProducers {
		result.Tallies = append(result.Tallies,
			tallyFaults(p, r.periods, r.streams[p], r.countCopies(t, p.topic()), underReplicated[p.topic()])...)
	}
	for _, c := range result.Tallies {
		if c.Lost+c.Duplicated > 0 {
			t.Logf("%v: %s has %d lost and %d duplicated records", schedule[c.Fault], c.topic(), c.Lost, c.Duplicated)
		}
	}
	return result
}

// countCopies returns how often a consumer reads each record number. It reads up to a final record with acks=all,
// because the high watermark may not yet cover the records with acks=1.
func (r *mildRun) countCopies(t *testing.T, topic string) map[int]int {
	r.FillTopic(t, topic, slices.Repeat([]int{1}, mildPartitions)...)
	client := r.Client(t, kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	copies, complete := map[int]int{}, map[int32]bool{}
	for len(complete) < mildPartitions {
		fetches := client.PollFetches(ctx)
		must.Succeed(t, fetches.Err())
		for _, record := range fetches.Records() {
			if string(record.Value) == topic {
				complete[record.Partition] = true
				continue
			}
			number, err := strconv.Atoi(string(record.Value))
			must.Succeed(t, err)
			copies[number]++
		}
	}
	return copies
}

// isrWatcher records when each topic has a partition without a leader or without a full ISR.
type isrWatcher struct {
	source atomic.Int32 // the broker to ask; one with a fault may have stale metadata
	stop   func() map[string][]timeSpan
}

func watchISRs(t *testing.T, c *cluster.Cluster) *isrWatcher {
	conns := map[int32]kmsg.Requestor{}
	for _, n := range c.Brokers {
		conn := c.Dial(n.Addr, time.Second)
		t.Cleanup(conn.Close)
		conns[n.ID] = conn
	}
	ctx, cancel := context.WithCancel(t.Context())
	spans := map[string][]timeSpan{}
	var polling sync.WaitGroup
	w := &isrWatcher{stop: func() map[string][]timeSpan {
		cancel()
		polling.Wait()
		return spans
	}}
	w.source.Store(c.Brokers[0].ID)
	polling.Go(func() {
		for last := time.Now().UnixMilli(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, conns[w.source.Load()])
			if err != nil {
				continue // the next response also covers this time
			}
			now := time.Now().UnixMilli()
			for _, topic := range m.Topics {
				if slices.ContainsFunc(topic.Partitions, func(p cluster.Partition) bool { return !cluster.InSync(p) }) {
					spans[*topic.Topic] = append(spans[*topic.Topic], timeSpan{last, now})
				}
			}
			last = now
		}
	})
	return w
}
