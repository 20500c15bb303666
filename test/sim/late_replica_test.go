//go:build synctests

package sim

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// localAdminAddr is on the node's own host, the only one to which /why is served without a token.
const localAdminAddr = "127.0.0.1:9464"

// why returns the report of a node that listens at localAdminAddr.
func why(t *testing.T, n *cluster.Node) string {
	dial := n.Host.NewProcess().DialContext
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := client.Get("http://" + localAdminAddr + "/why")
	must.Succeed(t, err)
	defer response.Body.Close()
	return string(must.Value(io.ReadAll(response.Body)))
}

// runLastElection runs the last election command in a report or a log.
func (o outage) runLastElection(text string) {
	o.t.Helper()
	commands := regexp.MustCompile(`kafka-leader-election --[^"\\]+`).FindAllString(text, -1)
	if len(commands) == 0 {
		o.t.Fatalf("no election is suggested in:\n%s", text)
	}
	command := strings.Fields(commands[len(commands)-1])
	o.MustTidemark(o.t, command[0], command[1:]...)
}

// lateReplica is an outage in which two replicas lose power. The third fails just before them, and keeps its records.
type lateReplica struct {
	id   int32
	fail func(*cluster.Node, testing.TB)
}

// begin writes 20 records, and returns when the other replicas are back. Without fsync, they have only 10.
func (l lateReplica) begin(t *testing.T, c *cluster.Cluster, configs ...string) outage {
	o := newOutage(t, c, configs...)
	must.Value(c.Request(t.Context(), &kmsg.FindCoordinatorRequest{CoordinatorKey: "g", CoordinatorKeys: []string{"g"}}))
	c.WaitInSync(t, kafka.OffsetsTopic)
	others := slices.DeleteFunc(slices.Clone(c.Brokers), func(n *cluster.Node) bool { return n.ID == l.id })
	o.write(10)
	loseTails := []func(){o.snapshot(others[0].ID), o.snapshot(others[1].ID)}
	o.write(10)
	for _, n := range c.Brokers {
		c.Isolate(n)
	}
	l.fail(c.Broker(l.id), t)
	for i, n := range others {
		n.Kill(t)
		reboot(t, n)
		if !slices.Contains(configs, "flush.messages") {
			loseTails[i]()
		}
	}
	time.Sleep(2 * c.SessionTimeout)
	c.Heal()
	for _, n := range others {
		n.Settings["tidemark.admin.listener"] = localAdminAddr
	}
	o.startStopped(others...)
	time.Sleep(c.SessionTimeout)
	return o
}

func (l lateReplica) scenarios() scenarios {
	electWith := func(advice func(outage) string) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			o := l.begin(t, c)
			o.wantNoLeader()
			o.runLastElection(advice(o))
			for _, topic := range []string{outageTopic, kafka.OffsetsTopic} {
				c.WaitFor(t, topic, "two replicas in sync", func(p cluster.Partition) bool { return len(p.ISR) == 2 })
			}
			c.FillTopic(t, outageTopic, 5)
			o.wantRecords(15)
			late := c.Broker(l.id)
			must.Succeed(t, cluster.ContainsAll(late.History(), "the leader lacks"))
			kept := late.PartitionFiles(outageTopic, 0, "cut-*")
			if len(kept) != 1 {
				t.Fatalf("the late replica has kept %v", kept)
			}
			time.Sleep(time.Minute) // reports are cached
			must.Succeed(t, cluster.ContainsAll(why(t, c.Broker(2)), `"cut-files"`, `"`+kept[0]+`"`))
		}
	}
	return scenarios{
		"it returns": func(t *testing.T, c *cluster.Cluster) {
			o := l.begin(t, c)
			o.wantNoLeader()
			o.wantRecords(20)
		},
		"the command of why": electWith(func(o outage) string {
			report := why(o.t, o.Broker(2))
			must.Succeed(o.t, cluster.ContainsAll(report, fmt.Sprintf("because broker %d may have acknowledged", l.id)))
			return report
		}),
		"the command in the log": electWith(func(o outage) string {
			log := o.ActiveController(o.t).Log()
			must.Succeed(o.t, cluster.ContainsAll(log, fmt.Sprintf("missing_brokers=[%d]", l.id)))
			return log
		}),
		"fsync": func(t *testing.T, c *cluster.Cluster) {
			o := l.begin(t, c, "flush.messages", "1")
			o.wantLeaderAfter(electionBound)
			o.wantRecords(20)
		},
		"unclean elections": func(t *testing.T, c *cluster.Cluster) {
			o := l.begin(t, c, "unclean.leader.election.enable", "true")
			o.wantLeaderAfter(electionBound)
			o.wantRecords(10)
		},
	}
}

func TestLateReplica(t *testing.T) {
	t.Parallel()
	for layout, options := range map[string]cluster.Options{
		"combined":  {Combined: cluster.AllGo},
		"dedicated": {Controllers: 1, Brokers: cluster.AllGo},
	} {
		options.Settings = outageOptions().Settings
		options.Settings["min.insync.replicas"] = "2"
		for name, late := range map[string]lateReplica{
			"paused leader":   {3, (*cluster.Node).Pause},
			"killed follower": {1, (*cluster.Node).Kill},
		} {
			t.Run(layout+"/"+name, func(t *testing.T) { runEach(t, options, late.scenarios()) })
		}
	}
}

// The complete replica is shut down, for example by its UPS, before the controller has fenced the two dead ones.
func TestLateReplicaThatWasShutDown(t *testing.T) {
	options := outageOptions()
	options.Combined = nil
	options.Controllers = 1
	options.Brokers = cluster.AllGo
	shutDown := func(id int32) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c)
			others := slices.DeleteFunc(slices.Clone(c.Brokers), func(n *cluster.Node) bool { return n.ID == id })
			o.write(10)
			loseTails := []func(){o.snapshot(others[0].ID), o.snapshot(others[1].ID)}
			o.write(10)
			for i, n := range others {
				n.Kill(t)
				reboot(t, n)
				loseTails[i]()
			}
			time.Sleep(c.SessionTimeout * 2 / 3)
			c.Broker(id).Stop(t)
			o.startStopped(others...)
			o.wantNoLeader()
			o.wantRecords(20)
		}
	}
	runEach(t, options, scenarios{"leader": shutDown(3), "follower": shutDown(1)})
}

// The complete replica is on a controller's node, which refuses connections and is therefore fenced first.
func TestLateReplicaBesideBrokerOnlyNodes(t *testing.T) {
	options := outageOptions()
	options.Brokers = []cluster.Program{cluster.Go, cluster.Go}
	runEach(t, options, scenarios{"it returns": func(t *testing.T, c *cluster.Cluster) {
		o := outage{c, t}
		c.AwaitVoters(t)
		c.CreateTopic(t, outageTopic, map[string]string{"min.insync.replicas": "2"}, []int32{3, 4, 5})
		o.write(10)
		loseTails := []func(){o.snapshot(4), o.snapshot(5)}
		o.write(10)
		o.killAll()
		for _, lose := range loseTails {
			lose()
		}
		o.startStopped(c.Broker(1), c.Broker(2), c.Broker(4), c.Broker(5))
		o.wantNoLeader()
		o.wantRecords(20)
	}})
}
