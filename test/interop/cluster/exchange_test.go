//go:build oracle

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// patientJava gives a Java controller the time that it needs on a busy machine. A heartbeat fails after its interval.
var patientJava = map[string]string{"broker.heartbeat.interval.ms": "2000", "broker.session.timeout.ms": "9000",
	"controller.quorum.fetch.timeout.ms": "4000", "controller.quorum.request.timeout.ms": "4000",
	"controller.quorum.election.timeout.ms": "2000", "replica.lag.time.max.ms": "10000"}

// TestExchangeStatic passes a static quorum that Kafka began between the two programs. Broker 4 stays with Java.
func TestExchangeStatic(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Combined: cluster.AllJava,
		Brokers: []cluster.Program{cluster.Java}, Settings: patientJava})
	w := c.StartWorkload(t, "exchange")
	w.ChangeMetadata()
	answers := recordAnswers(t, c)
	exchangeWithDeletedTopic(t, w, c.ActiveController(t))
	exchange(t, w, cluster.Go, activeFirst)
	wantAnswers(t, c, answers)
	changeLeaders(t, w)
	exchange(t, w, cluster.Java, activeFirst)
	succeedKilledLeader(t, w)
	scenario.TakeOverKilled(t, w, cluster.Java)
	exchangeAtRandom(t, w)
	w.CheckWithJava(t)
}

// TestExchangeDynamic does so with a dynamic quorum that Tidemark began.
func TestExchangeDynamic(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Combined: cluster.AllGo, Dynamic: true, Settings: patientJava})
	broker := c.AddBroker(cluster.Java)
	broker.Format(t)
	broker.Start(t)
	w := c.StartWorkload(t, "exchange")
	w.ChangeMetadata()
	changeLeaders(t, w)
	renewed := renewDirectoryID(t, w)
	exchange(t, w, cluster.Java, activeLast)
	answers := recordAnswers(t, c)
	needVoteOf(t, w, renewed)
	exchange(t, w, cluster.Go, activeLast)
	wantAnswers(t, c, answers)
	changeVotersWithKafkasTool(t, c)
	scenario.TakeOverKilled(t, w, cluster.Java)
	scenario.TakeOverKilled(t, w, cluster.Go)
	exchangeAtRandom(t, w)
	w.CheckWithJava(t)
}

// TestExchangeSecured does so with a secured dynamic quorum that Kafka began.
func TestExchangeSecured(t *testing.T) {
	t.Parallel()
	// Kafka's voters cannot log in to each other with SCRAM, because they load the credentials only after an election.
	settings := map[string]string{
		"sasl.mechanism.controller.protocol":               "PLAIN",
		"listener.name.controller.sasl.enabled.mechanisms": "PLAIN," + cluster.Mechanism,
		"listener.name.controller.plain.sasl.jaas.config": fmt.Sprintf("org.apache.kafka.common.security.plain."+
			`PlainLoginModule required username=%q password="secret" user_%[1]s="secret";`, cluster.NodeUser),
	}
	maps.Copy(settings, patientJava)
	c := cluster.Start(t, cluster.Options{Combined: cluster.AllJava, Dynamic: true, Secured: true, Settings: settings})
	w := c.StartWorkload(t, "exchange")
	w.ChangeMetadata()
	w.UseCoordinators(t)
	exchange(t, w, cluster.Go, activeFirst)
	exchange(t, w, cluster.Java, activeFirst)
	w.CheckWithJava(t)
}

// order picks the next of the nodes that still run the old program. The active controller may not be among them.
type order func(due []*cluster.Node, active *cluster.Node) *cluster.Node

func activeFirst(due []*cluster.Node, active *cluster.Node) *cluster.Node {
	return due[max(slices.Index(due, active), 0)]
}

func activeLast(due []*cluster.Node, active *cluster.Node) *cluster.Node {
	return due[(slices.Index(due, active)+1)%len(due)]
}

// exchange restarts one voter after another with a program. After each, all clients must get on.
func exchange(t *testing.T, w *cluster.Workload, kind cluster.Program, next order) {
	t.Helper()
	c := w.Cluster
	for {
		due := slices.DeleteFunc(c.Others(), func(n *cluster.Node) bool { return n.Program == kind })
		if len(due) == 0 {
			return
		}
		active := c.ActiveController(t)
		n := next(due, active)
		w.Cluster.Logf(t, "%v becomes %s while %v is active", n, kind, active)
		if n.Running() {
			n.Stop(t)
		}
		n.Program = kind
		n.Start(t)
		w.Recover(t)
	}
}

// exchangeWithDeletedTopic gives a node to Tidemark with the directory of a topic whose deletion is in its own metadata
// log. Kafka leaves that behind whenever a deletion falls between the stops of its broker and of its controller.
func exchangeWithDeletedTopic(t *testing.T, w *cluster.Workload, n *cluster.Node) {
	t.Helper()
	c, folder, kept := w.Cluster, filepath.Join(n.Dir(), "deleted-0"), t.TempDir()
	c.CreateTopic(t, "deleted", nil, []int32{n.ID})
	must.Succeed(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "deleted"}).FirstErr())
	for _, name := range []string{checkpoint.PartitionMetadataFile, filepath.Base(n.SegmentFiles("deleted", 0)[0])} {
		must.Succeed(t, os.Link(filepath.Join(folder, name), filepath.Join(kept, name)))
	}
	cluster.Retry(t, "the deletion", func(ctx context.Context) error { return cluster.RequestDeletion(ctx, c, "deleted") })
	c.AwaitVoters(t)
	w.Cluster.Logf(t, "%v becomes %s", n, cluster.Go)
	n.Stop(t)
	must.Succeed(t, errors.Join(os.RemoveAll(folder), os.CopyFS(folder, os.DirFS(kept))))
	n.Program = cluster.Go
	w.Recover(t)
}

