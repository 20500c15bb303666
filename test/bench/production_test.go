//go:build linux && (oracle || long)

package bench

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/oracle"
)

var (
	loadTimeFlag    = flag.Duration("load-time", 8*time.Second, "how long Production measures a load in each round")
	clusterTimeFlag = flag.Duration("cluster-time", 13*time.Minute, "limit for each cluster's rounds in Production")
)

// perfLoad is a run of kafka-producer-perf-test.
type perfLoad struct {
	name              string
	recordBytes, rate int
	options           string
}

const (
	unthrottled = -1
	// singleRecords gives both brokers the same batches, whatever their latency.
	singleRecords = "--command-property linger.ms=0 batch.size=0 " +
		"partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"
)

var perfLoads = []perfLoad{
	{"full", 1000, unthrottled, "--command-property linger.ms=100"},
	{"tiny", 100, 2000, "--command-property linger.ms=0"},
	{"single", 100, 1000, singleRecords},
	{"transactions", 1000, 500, "--command-property linger.ms=50 --transaction-duration-ms 100 " +
		"--transactional-id " + securedTopic},
	{"steady", 1000, 500, "--command-property linger.ms=50"},
	{"light", 100, 30, singleRecords},
}

// production is a run of the production benchmark.
type production struct {
	*session
	loads   []perfLoad
	results document
	tools   *oracle.Kafka
}

// BenchmarkProduction measures three secured nodes with Kafka's perf tools. Only one cluster runs at a time, because
// an idle Kafka cluster takes a noticeable share of a small machine.
//
//	make bench-page ONLY=Production
//	make bench-kafka ONLY=Production BENCHFLAGS="-alone -cases tiny -rounds 1 -profile /tmp"
func BenchmarkProduction(b *testing.B) {
	p := &production{session: newSession(b)}
	p.loads = slices.DeleteFunc(slices.Clone(perfLoads), func(l perfLoad) bool { return !p.wants(l.name) })
	if len(p.loads) == 0 {
		b.Logf("-cases %q matches no load", *casesFlag)
		return
	}
	if *roundsFlag < 1 || *loadTimeFlag < time.Second {
		b.Fatal("-rounds must be at least 1, and -load-time at least 1s")
	}
	p.tools = perfTools(b)
	r := &clusterResults{Counted: *roundsFlag, Kafka: series{}, Tidemark: series{}}
	p.results = p.doc.header("")
	p.results.Cluster = r
	if *baselineFlag != "" {
		p.runBesideBaseline()
		fmt.Print("\n", withOpponent(r.tables()))
		p.end()
		return
	}
	p.isolate("Tidemark", func() { p.runUntilLevel(cluster.Go, r.Tidemark) })
	if !*aloneFlag {
		p.isolate("Kafka", func() { p.runUntilLevel(cluster.Java, r.Kafka) })
	}
	fmt.Print("\n", p.results.productionBlock())
	p.end()
}

// runBesideBaseline lets two Tidemark clusters take turns, so that a change in the machine's speed affects both.
func (p *production) runBesideBaseline() {
	r := p.results.Cluster
	baseline := startSecured(p.b, p.tools, cluster.Go, *baselineFlag)
	current := startSecured(p.b, p.tools, cluster.Go, "")
	clusters := []*securedCluster{baseline, current}
	results := map[*securedCluster]series{baseline: r.Kafka, current: r.Tidemark}
	for range 2 * r.Counted { // the first half is the warm-up
		for _, l := range p.loads {
			for _, c := range clusters {
				p.runLoad(c, l, results[c])
			}
		}
		slices.Reverse(clusters)
	}
}

// runUntilLevel repeats the rounds until the cluster is warm, or until another one would exceed the time limit.
func (p *production) runUntilLevel(program cluster.Program, results series) {
	deadline := time.Now().Add(*clusterTimeFlag)
	c := startSecured(p.b, p.tools, program, "")
	for {
		began := time.Now()
		p.runRound(c, results)
		if len(p.results.Cluster.stillWarming(results)) == 0 || time.Until(deadline) < time.Since(began) {
			return
		}
	}
}

func (p *production) runRound(c *securedCluster, results series) {
	for _, l := range p.loads {
		p.runLoad(c, l, results)
	}
}

// runLoad measures a load once, and stores the result immediately. It omits a load that has failed twice.
func (p *production) runLoad(c *securedCluster, l perfLoad, results series) {
	p.check(p.ctx.Err())
	p.check(c.checkProcesses())
	if c.failures[l.name] == 2 {
		return
	}
	var f figures
	if !p.isolate(l.name, func() { f = c.measure(p.b, l) }) {
		c.failures[l.name]++
		return
	}
	results[l.name] = append(results[l.name], f)
	fmt.Printf("%s  %s, %s, round %d: %v\n", time.Now().Format(time.TimeOnly),
		cmp.Or(c.Brokers[0].Binary, fmt.Sprint(c.Brokers[0].Program)), l.name, len(results[l.name]), f)
	if len(p.loads) == len(perfLoads) && againstKafka() && *profileFlag == "" {
		p.check(p.results.write(productionFile))
		p.updatePage(p.results.Run, "production", p.results.productionBlock())
	}
}
