//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/slowlink"
)

const (
	roundTrip      = 30 * time.Millisecond
	linkPartitions = 10
	linkBatchBytes = 100_000 // one for each partition fills a request of the Java producer's maximum size
	backlogMB      = 300

	sendBufferColumn  = "Kafka, send buffer -1"
	bothBuffersColumn = "Kafka, both buffers -1"
)

var slowLinkRows = []slowRow{
	{"consumer", "Consumer: MB/s", mbPerSecond},
	{"acks-all", "Producer with `acks=all`: MB/s", mbPerSecond},
	{"catch-up", "New replica: MB/s", mbPerSecond},
	{"catch-up", "`acks=all` on another partition: p50, ms", p50},
	{"catch-up", "`acks=all` on another partition: maximum, ms", slowest},
}

// slowLink is a run on a cluster whose brokers reach each other over the link.
type slowLink struct {
	*slowRun
	link             *slowlink.Link
	nodes            map[int32]*rig
	leader, follower int32
}

// BenchmarkSlowLink measures consumers and replication over a long round trip. It needs root.
//
//	make bench-kafka ONLY=SlowLink BENCHFLAGS="-alone -cases catch-up"
func BenchmarkSlowLink(b *testing.B) {
	s := &slowLink{slowRun: newSlowRun(b)}
	if !s.wantsAny(slowLinkRows) {
		b.Logf("-cases %q matches no case", *casesFlag)
		return
	}
	s.link = slowlink.New(b)
	algorithm, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	s.check(err)
	defer func() {
		s.report("slow-link", s.results.table(slowLinkRows, kafkaColumn, sendBufferColumn, bothBuffersColumn,
			tidemarkColumn)+"\nTCP congestion control: "+strings.TrimSpace(string(algorithm))+".\n")
	}()
	if !*aloneFlag {
		// Only the leader's send buffer and the follower's receive buffer matter, so one cluster serves three columns.
		stop := s.startCluster(func(c map[string]string) contender { return kafkaWith(oracle.Get(b, oracle.Version), c) },
			nil, []string{"socket.send.buffer.bytes", "-1"}, []string{"replica.socket.receive.buffer.bytes", "-1"})
		s.measureAll(kafkaColumn, 1, 2, *warmFlag/4)
		s.measureAll(sendBufferColumn, 2, 1, *warmFlag/4)
		s.measureAll(bothBuffersColumn, 2, 3, *warmFlag/4)
		stop()
	}
	s.startCluster(func(c map[string]string) contender { return tidemarkAt("Tidemark", proc.Tidemark(b), c) },
		[]string{"tidemark.controller.open", "true"}, nil)
	s.measureAll(tidemarkColumn, 1, 2, *ownFlag)
}

// startCluster starts a broker for each list of configs. Node 1 is also the controller, which is reached directly.
func (s *slowLink) startCluster(program func(map[string]string) contender, configs ...[]string) (stop func()) {
	dir, err := workDir(false)
	s.check(err)
	s.b.Cleanup(func() { s.check(os.RemoveAll(dir)) })
	ports := proc.FreePorts(s.b, 1+len(configs))
	s.nodes = map[int32]*rig{}
	for i, own := range configs {
		id, controller := int32(i+1), loopback(ports[0])
		r := &rig{addr: fmt.Sprint(slowlink.Near, ":", ports[id]), dir: filepath.Join(dir, fmt.Sprint(id))}
		settings := with(steadySettings, "node.id", fmt.Sprint(id), "process.roles", "broker",
			"listeners", "PLAINTEXT://"+r.addr, "advertised.listeners", "PLAINTEXT://"+overLink(r),
			"controller.listener.names", "CONTROLLER", "controller.quorum.voters", "1@"+controller)
		if id == 1 {
			settings["process.roles"] += ",controller"
			settings["listeners"] += ",CONTROLLER://" + controller
		}
		r.process = program(with(settings, own...)).start(s.b, r.dir, ports[id])
		r.process.WaitListening(s.b, r.addr)
		s.nodes[id] = r
	}
	// A broker that is still fenced would be missing from the ISR of new partitions.
	s.check(insist(s.ctx, s.nodes[1].addr, func(w *wire) error {
		listed, err := ask[*kmsg.MetadataResponse](w, &kmsg.MetadataRequest{Version: 12})
		if err == nil && len(listed.Brokers) < len(configs) {
			return errors.New("a broker is still fenced")
		}
		return err
	}))
	return func() {
		for _, r := range s.nodes {
			r.process.Kill(s.b)
		}
		s.check(os.RemoveAll(dir))
	}
}

func overLink(r *rig) string { return strings.Replace(r.addr, slowlink.Near, slowlink.Far, 1) }

// topicOn creates a topic until the next cleanUp. A write to it needs all the given replicas.
func (s *slowLink) topicOn(partitions int32, replicas ...int32) data {
	d, addr := scratch(s.topicName(), partitions), s.nodes[s.leader].addr
	configs := with(d.configs, "min.insync.replicas", fmt.Sprint(len(replicas)))
	s.check(createTopic(s.ctx, addr, d.topic, partitions, configs, replicas...))
	s.check(untilProduced(s.ctx, addr, d.topic))
	s.cleanups = append(s.cleanups, func() { s.check(deleteTopic(s.ctx, addr, d.topic)) })
	return d
}

