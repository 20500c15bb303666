//go:build oracle

package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

var (
	speedRounds = flag.Int("speed-rounds", 5, "rounds of each load in the benchmark")
	speedRound  = flag.Duration("speed-round", 3*time.Second, "length of a round")
	speedWarmUp = flag.Duration("speed-warm-up", 75*time.Second, "Kafka's warm-up, of which Tidemark gets a twentieth")
	speedPage   = flag.String("speed-page", "", "the Markdown file whose tables the benchmark replaces")

	speedPartitions = flag.Int("speed-partitions", 10_000, "the number of idle partitions")
	speedRows       = map[cluster.Program]*string{
		cluster.Go: flag.String("speed-tidemark", "loads,write,idle,kill,stop", "the rows to measure for Tidemark"),
		// Kafka's restarts would add several minutes.
		cluster.Java: flag.String("speed-kafka", "loads,write,idle", "the rows to measure for Kafka; none leaves it out"),
	}
)

// pace is a load. A rate of 0 means as fast as possible.
type pace struct {
	rate, recordBytes int
	acks              string
}

var paces = []pace{{20_000, 100, "all"}, {2_000, 100, "all"}, {0, 1024, "all"}, {2_000, 100, "1"}, {0, 1024, "1"}}

// floodBytes ends a round early, before the kernel begins to write it back and the disk sets the pace.
const floodBytes = 512 << 20

// round holds the figures of one cluster under one load. CPU and memory are those of all nodes.
type round struct {
	elapsed, cpu, p50, p99 time.Duration
	sentMiB                float64
	memory
}

type memory struct{ residentMiB, anonymousMiB float64 }

// contender is a cluster under measurement.
type contender struct {
	*cluster.Cluster
	kind    cluster.Program
	rows    []string               // those that the flags ask for
	clients map[string]*kgo.Client // by acks
	floods  int
	rounds  map[pace][]round
	scale   []scaleValue
}

// BenchmarkSpeed measures three Java brokers and three Go brokers.
func BenchmarkSpeed(b *testing.B) {
	kafka, ours := newContender(b, cluster.Java), newContender(b, cluster.Go)
	measureLoads(b, slices.DeleteFunc([]*contender{kafka, ours}, func(c *contender) bool { return !c.wants("loads") }))
	publish(b, "cluster", "make bench-cluster ONLY=Speed", loadsReport(kafka, ours))
	for _, c := range []*contender{ours, kafka} {
		c.measureScale(b)
	}
	publish(b, "idle", "make bench-cluster ONLY=Speed", scaleReport(kafka, ours))
}

// newContender starts no cluster if the flags ask for none of its rows.
func newContender(b *testing.B, kind cluster.Program) *contender {
	c := &contender{kind: kind, rounds: map[pace][]round{}}
	if *speedRows[kind] == "none" {
		return c
	}
	c.rows = strings.Split(*speedRows[kind], ",")
	for _, row := range c.rows {
		if row != "loads" && !slices.Contains(scaleChoices, row) {
			b.Fatalf("there is no row %q; choose among loads and %v, or none", row, scaleChoices)
		}
	}
	c.Cluster = cluster.Start(b, cluster.Options{Brokers: []cluster.Program{kind, kind, kind}, Controller: kind,
		Measured: true,
		Settings: map[string]string{"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "0",
			"auto.leader.rebalance.enable": "false"}})
	client := func(options ...kgo.Opt) *kgo.Client {
		return c.Client(b, append(options, kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.MetadataMaxAge(time.Hour))...)
	}
	c.clients = map[string]*kgo.Client{"all": client(), "1": client(kgo.RequiredAcks(kgo.LeaderAck()),
		kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))}
	c.prepare(b, "paced")
	return c
}

func (c *contender) wants(row string) bool { return slices.Contains(c.rows, row) }

// measureLoads lets the clusters take turns, so that both meet the same machine.
func measureLoads(b *testing.B, order []*contender) {
	for _, p := range paces {
		for _, c := range order {
			c.warmUp(len(paces), func() { c.measure(b, p) })
		}
		for range *speedRounds {
			for _, c := range order {
				c.rounds[p] = append(c.rounds[p], c.measure(b, p))
			}
			slices.Reverse(order)
		}
	}
}

