package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
)

// Check stops the clients and checks their history against the files of all replicas. All nodes must be running.
func (w *Workload) Check(t testing.TB) *Evidence {
	t.Helper()
	c := w.Cluster
	c.WaitInSync(t, w.Topic)
	w.AwaitProgress(t)
	w.stop()
	partitions := c.WaitInSync(t, w.Topic)
	e := &Evidence{history: w.history}
	Retry(t, "the last records and markers to reach all replicas", func(context.Context) (err error) {
		if e.replicas, err = w.storedTiers(partitions); err != nil {
			return err
		}
		if _, open := e.committedTransfers(); open > 0 || equalReplicas(e.replicas) != nil {
			return e.violations()
		}
		return nil
	})
	var err error
	e.claims = c.leadershipClaims(w.Topic)
	e.leaders, err = c.recordMetadata(t).electedLeaders(w.Topic)
	must.Succeed(t, err)
	must.Succeed(t, e.violations())
	transfers, _ := e.committedTransfers()
	if len(transfers) > 0 {
		w.CheckTransactionOffsets(t, e)
		for _, topic := range CoordinatorTopics {
			c.CompareReplicas(t, topic)
		}
	}
	if len(w.changes) > 0 {
		w.checkMetadata(t)
	}
	if w.tiered {
		w.checkTiers(t, e)
	}
	c.CheckOutput(t)
	t.Logf("passed: %d records acknowledged, %d consumed, %d transfers committed, %d leader epochs (%d on Tidemark)",
		len(e.acknowledged), len(e.consumed[plainConsumer]), len(transfers), len(e.leaders), len(e.claims))
	c.afterStop = append(c.afterStop, func(t testing.TB) {
		e.replicas, err = w.storedTiers(partitions)
		must.Succeed(t, err)
		must.Succeed(t, e.violations())
	})
	return e
}

// CheckTransactionOffsets checks that each transactional producer's offset is the number of its last committed
// transfer.
func (w *Workload) CheckTransactionOffsets(t testing.TB, e *Evidence) {
	t.Helper()
	transfers, _ := e.committedTransfers()
	last := map[string]int64{}
	for name := range transfers {
		id, text, _ := strings.Cut(name, "/")
		number, err := strconv.ParseInt(text, 10, 64)
		must.Succeed(t, err)
		last[id] = max(last[id], number)
	}
	for group, want := range last {
		w.Cluster.AtAnyBroker(t, "the offset of "+group, func(ctx context.Context, conn *peer.Conn) error {
			got, err := w.FetchOffset(ctx, conn, group)
			if err == nil && got != want {
				err = fmt.Errorf("it is %d, want %d", got, want)
			}
			return err
		})
	}
}

// AtAnyBroker tries a request at the live brokers until it succeeds, and returns that broker.
func (c *Cluster) AtAnyBroker(t testing.TB, what string, try func(context.Context, *peer.Conn) error) (n *Node) {
	t.Helper()
	Retry(t, what, func(ctx context.Context) error {
		var errs []error
		for _, n = range c.LiveBrokers() {
			err := try(ctx, n.Conn)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return fmt.Errorf("the brokers answer %q", errs)
	})
	return n
}

// CompareReplicas waits until the .log files of all replicas of a topic hold the same bytes. A replica may start later.
func (c *Cluster) CompareReplicas(t testing.TB, topic string) {
	t.Helper()
	partitions := c.Partitions(t, topic)
	Retry(t, "equal replicas of "+topic, func(context.Context) error {
		replicas, err := c.storedReplicas(topic, partitions)
		if err != nil {
			return err
		}
		if c.compactsUnevenly && slices.Contains(CoordinatorTopics, topic) {
			return equalAfterCompaction(replicas)
		}
		return equalReplicas(replicas)
	})
}

// unexpectedErrors matches the lines that no crash and no network partition explains.
var unexpectedErrors = compileEach(`panic`, `\] FATAL `, `fatal fault`, `InvalidRequestException`,
	`CorruptRecordException`, `UnexpectedAppendOffsetException`, `OffsetsOutOfOrderException`,
	`Unexpected error .* while sending txn marker`)

// compileEach is for long texts, in which a pattern with a literal prefix is much faster than one with alternatives.
func compileEach(patterns ...string) (all []*regexp.Regexp) {
	for _, pattern := range patterns {
		all = append(all, regexp.MustCompile(pattern))
	}
	return all
}

// CheckOutput fails the test if a node has logged an error that no fault explains.
func (c *Cluster) CheckOutput(t testing.TB) {
	t.Helper()
	for _, n := range append(c.Nodes(), c.removed...) {
		output := n.History()
		for _, pattern := range slices.Concat(unexpectedErrors, unexpectedTierErrors) {
			if at := pattern.FindStringIndex(output); at != nil {
				t.Errorf("%v reports:\n%s", n, output[max(0, at[0]-300):min(len(output), at[1]+1000)])
			}
		}
	}
}

// Finish stops the brokers cleanly, checks all workloads once more, and verifies the indexes of Tidemark's brokers.
func (c *Cluster) Finish(t testing.TB) {
	t.Helper()
	for _, n := range c.Brokers {
		n.Stop(t)
	}
	c.CheckAgain(t)
	for _, n := range c.Brokers {
		if n.Program == Go {
			c.env.verifyFiles(t, n)
		}
	}
	c.CheckOutput(t)
}

// CheckAgain compares the histories of all checked workloads with the files as they are now.
func (c *Cluster) CheckAgain(t testing.TB) {
	t.Helper()
	for _, check := range c.afterStop {
		check(t)
	}
}

var (
	// quorumLoggers matches the names of Java's loggers for the quorum and the metadata.
	quorumLoggers = regexp.MustCompile(
		`\((org\.apache\.kafka\.(raft|controller|image|snapshot|server\.fault)|kafka\.raft)\.`)
	// unavoidable matches the errors that are caused by a leader that stops while the others cannot hold an election, by a
	// slow machine, or by a voter that sends UpdateRaftVoter before a Java leader has committed a record (Tidemark never
	// returns that error). A Kafka 3 controller also reports the timers that its own shutdown cancels.
	unavoidable = regexp.MustCompile(`Graceful shutdown of RaftClient failed|controller event queue overloaded|` +
		`Unexpected error REQUEST_TIMED_OUT in UPDATE_RAFT_VOTER response|because the event queue is now closed`)
)

// CheckWithJava is like Check, and also checks that no Java node has logged a quorum error.
func (w *Workload) CheckWithJava(t *testing.T) {
	t.Helper()
	w.Check(t)
	for _, n := range w.Cluster.Nodes() {
		for _, line := range oracle.Errors(n.History()) {
			if quorumLoggers.MatchString(line) && !unavoidable.MatchString(line) {
				t.Errorf("node %d reports: %s", n.ID, line)
			}
		}
	}
}