// exchangeAtRandom adds the rounds of a larger scale.
func exchangeAtRandom(t *testing.T, w *cluster.Workload) {
	rng := scenario.NewRand(t)
	for range scenario.RoundCount(t) - 1 {
		other := map[cluster.Program]cluster.Program{cluster.Java: cluster.Go,
			cluster.Go: cluster.Java}[w.Cluster.Controllers[0].Program]
		exchange(t, w, other, func(due []*cluster.Node, _ *cluster.Node) *cluster.Node { return due[rng.IntN(len(due))] })
	}
}

// changeLeaders ends the active controller in each way. The last broker, which is Java's, must find the next one.
func changeLeaders(t *testing.T, w *cluster.Workload) {
	t.Helper()
	c := w.Cluster
	ends := []func(*cluster.Node, testing.TB){(*cluster.Node).Kill, (*cluster.Node).Stop}
	if *scenario.Full { // Java waits half a minute for a request that it has forwarded to a paused controller
		ends = append(ends, (*cluster.Node).Pause)
	}
	for _, end := range ends {
		active := c.ActiveController(t)
		w.Cluster.Logf(t, "%v leaves", active)
		end(active, t)
		c.WantMetadataWritable(t)
		w.Recover(t)
	}
}

// succeedKilledLeader lets a Java leader give the last broker a record that no other voter has. Tidemark then leads
// without it, so the broker's log diverges, and later that of the old leader.
func succeedKilledLeader(t *testing.T, w *cluster.Workload) {
	t.Helper()
	c, broker := w.Cluster, w.Cluster.Brokers[len(w.Cluster.Brokers)-1]
	var leader *cluster.Node
	var ghost string
	round := 0
	cluster.Retry(t, "a record that is not committed", func(context.Context) error {
		c.EndFaults(t)
		c.WantMetadataWritable(t) // the end of a pause causes an election, and the broker must have found its winner
		round++
		leader, ghost = c.ActiveController(t), fmt.Sprint("ghost-", round)
		for _, n := range c.Others(leader) {
			n.Pause(t)
		}
		if !c.WriteUncommitted(leader, broker, ghost) {
			return fmt.Errorf("%v has not given %s to %v", leader, ghost, broker)
		}
		return nil
	})
	w.Cluster.Logf(t, "%v is killed with %s, and Tidemark takes over", leader, ghost)
	c.KillVoters(t, cluster.Go)
	for _, n := range c.Others(leader) {
		n.Launch(t)
	}
	cluster.Retry(t, "the broker to drop "+ghost, func(context.Context) error {
		if broker.StoredImage(t).Topic(ghost) != nil {
			return fmt.Errorf("%v still stores it", broker)
		}
		return nil
	})
	w.Recover(t)
	for _, n := range c.Brokers {
		n.WantNoTopic(t, ghost)
	}
}

// renewDirectoryID takes a partition's only replica from a voter, whose directory then gets a new id. The quorum must
// record it.
func renewDirectoryID(t *testing.T, w *cluster.Workload) *cluster.Node {
	t.Helper()
	c := w.Cluster
	n := c.Others(c.ActiveController(t))[0]
	old := n.Identity(t).DirectoryID
	c.CreateTopic(t, "lost", nil, []int32{n.ID})
	must.Succeed(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "lost"}).FirstErr())
	n.Stop(t)
	must.Succeed(t, os.RemoveAll(filepath.Join(n.Dir(), "lost-0")))
	w.Recover(t)
	if n.Identity(t).DirectoryID == old {
		t.Fatalf("%v keeps the directory id %v", n, old)
	}
	c.WantVoters(t, c.Controllers...)
	c.AwaitVoters(t)
	return n
}

// needVoteOf stops another voter, and gives it to Tidemark. In between, there is no majority without n.
func needVoteOf(t *testing.T, w *cluster.Workload, n *cluster.Node) {
	t.Helper()
	c := w.Cluster
	other := activeLast(c.Others(n), c.ActiveController(t))
	w.Cluster.Logf(t, "%v stops", other)
	other.Stop(t)
	c.WantMetadataWritable(t)
	other.Program = cluster.Go
	w.Recover(t)
}

// changeVotersWithKafkasTool removes a voter and adds it again.
func changeVotersWithKafkasTool(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	active := c.ActiveController(t)
	n := c.Others(active)[0]
	tool := func(args ...string) proc.Result { return active.Tool(t, "kafka-metadata-quorum", args...) }
	n.LeaveQuorum(t, tool)
	c.WantVoters(t, c.Others(n)...)
	n.JoinQuorum(t, tool)
	c.WantVoters(t, c.Controllers...)
	cluster.Retry(t, "the description of the quorum", func(context.Context) error {
		r := tool("describe", "--status")
		for _, voter := range c.Controllers {
			if !strings.Contains(r.Stdout, fmt.Sprintf(`{"id": %d, "directoryId": "%v", "endpoints": ["CONTROLLER://%s"]}`,
				voter.ID, voter.Identity(t).DirectoryID, voter.VoterAddr)) {
				return fmt.Errorf("%v is missing in %+v", voter, r)
			}
		}
		return nil
	})
}