func (s *slowLink) measureAll(column string, leader, follower int32, warm time.Duration) {
	s.column, s.leader, s.follower = column, leader, follower
	s.warmUp(warm)
	r, batches := s.nodes[leader], s.orders(variants, linkBatchBytes, record.None)
	backlog := s.topicOn(linkPartitions, leader)
	ends := s.fill(r, traffic{backlog, batches, linkPartitions}, backlogMB)
	s.check(syncAll(r.dir))

	p := s.producers(r, traffic{s.topicOn(linkPartitions, leader, follower), batches, linkPartitions}, 1)[0]
	near, far := dial(s.b, r.addr), dial(s.b, overLink(r))
	s.throughput("acks-all", func(ctx context.Context) int {
		var m meter
		s.check(errors.Join(near.allow(*timeFlag+ioTimeout), p.saturate(ctx, near, &m, math.MaxInt)))
		return int(m.ops.Load()) * len(batches[0])
	})
	var c *consumer
	s.throughput("consumer", func(ctx context.Context) (bytes int) {
		for ctx.Err() == nil {
			if c == nil || slices.Equal(c.positions, ends) {
				c = newConsumer(backlog.topic, 0, make([]int64, linkPartitions))
			}
			s.check(c.poll(far))
			bytes, c.bytes = bytes+c.bytes, 0
		}
		return bytes
	})
	s.sample("catch-up", 1, func(int) figures { return s.catchUp(backlog) })
	s.cleanUp()
}

// warmUp produces, replicates and consumes without a delay. Deleting its topic ends the follower's connection, so TCP
// does not keep the short round-trip time.
func (s *slowLink) warmUp(length time.Duration) {
	s.progress("warm-up")
	s.link.SetRoundTrip(0)
	r, d := s.nodes[s.leader], s.topicOn(linkPartitions, s.leader, s.follower)
	p := s.producers(r, traffic{d, s.orders(variants, 4<<10, record.None), linkPartitions}, 1)[0]
	c, w := newConsumer(d.topic, 0, make([]int64, linkPartitions)), dial(s.b, r.addr)
	for began := time.Now(); time.Since(began) < length; {
		s.check(errors.Join(s.ctx.Err(), c.poll(w), p.saturate(s.ctx, w, &meter{}, 1)))
	}
	s.cleanUp()
	pause(s.ctx, time.Second)
	s.link.SetRoundTrip(roundTrip)
}

// throughput samples a transfer that runs until its context ends, after a round in which TCP's window grows.
func (s *slowLink) throughput(name string, transfer func(context.Context) (bytes int)) {
	run := func() figures {
		ctx, cancel := context.WithTimeout(s.ctx, *timeFlag)
		defer cancel()
		began := time.Now()
		bytes := transfer(ctx)
		return figures{mbPerSecond: float64(bytes) / 1e6 / time.Since(began).Seconds()}
	}
	s.sample(name, *roundsFlag, func(i int) figures {
		if i == 0 {
			run()
		}
		return run()
	})
}

// catchUp adds the follower to a topic. It measures from the first data that the follower stores until it has
// everything, or until the first data that it stores after four times the length of a round.
func (s *slowLink) catchUp(backlog data) figures {
	during := s.quietProducers(s.nodes[s.leader], s.topicOn(1, s.leader, s.follower))
	total, copied := s.storedBytes(s.leader, backlog), int64(0)
	awaitResponse := func() {
		eventually.True(s.b, "progress of the new replica", func() bool {
			pause(s.ctx, 20*time.Millisecond) // polling must leave the CPU to the brokers
			return s.storedBytes(s.follower, backlog) > copied
		})
		pause(s.ctx, 30*time.Millisecond) // a response takes a while to be appended to all partitions
		copied = s.storedBytes(s.follower, backlog)
	}
	s.addFollower(backlog)
	awaitResponse()
	return during(func() figures {
		first, began := copied, time.Now()
		for copied < total && time.Since(began) < *timeFlag*4 {
			awaitResponse()
		}
		return figures{mbPerSecond: float64(copied-first) / 1e6 / time.Since(began).Seconds()}
	})
}

func (s *slowLink) addFollower(d data) {
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: d.topic}}
	for p := range d.partitions {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p, Replicas: []int32{s.leader, s.follower}})
	}
	response, err := ask[*kmsg.AlterPartitionAssignmentsResponse](dial(s.b, s.nodes[s.leader].addr), request)
	s.check(err)
	s.check(kerr.ErrorForCode(response.ErrorCode))
	for _, p := range response.Topics[0].Partitions {
		s.check(kerr.ErrorForCode(p.ErrorCode))
	}
}

func (s *slowLink) storedBytes(node int32, d data) int64 {
	return s.topicBytes(s.nodes[node].dir, d.topic)
}

// topicBytes returns the size of a topic's segments in a log directory.
func (s *session) topicBytes(dir, topic string) (total int64) {
	names, err := filepath.Glob(filepath.Join(dir, topic+"-*", "*.log"))
	s.check(errors.Join(err, s.ctx.Err()))
	for _, name := range names {
		info, err := os.Stat(name)
		s.check(err)
		total += info.Size()
	}
	return total
}
