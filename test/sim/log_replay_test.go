//go:build synctests

package sim

import (
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
)

// The source and the target lose their leader between the survey and the first write, or shortly after that.
func TestReplaySurvivesLeaderChanges(t *testing.T) {
	during := func(delay time.Duration, fault scenarioFunc) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			for _, topic := range []string{"orders", "copy"} {
				c.CreateTopic(t, topic, nil, []int32{1, 2, 3}, []int32{1, 3, 2})
				c.WaitInSync(t, topic)
			}
			for range 20 {
				c.FillTopic(t, "orders", 3, 3)
				time.Sleep(time.Millisecond)
			}
			ended := make(chan struct{})
			got := readCluster(t, c, "replay --topic orders --as copy --apply", func() {
				go func() {
					defer close(ended)
					time.Sleep(delay)
					fault(t, c)
				}()
			})
			if got.Exit != 0 {
				t.Fatalf("got %+v", got)
			}
			<-ended
			c.EndFaults(t)
			c.WaitInSync(t, "copy")
			want, copied := readCluster(t, c, "cat --topic orders", nil), readCluster(t, c, "cat --topic copy", nil)
			if strings.ReplaceAll(copied.Stdout, "copy-", "orders-") != want.Stdout ||
				strings.Count(want.Stdout, "\n") != 120 {
				t.Errorf("got %+v, want %+v", copied, want)
			}
		}
	}
	crash := func(t *testing.T, c *cluster.Cluster) { c.Broker(1).Kill(t) }
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"election":    during(0, func(t *testing.T, c *cluster.Cluster) { c.MakeLeader(t, "copy", c.Broker(2)) }),
		"early crash": during(0, crash),
		"late crash":  during(110*time.Millisecond, crash),
	})
}

func TestReplayChecksItsAccessToGroupsFirst(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Secured: true}, func(t *testing.T, c *cluster.Cluster) {
		allow := func(operation, resource, name string) {
			c.MustTidemark(t, "kafka-acls", "--bootstrap-server", c.Broker(1).Addr, "--add", "--allow-principal",
				"User:"+cluster.AppUser, "--operation", operation, resource, name)
		}
		allow("All", "--topic", "*")
		allow("Describe", "--group", "*")
		c.CreateTopic(t, "orders", nil, []int32{1})
		c.FillTopic(t, "orders", 3)
		const command = "replay --topic orders --as copy"
		for _, flag := range []string{"", " --apply"} {
			if r := readCluster(t, c, command+flag, nil); r.Exit != 2 || !strings.Contains(r.Stderr, "Read on the groups") {
				t.Errorf("%s: got %+v", command+flag, r)
			}
		}
		c.Broker(1).WantNoTopic(t, "copy")
		allow("Read", "--group", "*")
		if r := readCluster(t, c, command+" --apply", nil); r.Exit != 0 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestReplayChecksItsAccessToTheTargetFirst(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Secured: true}, func(t *testing.T, c *cluster.Cluster) {
		acl := func(change, permission, operation, topic string) {
			c.MustTidemark(t, "kafka-acls", "--bootstrap-server", c.Broker(1).Addr, change, "--force",
				permission, "User:"+cluster.AppUser, "--operation", operation, "--topic", topic, "--resource-pattern-type",
				"prefixed")
			time.Sleep(time.Second) // until all brokers know it
		}
		c.AllowApplication(t, "orders")
		c.AllowApplication(t, "tidemark-replay-")
		c.CreateTopic(t, "orders", nil, []int32{1})
		c.CreateTopic(t, "orders-existing", nil, []int32{1})
		c.FillTopic(t, "orders", 3)
		for operation, printed := range map[string]string{"Write": "WRITE", "Read": "READ",
			"DescribeConfigs": "DESCRIBE_CONFIGS"} {
			acl("--add", "--deny-principal", operation, "orders-")
			for _, flags := range []string{"orders-existing", "orders-new", "orders-new --apply"} {
				r := readCluster(t, c, "replay --topic orders --as "+flags, nil)
				// An existing topic fails earlier, when its configs are read.
				named := strings.Contains(r.Stderr, "permission "+printed) || strings.Contains(r.Stderr, "needs "+operation)
				if r.Exit != 2 || !named {
					t.Errorf("%s without %s: got %+v", flags, operation, r)
				}
			}
			acl("--remove", "--deny-principal", operation, "orders-")
		}
		c.Broker(1).WantNoTopic(t, "orders-new")
		if r := readCluster(t, c, "replay --topic orders --as orders-new --apply", nil); r.Exit != 0 {
			t.Errorf("got %+v", r)
		}
	})
}

// Broker 1 does not know that it was deposed, and its end offsets lack the records that broker 2 has acknowledged.
func TestReplayFromADeposedLeader(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "orders", nil, []int32{1, 2, 3})
		c.CreateTopic(t, "copy", nil, []int32{2, 3})
		c.WaitInSync(t, "orders")
		c.FillTopic(t, "orders", 3)
		if r := readCluster(t, c, "replay --topic orders --as copy", nil); r.Exit != 0 { // creates the offsets topic
			t.Fatalf("got %+v", r)
		}
		c.Isolate(c.Broker(1))
		c.CanFailOver(t, "orders", c.Broker(1))
		c.FillTopic(t, "orders", 2)
		current := c.Broker(2).Addr
		r := readCluster(t, c, "replay --topic orders --as copy --apply --target-server "+current, nil)
		if r.Exit != 2 || !strings.Contains(r.Stderr, "orders-0 has a new leader") {
			t.Errorf("got %+v", r)
		}
	})
}
