//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

const (
	securedTopic      = "orders"
	securedPartitions = 300
	otherACLs         = 300
	// leadIn is the time for a new producer to connect, log in and catch up with its rate.
	leadIn = 2 * time.Second
	// The tool needs a number of records, so an unthrottled load assumes the rate of its previous round. The upper limit
	// saves disk space.
	minPeakRate, maxPeakRate = 8000, 40_000
)

// securedCluster is three nodes with TLS, SCRAM and ACLs, and two consumer groups that read one topic.
type securedCluster struct {
	*cluster.Cluster
	tools      *oracle.Kafka
	peakRate   int // of the last unthrottled load
	admin      *kadm.Client
	clientArgs []string
	consumers  map[string]*proc.Process // by group
	log        *batchCounter
	failures   map[string]int // by load
}

// perfTools returns Kafka's tools with the C2 compiler restricted to the ciphers. Compiling everything would occupy a
// core for minutes, but without C2's AES instructions, TLS is 80 times slower and the clients limit the throughput.
func perfTools(b *testing.B) *oracle.Kafka {
	directives := tempFile(b, `[{match: "com/sun/crypto/provider/*.*", c2: {Exclude: false}},`,
		`{match: "*.*", c2: {Exclude: true}}]`)
	return oracle.Get(b, oracle.Version).WithOptions(b, "-XX:TieredStopAtLevel=4", "-XX:Tier4InvocationThreshold=600",
		"-XX:-DisplayVMOutput", "-XX:CompilerDirectivesFile="+directives,
		"-Xmx1g") // a lagging consumer holds a response of up to 50 MiB from each broker, and prefetches more
}

