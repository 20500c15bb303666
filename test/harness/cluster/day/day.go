// Package day takes a healthy cluster through the operations of an ordinary day, and measures what each one costs.
// It works on a simulated cluster, and on processes of Tidemark or Kafka.
package day

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/exactlyonce"
)

const (
	eventsTopic = "events"
	roundTrip   = 20 * time.Millisecond
)

// Options describes a run.
type Options struct {
	LeadersPerBroker int   // in the topic that the clients use
	PartitionBytes   int64 // of each of its partitions, and of the compacted one
	// ExactlyOnce adds the application of package exactlyonce, which needs real processes.
	ExactlyOnce bool
	// EvictCache removes the records of a broker from the page cache. It is called before each step.
	EvictCache func(*cluster.Node)
}

type run struct {
	*cluster.Cluster
	t           *testing.T
	options     Options
	clients     *cluster.TimedWorkload
	application *exactlyonce.Application // nil without Options.ExactlyOnce
	compacted   *compactedTopic
	starts      int64 // of brokers, during the steps
}

// Run needs three brokers that are neither formatted nor started. It fails the test if a record or the outcome of a
// transaction is wrong, and leaves costs and client errors to [Result.Violations].
func Run(t *testing.T, c *cluster.Cluster, o Options) Result {
	r := &run{Cluster: c, t: t, options: o}
	r.prepare()
	result := Result{partitionBytes: o.PartitionBytes}
	for _, s := range steps {
		result.steps = append(result.steps, r.measure(s))
	}
	if r.application != nil {
		r.application.Finish(t)
	}
	r.compacted.check(t)
	evidence := r.clients.Check(t)
	for _, m := range result.steps {
		m.lost = len(slices.DeleteFunc(m.LeaderAcks, evidence.Holds))
	}
	return result
}

// prepare gives the cluster its past: a compaction, a crash, and logs that have grown since the producers started.
func (r *run) prepare() {
	t := r.t
	for _, n := range r.Brokers {
		n.Settings["log.dirs"] = fmt.Sprintf("%s,%[1]s2", n.Dir())
		n.Settings["auto.leader.rebalance.enable"] = "false"
		n.Settings["log.cleaner.backoff.ms"] = "1000"
	}
	r.Format(t)
	r.Launch(t)
	r.Logf(t, "filling the compacted topic")
	r.compacted = newCompactedTopic(t, r.Cluster, r.options.PartitionBytes)
	r.Logf(t, "killing and restarting a broker")
	r.Broker(2).Kill(t)
	r.Broker(2).Start(t)
	r.WaitInSync(t, compactedName)
	r.Logf(t, "filling the logs")
	r.CreateTopic(t, eventsTopic, map[string]string{"min.insync.replicas": "2"},
		slices.Repeat(cluster.DefaultAssignment, r.options.LeadersPerBroker)...)
	r.clients = r.StartTimedWorkload(t, eventsTopic)
	r.fillEvents()
	if r.options.ExactlyOnce {
		r.application = exactlyonce.Start(t, r.Cluster, exactlyonce.Usual)
	}
	r.SetRoundTrip(roundTrip)
	r.clients.AwaitConsumers(t)
	r.settle()
}

func (r *run) measure(s step) *measurement {
	r.compacted.update(r.t)
	for _, p := range r.Partitions(r.t, eventsTopic)[:len(r.Brokers)] {
		finish := r.clients.StartSlowFetch(r.t, p, int32(r.options.PartitionBytes/4))
		defer func() {
			if !finish() {
				r.Logf(r.t, "broker %d has disconnected the lagging consumer", p.Leader)
			}
		}()
	}
	r.clients.AwaitProgress(r.t) // meanwhile, those responses fill the socket buffers
	for _, n := range r.Brokers {
		r.options.EvictCache(n)
	}
	r.Logf(r.t, "step: %s", s.name)
	earlier := r.clients.TakeCalls()
	startsBefore := r.starts
	readBefore, writtenBefore := r.diskBytes()
	err := s.do(r)
	r.settle()
	read, written := r.diskBytes()
	m := &measurement{step: s, Calls: r.clients.TakeCalls(), read: read - readBefore, written: written - writtenBefore}
	m.starts = r.starts - startsBefore
	m.Errors, m.LeaderAcks = append(earlier.Errors, m.Errors...), append(earlier.LeaderAcks, m.LeaderAcks...)
	if err != nil {
		m.Errors = append(m.Errors, err)
	}
	if r.application != nil {
		for _, f := range r.application.TakeFailures(r.t) {
			m.Errors = append(m.Errors, errors.New(f.String()))
		}
	}
	r.Logf(r.t, "read %s MiB, wrote %s MiB, errors: %v", mebibytes(m.read), mebibytes(m.written), m.Errors)
	return m
}

func allTopics() []string {
	return append([]string{eventsTopic, compactedName}, cluster.CoordinatorTopics...)
}

// settle waits for the ISRs and the clients, so that the consequences of an operation count toward its own step.
func (r *run) settle() {
	for _, topic := range allTopics() {
		r.WaitInSync(r.t, topic)
	}
	r.clients.AwaitProgress(r.t)
	if r.application != nil {
		r.WaitInSync(r.t, exactlyonce.InputTopic)
		r.WaitInSync(r.t, exactlyonce.OutputTopic)
		r.application.AwaitProgress(r.t)
	}
}

func (r *run) diskBytes() (read, written int64) {
	for _, n := range r.Brokers {
		in, out := n.DiskBytes(r.t)
		read, written = read+in, written+out
	}
	return read, written
}