// prepare returns when all followers fetch a new topic. With acks=all, a record needs three copies.
func (c *contender) prepare(b *testing.B, topic string) {
	c.CreateTopic(b, topic, map[string]string{"min.insync.replicas": "3"},
		[]int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	for _, acks := range []string{"all", "1"} {
		c.produce(b, topic, pace{1000, 1, acks}, 10*time.Millisecond)
	}
}

// warmUp repeats a load for one of so many shares of the warm-up.
func (c *contender) warmUp(shares int, load func()) {
	length := *speedWarmUp / time.Duration(shares)
	if c.kind == cluster.Go {
		length /= 20
	}
	for began := time.Now(); time.Since(began) < length; {
		load()
	}
}

func (c *contender) measure(b *testing.B, p pace) round {
	topic := "paced"
	if p.rate == 0 {
		c.floods++
		topic = fmt.Sprint("flood-", c.floods)
		c.prepare(b, topic)
		defer c.discard(b, topic)
	}
	before, _ := c.usage(b)
	began := time.Now()
	latencies := c.produce(b, topic, p, *speedRound)
	elapsed, n := time.Since(began), len(latencies)
	after, held := c.usage(b)
	slices.Sort(latencies)
	return round{elapsed: elapsed, cpu: after - before, p50: latencies[n/2], p99: latencies[n*99/100],
		sentMiB: float64(n*p.recordBytes) / (1 << 20), memory: held}
}

// discard returns when the files of a topic are gone, so that their removal does not disturb the next round.
func (c *contender) discard(b *testing.B, topic string) {
	for _, client := range c.clients {
		client.PurgeTopicsFromClient(topic)
	}
	_, err := kadm.NewClient(c.clients["all"]).DeleteTopic(b.Context(), topic)
	must.Succeed(b, err)
	for _, n := range c.Brokers {
		cluster.Retry(b, "the removal of "+topic, func(context.Context) error {
			entries, err := os.ReadDir(n.Dir())
			if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), topic) }) {
				return fmt.Errorf("%v still has it", n)
			}
			return err
		})
	}
}

// produce returns the time from the hand-over of each record to its acknowledgement. A slow response does not delay the
// next records of a load that has a rate.
func (c *contender) produce(b *testing.B, topic string, p pace, length time.Duration) (latencies []time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), length+proc.Timeout)
	defer cancel()
	client, value := c.clients[p.acks], make([]byte, p.recordBytes)
	_, failure := rand.NewChaCha8([32]byte{}).Read(value)
	began := time.Now()
	for sent := 0; sent < 3 || time.Since(began) < length && sent*len(value) < floodBytes; {
		due := sent + 100
		if p.rate > 0 {
			time.Sleep(time.Millisecond)
			due = int(time.Since(began).Seconds() * float64(p.rate))
		}
		handed := time.Now()
		acknowledged := func(_ *kgo.Record, err error) { // the client makes these calls one by one
			if latencies = append(latencies, time.Since(handed)); err != nil {
				failure = err
			}
		}
		for ; sent < due; sent++ {
			client.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(sent % 3), Value: value}, acknowledged)
		}
	}
	must.Succeed(b, client.Flush(ctx))
	must.Succeed(b, failure)
	return latencies
}

func (c *contender) usage(b *testing.B) (cpu time.Duration, held memory) {
	for _, n := range c.Nodes() {
		cpu += totalCPU(b, n)
		held.residentMiB += statusMiB(b, n.Process().PID(), "VmRSS")
		held.anonymousMiB += statusMiB(b, n.Process().PID(), "RssAnon")
	}
	return cpu, held
}

// totalCPU returns the processor time of all the node's starts.
func totalCPU(b *testing.B, n *cluster.Node) (sum time.Duration) {
	for _, p := range n.Processes {
		select {
		case <-p.Ended():
			sum += p.TotalCPU()
		default:
			var used unix.Timespec
			processClock := int32(^p.PID()<<3 | 2) // as clock_getcpuclockid computes it
			must.Succeed(b, unix.ClockGettime(processClock, &used))
			sum += time.Duration(used.Nano())
		}
	}
	return sum
}

func statusMiB(b *testing.B, pid int, name string) float64 {
	var kiB float64
	_, err := fmt.Sscan(procField(b, fmt.Sprint(pid, "/status"), name), &kiB)
	must.Succeed(b, err)
	return kiB / 1024
}

// procField returns the text after a name and a colon in a file of /proc.
func procField(b *testing.B, file, name string) string {
	text, err := os.ReadFile("/proc/" + file)
	must.Succeed(b, err)
	for line := range strings.Lines(string(text)) {
		if key, value, _ := strings.Cut(line, ":"); strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}