// startSecured starts a cluster. binary is the path of another Tidemark build, or empty.
func startSecured(b *testing.B, tools *oracle.Kafka, program cluster.Program, binary string) *securedCluster {
	c := &securedCluster{tools: tools, consumers: map[string]*proc.Process{}, failures: map[string]int{}}
	c.Cluster = cluster.New(b, cluster.Options{Combined: []cluster.Program{program, program, program},
		Secured: true, Measured: true, Settings: map[string]string{
			// SCRAM credentials are in the metadata log, which Kafka's controllers load only after an election.
			"listener.security.protocol.map":           "CONTROLLER:SSL,BROKER:SASL_SSL,CLIENT:SASL_SSL",
			"listener.name.controller.ssl.client.auth": "required",
			"ssl.principal.mapping.rules":              "RULE:^.*CN=([^,]*).*$/$1/",
			// The two brokers prefer different key sizes.
			"ssl.cipher.suites": "TLS_AES_128_GCM_SHA256",
		}})
	for _, n := range c.Nodes() {
		n.Binary = binary
	}
	c.Format(b)
	c.Launch(b)
	c.admin = kadm.NewClient(c.Client(b, kgo.MetadataMaxAge(time.Hour)))
	c.createACLs(b)
	c.CreateTopic(b, securedTopic, map[string]string{"min.insync.replicas": "2"},
		slices.Repeat([][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, securedPartitions/3)...)
	// The internal topics add to the cost of every replica fetch, so they must exist for all loads.
	c.TransactionCoordinator(b, securedTopic)
	c.WaitInSync(b, kafka.TransactionsTopic)
	c.log = newBatchCounter(c.Brokers[0].Dir(), securedTopic, securedPartitions)
	c.clientArgs = append(c.ToolArgsOf(b, cluster.AppUser), "--bootstrap-server", c.Brokers[0].Addr,
		"--topic", securedTopic)
	for _, group := range []string{securedTopic + "-billing", securedTopic + "-shipping"} {
		c.consumers[group] = proc.Start(b, group, "java", c.tools.JavaArgs("kafka-consumer-perf-test",
			slices.Concat(c.clientArgs, []string{"--group", group, "--num-records", fmt.Sprint(math.MaxInt64),
				"--timeout", fmt.Sprint(hour), "--command-property", "isolation.level=read_committed",
				"--command-property", "auto.commit.interval.ms=1000"})...)...)
	}
	c.awaitCommits(b)
	return c
}

func (c *securedCluster) createACLs(b *testing.B) {
	var topics []string
	for i := range otherACLs {
		topics = append(topics, fmt.Sprint("topic-", i))
	}
	cluster.Retry(b, "the ACLs", func(ctx context.Context) error {
		results, err := c.admin.CreateACLs(ctx, kadm.NewACLs().Topics(topics...).Allow("User:other").
			Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		return err
	})
	c.AllowApplication(b, securedTopic)
}

func (c *securedCluster) brokerProcesses() (all []*proc.Process) {
	for _, n := range c.Brokers {
		all = append(all, n.Process())
	}
	return all
}

func (c *securedCluster) checkProcesses() error {
	for _, p := range slices.AppendSeq(c.brokerProcesses(), maps.Values(c.consumers)) {
		select {
		case <-p.Ended():
			return fmt.Errorf("%s has exited:\n%s", p.Name, proc.Tail(p.Log(), 30))
		default:
		}
	}
	return nil
}

// awaitCommits waits until both groups have committed all records that were counted.
func (c *securedCluster) awaitCommits(b *testing.B) {
	for group := range c.consumers {
		cluster.Retry(b, "the commits of "+group, func(ctx context.Context) error {
			must.Succeed(b, c.checkProcesses())
			offsets, err := c.admin.FetchOffsets(ctx, group)
			for partition, end := range c.log.ends {
				if committed, ok := offsets.Lookup(securedTopic, int32(partition)); !ok || committed.At < end {
					pause(ctx, 300*time.Millisecond) // these requests cost the brokers CPU
					return errors.Join(err, fmt.Errorf("partition %d is at %d, want %d", partition, committed.At, end))
				}
			}
			return nil
		})
	}
}

// measure runs a producer, and returns the figures of the time after its lead-in.
func (c *securedCluster) measure(b *testing.B, l perfLoad) figures {
	c.WaitInSync(b, securedTopic)
	if _, err := c.CheckPartitions(b.Context(), securedTopic, func(p cluster.Partition) bool {
		return p.Leader == p.Replicas[0]
	}); err != nil {
		c.ElectPreferred(b, securedTopic) // an overloaded broker has missed its heartbeats
	}
	must.Succeed(b, syncAll(c.Brokers[0].Dir()))
	if *profileFlag != "" && c.Brokers[0].Program == cluster.Go {
		defer recordProfile(b, c.Brokers[0].Process().PID(), l.name)()
	}
	rate, skipped := l.rate, leadIn
	if l.rate == unthrottled {
		rate, skipped = min(max(c.peakRate, minPeakRate), maxPeakRate), 0
	}
	records := func(d time.Duration) string { return strconv.Itoa(int(d.Seconds() * float64(rate))) }
	args := slices.Concat(c.clientArgs, strings.Fields(l.options), []string{"--throughput", strconv.Itoa(l.rate),
		"--num-records", records(skipped + *loadTimeFlag), "--warmup-records", records(skipped),
		// With --record-size, the tool spends much of its time on random numbers.
		"--payload-file", tempFile(b, strings.Repeat("x", l.recordBytes))})
	first := make(chan clusterUsage, 1)
	defer time.AfterFunc(skipped, func() { first <- c.usage() }).Stop()
	// All producers run in one JVM, which therefore stays warm.
	result := c.tools.Tool(b, "kafka-producer-perf-test", args...)
	before, after := <-first, c.usage()
	f, err := producerLatencies(result, records(*loadTimeFlag))
	must.Succeed(b, errors.Join(err, before.err, after.err))
	c.log.advance(b, before.sizes)
	written := c.log.advance(b, after.sizes)
	if written.records == 0 {
		b.Fatal("no record was written after the lead-in")
	}
	c.awaitCommits(b)
	seconds := after.at.Sub(before.at).Seconds()
	f[idlePercent] = 100 * (after.idle - before.idle).Seconds() / seconds
	f[stolenPercent] = 100 * (after.stolen - before.stolen).Seconds() / seconds
	f[perSecond], f[perBatch] = written.records/seconds, written.records/written.batches
	f[resident] = after.residentMiB
	if len(written.epochs) > 0 {
		f[commitRate] = float64(len(written.epochs)) / seconds
	}
	if l.rate == unthrottled { // the consumers may have fallen behind, and serving them is part of the cost
		after, c.peakRate = c.usage(), int(f[perSecond])
		must.Succeed(b, after.err)
	}
	cpu, jit := (after.cpu - before.cpu).Seconds(), after.jit.since(before.jit).Seconds()
	f[cpuEach], f[jitPercent] = (cpu-jit)*1e6/written.records, 100*jit/cpu
	return f
}

// clusterUsage holds the totals of the brokers and the machine at one moment.
type clusterUsage struct {
	at                time.Time
	cpu, idle, stolen time.Duration
	jit               threadTimes
	residentMiB       float64
	sizes             []int64 // of the partitions
	err               error
}

func (c *securedCluster) usage() clusterUsage {
	u := clusterUsage{at: time.Now(), jit: threadTimes{}}
	var errSizes error
	u.idle, u.stolen, u.err = unusedTime()
	u.sizes, errSizes = c.log.sizes()
	u.err = errors.Join(u.err, errSizes)
	for _, p := range c.brokerProcesses() {
		cpu, errCPU := cpuTime(p.PID())
		kiB, errMemory := statusKiB(p.PID(), "VmRSS")
		u.cpu, u.residentMiB, u.err = u.cpu+cpu, u.residentMiB+float64(kiB)/1024, errors.Join(u.err, errCPU, errMemory)
		maps.Copy(u.jit, jitTimes(p.PID()))
	}
	return u
}

func tempFile(b *testing.B, lines ...string) string {
	name := filepath.Join(b.TempDir(), "lines")
	must.Succeed(b, os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o644))
	return name
}

var producerSummary = regexp.MustCompile(
	`(?m)^(\d+) .* ([\d.]+) ms avg latency, .* (\d+) ms 50th, .* (\d+) ms 99th, .*\s*\z`)

// producerLatencies reads the last summary of kafka-producer-perf-test, which excludes the warm-up records. The tool
// exits with status 0 even if records fail, but does not count them.
func producerLatencies(r proc.Result, wantRecords string) (f figures, err error) {
	match := producerSummary.FindStringSubmatch(r.Stdout)
	if r.Exit != 0 || match == nil || match[1] != wantRecords {
		return nil, fmt.Errorf("the producer did not send %s records (exit status %d):\n%s%s", wantRecords, r.Exit,
			r.Stdout, proc.Tail(r.Stderr, 20))
	}
	var mean, middle, high float64
	_, err = fmt.Sscan(strings.Join(match[2:], " "), &mean, &middle, &high)
	return figures{meanLatency: mean, p50: middle, p99: high}, err
}

func TestProducerLatencies(t *testing.T) {
	r := proc.Result{Stdout: "500 records sent, 49.9 records/sec (0.00 MB/sec), 9.10 ms avg latency, " +
		"310.00 ms max latency, 3 ms 50th, 40 ms 95th, 200 ms 99th, 310 ms 99.9th.\n" +
		"400 steady state records sent, 50.0 records/sec (0.00 MB/sec), 2.25 ms avg latency, " +
		"12.00 ms max latency, 2 ms 50th, 5 ms 95th, 8 ms 99th, 12 ms 99.9th.\n"}
	if f, err := producerLatencies(r, "400"); err != nil || !maps.Equal(f, figures{meanLatency: 2.25, p50: 2, p99: 8}) {
		t.Errorf("got %v, %v; want the steady state", f, err)
	}
	if _, err := producerLatencies(r, "401"); err == nil {
		t.Error("a missing record was accepted")
	}
}
