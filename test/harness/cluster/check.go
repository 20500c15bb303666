//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/proc"
)

// Judge stops the clients and checks their history against the files of all replicas. All nodes must be running.
func (w *Load) Judge(t testing.TB) *evidence {
	t.Helper()
	c := w.cluster
	c.WaitInSync(t, w.topic)
	w.Progress(t)
	w.stop()
	partitions := c.WaitInSync(t, w.topic)
	e := &evidence{history: w.history}
	retry(t, "the last records and markers to reach all replicas", func(context.Context) (err error) {
		if e.replicas, err = w.storedTiers(partitions); err != nil {
			return err
		}
		if _, open := e.bookings(); open > 0 || equalReplicas(e.replicas) != nil {
			return e.verdict()
		}
		return nil
	})
	var err error
	e.claims = c.leadershipClaims(w.topic)
	e.leaders, err = c.recordMetadata(t).electedLeaders(w.topic)
	must(t, err)
	must(t, e.verdict())
	booked, _ := e.bookings()
	if len(booked) > 0 {
		w.checkTellerOffsets(t, booked)
		for _, topic := range coordinatorTopics {
			c.CompareReplicas(t, topic)
		}
	}
	if len(w.changes) > 0 {
		w.judgeMetadata(t)
	}
	if w.tiered {
		w.judgeTiers(t, e)
	}
	c.checkOutput(t)
	t.Logf("passed: %d records acknowledged, %d consumed, %d transfers committed, %d leader epochs (%d on Tidemark)",
		len(e.acknowledged), len(e.consumed[plainConsumer]), len(booked), len(e.leaders), len(e.claims))
	c.afterStop = append(c.afterStop, func(t testing.TB) {
		e.replicas, err = w.storedTiers(partitions)
		must(t, err)
		must(t, e.verdict())
	})
	return e
}

// checkTellerOffsets checks that each teller's offset is the number of its last committed transfer.
func (w *Load) checkTellerOffsets(t testing.TB, booked map[string]int) {
	t.Helper()
	last := map[string]int64{}
	for name := range booked {
		id, text, _ := strings.Cut(name, "/")
		number, err := strconv.ParseInt(text, 10, 64)
		must(t, err)
		last[id] = max(last[id], number)
	}
	for group, want := range last {
		w.cluster.atAnyBroker(t, "the offset of "+group, func(ctx context.Context, conn *peer.Conn) error {
			got, err := w.fetchOffset(ctx, conn, group)
			if err == nil && got != want {
				err = fmt.Errorf("it is %d, want %d", got, want)
			}
			return err
		})
	}
}

// atAnyBroker tries a request at the live brokers until it succeeds, and returns that broker.
func (c *Cluster) atAnyBroker(t testing.TB, what string, try func(context.Context, *peer.Conn) error) (n *Node) {
	t.Helper()
	retry(t, what, func(ctx context.Context) error {
		var errs []error
		for _, n = range c.live() {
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
	partitions := c.WaitFor(t, topic, "partitions", func(Partition) bool { return true })
	retry(t, "equal replicas of "+topic, func(context.Context) error {
		replicas, err := c.storedReplicas(topic, partitions)
		if err != nil {
			return err
		}
		return equalReplicas(replicas)
	})
}

// harm matches the lines that no crash and no network cut explains.
var harm = regexp.MustCompile(`panic|\] FATAL |fatal fault|InvalidRequestException|CorruptRecordException|` +
	`UnexpectedAppendOffsetException|OffsetsOutOfOrderException|Unexpected error .* while sending txn marker`)

func (c *Cluster) checkOutput(t testing.TB) {
	t.Helper()
	for _, n := range c.Nodes() {
		output := n.History()
		for _, pattern := range []*regexp.Regexp{harm, tierHarm} {
			if at := pattern.FindStringIndex(output); at != nil {
				t.Errorf("%v reports:\n%s", n, output[max(0, at[0]-300):min(len(output), at[1]+1000)])
			}
		}
	}
}

// Finish stops the brokers cleanly, judges all loads once more, and verifies the indexes of Tidemark's brokers.
func (c *Cluster) Finish(t testing.TB) {
	t.Helper()
	for _, n := range c.Brokers {
		n.stopCleanly(t)
	}
	for _, judge := range c.afterStop {
		judge(t)
	}
	for _, n := range c.Brokers {
		if n.Kind == Go {
			ledger.VerifyFiles(t, n.Dir)
		}
	}
	c.checkOutput(t)
}

func (n *Node) stopCleanly(t testing.TB) {
	t.Helper()
	const terminatedJVM = 143
	if !n.Running() {
		t.Fatalf("%v has ended by itself:\n%s", n, proc.Tail(n.Log(), 30))
	}
	if status := n.Stop(t); status != 0 && status != terminatedJVM {
		t.Fatalf("%v stopped with status %d:\n%s", n, status, proc.Tail(n.Log(), 30))
	}
}
