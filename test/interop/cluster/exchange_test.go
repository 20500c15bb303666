//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/storage/checkpoint"
	"tidemark/test/harness/proc"
)

// patientJava gives a Java controller the time that it needs on a busy machine. A heartbeat fails after its interval.
var patientJava = map[string]string{"broker.heartbeat.interval.ms": "2000", "broker.session.timeout.ms": "9000",
	"controller.quorum.fetch.timeout.ms": "4000", "controller.quorum.request.timeout.ms": "4000",
	"controller.quorum.election.timeout.ms": "2000", "replica.lag.time.max.ms": "10000"}

// TestExchangeStatic passes a static quorum that Kafka began between the two programs. Broker 4 stays with Java.
func TestExchangeStatic(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Combined: []Kind{Java, Java, Java}, Brokers: []Kind{Java}, Settings: patientJava})
	w := c.StartLoad(t, "exchange")
	w.ChangeMetadata()
	answers := c.recordAnswers(t)
	w.exchangeWithDeletedTopic(t, c.ActiveController(t))
	w.exchange(t, Go, activeFirst)
	c.wantAnswers(t, answers)
	w.changeLeaders(t)
	w.exchange(t, Java, activeFirst)
	w.succeedKilledLeader(t)
	w.takeOverKilled(t, Java)
	w.exchangeAtRandom(t)
	w.judgeWithJava(t)
}

// TestExchangeDynamic does so with a dynamic quorum that Tidemark began.
func TestExchangeDynamic(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Combined: AllGo, Dynamic: true, Settings: patientJava})
	broker := c.AddBroker(Java)
	broker.Format(t)
	broker.Start(t)
	w := c.StartLoad(t, "exchange")
	w.ChangeMetadata()
	w.changeLeaders(t)
	renewed := w.renewDirectoryID(t)
	w.exchange(t, Java, activeLast)
	answers := c.recordAnswers(t)
	w.needVoteOf(t, renewed)
	w.exchange(t, Go, activeLast)
	c.wantAnswers(t, answers)
	c.changeVotersWithKafkasTool(t)
	w.takeOverKilled(t, Java)
	w.takeOverKilled(t, Go)
	w.exchangeAtRandom(t)
	w.judgeWithJava(t)
	if *fullFlag {
		t.Run("begun by Kafka", exchangeKafkasDynamicQuorum)
	}
}

func exchangeKafkasDynamicQuorum(t *testing.T) {
	c := Start(t, Options{Combined: []Kind{Java, Java, Java}, Dynamic: true, Secured: true, Settings: patientJava})
	w := c.StartLoad(t, "exchange")
	w.ChangeMetadata()
	w.UseCoordinators(t)
	w.exchange(t, Go, activeFirst)
	w.exchange(t, Java, activeFirst)
	w.judgeWithJava(t)
}

// order picks the next of the nodes that still run the old program. The active controller may not be among them.
type order func(due []*Node, active *Node) *Node

func activeFirst(due []*Node, active *Node) *Node { return due[max(slices.Index(due, active), 0)] }

func activeLast(due []*Node, active *Node) *Node { return due[(slices.Index(due, active)+1)%len(due)] }

// exchange restarts one voter after another with a program. After each, all clients must get on.
func (w *Load) exchange(t *testing.T, kind Kind, next order) {
	t.Helper()
	c := w.cluster
	for {
		due := slices.DeleteFunc(c.Others(), func(n *Node) bool { return n.Kind == kind })
		if len(due) == 0 {
			return
		}
		active := c.ActiveController(t)
		n := next(due, active)
		logStep(t, "%v becomes %s while %v is active", n, kind, active)
		if n.Running() {
			n.stopCleanly(t)
		}
		n.Kind = kind
		n.Start(t)
		w.settle(t)
	}
}

// exchangeWithDeletedTopic gives a node to Tidemark with the folder of a topic whose deletion is in its own metadata
// log. Kafka leaves that behind whenever a deletion falls between the stops of its broker and of its controller.
func (w *Load) exchangeWithDeletedTopic(t *testing.T, n *Node) {
	t.Helper()
	c, folder, kept := w.cluster, filepath.Join(n.Dir, "deleted-0"), t.TempDir()
	c.CreateTopic(t, "deleted", nil, []int32{n.ID})
	must(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "deleted"}).FirstErr())
	for _, name := range []string{checkpoint.PartitionMetadataFile, filepath.Base(n.segmentFiles("deleted", 0)[0])} {
		must(t, os.Link(filepath.Join(folder, name), filepath.Join(kept, name)))
	}
	retry(t, "the deletion", func(ctx context.Context) error { return requestDeletion(ctx, c, "deleted") })
	c.AwaitVoters(t)
	logStep(t, "%v becomes %s", n, Go)
	n.stopCleanly(t)
	must(t, errors.Join(os.RemoveAll(folder), os.CopyFS(folder, os.DirFS(kept))))
	n.Kind = Go
	w.settle(t)
}

