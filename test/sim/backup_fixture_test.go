//go:build synctests

package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/pipeline"
)

var backupTopics = slices.Concat(pipeline.Topics, cluster.CoordinatorTopics)

// backupFixture backs up a cluster on which a pipeline runs.
type backupFixture struct {
	*cluster.Cluster
	t       *testing.T
	dir     string
	options pipeline.Options
	load    *pipeline.Pipeline
	points  []restorePoint
}

type restorePoint struct {
	number       int
	acknowledged pipeline.State // before its run began
}

// newBackupFixture spreads the partitions over all brokers.
func newBackupFixture(t *testing.T, c *cluster.Cluster, seed uint64, version int) *backupFixture {
	for i, topic := range pipeline.Topics {
		replicas := make([][]int32, pipeline.Partitions)
		for p := range replicas {
			for r := range 3 {
				replicas[p] = append(replicas[p], c.Brokers[(i+p+r)%len(c.Brokers)].ID)
			}
		}
		c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2"}, replicas...)
	}
	f := &backupFixture{Cluster: c, t: t, dir: t.TempDir(), options: pipeline.Options{Client: optionsOf(c.Client(t)),
		TransactionVersion: version, Timeout: 5 * time.Second, Seed: seed}}
	f.load = pipeline.Start(t, f.options)
	f.load.AwaitProgress(t)
	return f
}

func optionsOf(client *kgo.Client) []kgo.Opt {
	defer client.Close()
	return client.Opts()
}

// create runs a backup under a burst of load. A fault may make it fail, or omit a topic after the timeout.
func (f *backupFixture) create(bootstrap ...*cluster.Node) error {
	var addresses []string
	for _, n := range bootstrap {
		addresses = append(addresses, n.Addr)
	}
	f.load.Burst(1500 * time.Millisecond)
	acknowledged := f.load.Acknowledged()
	began := time.Now()
	r := f.Tidemark(f.t, "backup", "create", "--json", "--timeout", "20s", "--bootstrap-server",
		strings.Join(addresses, ","), f.dir)
	if r.Exit == 2 || r.Exit == 1 && strings.Contains(r.Stdout, "is omitted") && time.Since(began) > 20*time.Second {
		return fmt.Errorf("backup create: %+v", r)
	}
	var summary struct{ Point int }
	if err := json.Unmarshal([]byte(r.Stdout), &summary); err != nil || r.Exit != 0 {
		f.t.Errorf("backup create: %+v", r)
	}
	f.points = append(f.points, restorePoint{summary.Point, acknowledged})
	return nil
}

func (f *backupFixture) recover() {
	f.EndFaults(f.t)
	for _, topic := range backupTopics {
		f.WaitInSync(f.t, topic)
	}
	f.load.AwaitProgress(f.t)
}

// stopLoad returns the final state of the pipeline.
func (f *backupFixture) stopLoad() pipeline.State {
	f.t.Helper()
	f.load.Stop()
	final := pipeline.Read(f.t, f.options.Client)
	must.Succeed(f.t, final.Check(f.load.Acknowledged(), final))
	return final
}

func (f *backupFixture) restore(p restorePoint, n *node.Node, flags ...string) {
	dir := f.t.TempDir()
	args := append([]string{"restore", "--apply", "--point", fmt.Sprint(p.number), f.dir, dir}, flags...)
	if r := f.Tidemark(f.t, "backup", args...); r.Exit != 0 {
		f.t.Fatalf("backup %v: %+v", args, r)
	}
	n.CopyFrom(f.t, dir, n.Dir())
}

// checkPoint restores a point to a single node.
func (f *backupFixture) checkPoint(p restorePoint, final pipeline.State) error {
	n := node.Simulated(f.t, f.Options.Network.Host(fmt.Sprint("restored", p.number)))
	f.restore(p, n)
	n.Start(f.t)
	defer n.Stop(f.t)
	return pipeline.Read(f.t, optionsOf(n.Client(f.t))).Check(p.acknowledged, final)
}

// checkPoints stops the load, checks all points, and returns the final state of the source.
func (f *backupFixture) checkPoints() pipeline.State {
	final := f.stopLoad()
	for _, p := range f.points {
		if err := f.checkPoint(p, final); err != nil {
			f.t.Errorf("restore point %d: %v", p.number, err)
		}
	}
	if r := f.Tidemark(f.t, "backup", "verify", f.dir); r.Exit != 0 {
		f.t.Errorf("backup verify: %+v", r)
	}
	return final
}

// resumeFrom replaces the data of all nodes with a restore point, and lets the pipeline continue on it.
func (f *backupFixture) resumeFrom(p restorePoint) {
	f.Logf(f.t, "restoring point %d to all nodes", p.number)
	var flags []string
	for _, n := range f.Brokers {
		flags = append(flags, fmt.Sprint("--brokers=", n.ID))
	}
	for _, n := range f.Controllers {
		flags = append(flags, fmt.Sprint("--controllers=", n.ID))
	}
	for _, n := range f.Nodes() {
		n.Kill(f.t)
		n.Node.Wipe(f.t)
		f.restore(p, n.Node, append(flags, fmt.Sprint("--node-id=", n.ID))...)
	}
	f.Launch(f.t)
	f.load = pipeline.Start(f.t, f.options)
	f.recover()
	final := f.stopLoad()
	must.Succeed(f.t, final.Check(p.acknowledged, final))
	f.Finish(f.t)
}
