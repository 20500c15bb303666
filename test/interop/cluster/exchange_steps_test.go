//go:build oracle

package cluster

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"tidemark/test/harness/oracle"
)

func logStep(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Log(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// settle starts the nodes that are down, and waits as an operator does before the next restart.
func (w *Load) settle(t *testing.T) {
	t.Helper()
	c := w.cluster
	c.restore(t)
	c.AwaitVoters(t)
	c.WaitInSync(t, w.topic)
	c.awaitAgreement(t, w.topic)
	w.Progress(t)
}

// wantChanges creates a topic through the last live broker, and waits until all of them show it.
func (c *Cluster) wantChanges(t *testing.T) {
	t.Helper()
	live := c.live()
	c.CreateTopic(t, fmt.Sprint("probe-", time.Now().UnixNano()), nil, []int32{live[len(live)-1].ID})
}

// takeOverKilled kills all voters, and starts a program on their directories.
func (w *Load) takeOverKilled(t *testing.T, kind Kind) {
	t.Helper()
	logStep(t, "%s takes over the killed nodes", kind)
	w.cluster.killVoters(t, kind)
	w.settle(t)
}

func (c *Cluster) killVoters(t *testing.T, successor Kind) {
	t.Helper()
	for _, n := range c.Controllers {
		n.Kill(t)
		n.Kind = successor
	}
}

var (
	// ofQuorum matches the names of Java's loggers for the quorum and the metadata.
	ofQuorum = regexp.MustCompile(`\((org\.apache\.kafka\.(raft|controller|image|snapshot|server\.fault)|kafka\.raft)\.`)
	// unavoidable matches the errors of a leader that stops while the others cannot elect, of a slow machine, and of a
	// voter that introduces itself to a Java leader before that has committed a record. Tidemark never answers so.
	// A controller of Kafka 3 also reports the timers that its own stop cancels.
	unavoidable = regexp.MustCompile(`Graceful shutdown of RaftClient failed|controller event queue overloaded|` +
		`Unexpected error REQUEST_TIMED_OUT in UPDATE_RAFT_VOTER response|because the event queue is now closed`)
)

// judgeWithJava also checks that Java has had no complaint about the quorum.
func (w *Load) judgeWithJava(t *testing.T) {
	t.Helper()
	w.Judge(t)
	for _, n := range w.cluster.Nodes() {
		for _, line := range oracle.Errors(n.History()) {
			if ofQuorum.MatchString(line) && !unavoidable.MatchString(line) {
				t.Errorf("node %d reports: %s", n.ID, line)
			}
		}
	}
}