// exchangeAtRandom adds the rounds of a larger scale.
func (w *Load) exchangeAtRandom(t *testing.T) {
	rng := newDice(t)
	for range roundCount(t) - 1 {
		other := map[Kind]Kind{Java: Go, Go: Java}[w.cluster.Controllers[0].Kind]
		w.exchange(t, other, func(due []*Node, _ *Node) *Node { return due[rng.IntN(len(due))] })
	}
}

// changeLeaders ends the active controller in each way. The last broker, which is Java's, must find the next one.
func (w *Load) changeLeaders(t *testing.T) {
	t.Helper()
	c := w.cluster
	ends := []func(*Node, testing.TB){(*Node).Kill, (*Node).stopCleanly}
	if *fullFlag { // Java waits half a minute for a request that it has forwarded to a frozen controller
		ends = append(ends, (*Node).Freeze)
	}
	for _, end := range ends {
		active := c.ActiveController(t)
		logStep(t, "%v leaves", active)
		end(active, t)
		c.wantChanges(t)
		w.settle(t)
	}
}

// succeedKilledLeader lets a Java leader give the last broker a record that no other voter has. Tidemark then leads
// without it, so the broker's log diverges, and later that of the old leader.
func (w *Load) succeedKilledLeader(t *testing.T) {
	t.Helper()
	c, broker := w.cluster, w.cluster.Brokers[len(w.cluster.Brokers)-1]
	var leader *Node
	var ghost string
	round := 0
	retry(t, "a record that is not committed", func(context.Context) error {
		c.restore(t)
		c.wantChanges(t) // a thaw causes an election, and the broker must have found its winner
		round++
		leader, ghost = c.ActiveController(t), fmt.Sprint("ghost-", round)
		for _, n := range c.Others(leader) {
			n.Freeze(t)
		}
		if !c.writeUncommitted(leader, broker, ghost) {
			return fmt.Errorf("%v has not given %s to %v", leader, ghost, broker)
		}
		return nil
	})
	logStep(t, "%v is killed with %s, and Tidemark takes over", leader, ghost)
	c.killVoters(t, Go)
	for _, n := range c.Others(leader) {
		n.Launch(t)
	}
	retry(t, "the broker to drop "+ghost, func(context.Context) error {
		if broker.storedImage(t).Topic(ghost) != nil {
			return fmt.Errorf("%v still stores it", broker)
		}
		return nil
	})
	w.settle(t)
	for _, n := range c.Brokers {
		wantNoTopic(t, n, ghost)
	}
}

// renewDirectoryID takes a partition's only replica from a voter, whose directory then gets a new id. The quorum must
// record it.
func (w *Load) renewDirectoryID(t *testing.T) *Node {
	t.Helper()
	c := w.cluster
	n := c.Others(c.ActiveController(t))[0]
	old := n.identity(t).DirectoryID
	c.CreateTopic(t, "lost", nil, []int32{n.ID})
	must(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "lost"}).FirstErr())
	n.stopCleanly(t)
	must(t, os.RemoveAll(filepath.Join(n.Dir, "lost-0")))
	w.settle(t)
	if n.identity(t).DirectoryID == old {
		t.Fatalf("%v keeps the directory id %v", n, old)
	}
	c.wantVoters(t, c.Controllers...)
	c.AwaitVoters(t)
	return n
}

// needVoteOf stops another voter, and gives it to Tidemark. In between, there is no majority without n.
func (w *Load) needVoteOf(t *testing.T, n *Node) {
	t.Helper()
	c := w.cluster
	other := activeLast(c.Others(n), c.ActiveController(t))
	logStep(t, "%v stops", other)
	other.stopCleanly(t)
	c.wantChanges(t)
	other.Kind = Go
	w.settle(t)
}

// changeVotersWithKafkasTool removes a voter and adds it again.
func (c *Cluster) changeVotersWithKafkasTool(t *testing.T) {
	t.Helper()
	active := c.ActiveController(t)
	n := c.Others(active)[0]
	tool := func(args ...string) proc.Result { return active.Tool(t, "kafka-metadata-quorum", args...) }
	n.leaveQuorum(t, tool)
	c.wantVoters(t, c.Others(n)...)
	n.joinQuorum(t, tool)
	c.wantVoters(t, c.Controllers...)
	retry(t, "the description of the quorum", func(context.Context) error {
		r := tool("describe", "--status")
		for _, voter := range c.Controllers {
			if !strings.Contains(r.Stdout, fmt.Sprintf(`{"id": %d, "directoryId": "%v", "endpoints": ["CONTROLLER://%s"]}`,
				voter.ID, voter.identity(t).DirectoryID, voter.VoterAddr)) {
				return fmt.Errorf("%v is missing in %+v", voter, r)
			}
		}
		return nil
	})
}
