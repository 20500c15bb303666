//go:build synctests

package sim

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/tooltest"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// With these small fetches, a throttle already delays a small partition.
var fourBrokers = cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go},
	Settings: map[string]string{"replica.fetch.max.bytes": "20000"}}

// clusterOperator runs "tidemark cluster", as the application if the cluster is secured.
type clusterOperator struct {
	t *testing.T
	c *cluster.Cluster
}

// clusterRun is a command in the background. Canceling it is like SIGKILL, because it sends no further request.
type clusterRun struct {
	t         *testing.T
	kill      func()
	exit      chan int
	killAfter atomic.Int32 // requests
	onPlan    func()       // runs between planning and the first change

	mu     sync.Mutex
	output strings.Builder
}

func (r *clusterRun) Write(p []byte) (int, error) {
	if r.onPlan != nil && strings.HasPrefix(string(p), "Plan:") {
		r.onPlan()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.Write(p)
}

func (r *clusterRun) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.String()
}

// OnBrokerWrite counts the requests that can change the cluster. A kill after a read leaves the same state as a kill
// after the preceding change.
func (r *clusterRun) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	name := kmsg.NameForKey(key)
	reads := strings.HasPrefix(name, "Describe") || strings.HasPrefix(name, "List") || name == "Metadata" ||
		name == "ApiVersions"
	if !reads && r.killAfter.Add(-1) == 0 {
		r.kill()
	}
}

func (r *clusterRun) await(text string) {
	r.t.Helper()
	cluster.Retry(r.t, "the command", func(context.Context) error { return cluster.ContainsAll(r.String(), text) })
}

func (r *clusterRun) want(exit int, texts ...string) {
	r.t.Helper()
	if got := <-r.exit; got != exit {
		r.t.Fatalf("exit status %d, want %d:\n%s", got, exit, r)
	}
	must.Succeed(r.t, cluster.ContainsAll(strings.Join(strings.Fields(r.String()), " "), texts...))
}

func (o clusterOperator) start(command string) *clusterRun { return o.startUntil(0, command) }

func (o clusterOperator) startUntil(request int32, command string) *clusterRun {
	r := new(clusterRun)
	r.killAfter.Store(request)
	return o.launch(r, command)
}

func (o clusterOperator) launch(r *clusterRun, command string, hooks ...kgo.Hook) *clusterRun {
	ctx, kill := context.WithTimeout(o.t.Context(), 2*proc.Timeout)
	r.t, r.kill, r.exit = o.t, kill, make(chan int, 1)
	client := o.c.Client(o.t)
	options := []kgo.Opt{kgo.WithHooks(append(hooks, r)...),
		kgo.Dialer(client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)))}
	client.Close()
	if o.c.Options.Secured {
		options = append(options, kgo.SASL(cluster.Login(cluster.AppUser).AsSha256Mechanism()))
	}
	args := append(strings.Fields(command), "--bootstrap-server", o.c.LiveBrokers()[0].Addr)
	go func() {
		r.exit <- tooltest.Run(ctx, &tooltest.Env{Stdout: r, Stderr: r, Now: time.Now, ClientOptions: options}, "cluster",
			args...)
	}()
	return r
}

// startSlowly returns when a command has started moves that will not complete.
func (o clusterOperator) startSlowly(command string) *clusterRun {
	r := o.start(command + " --apply --throttle 1")
	r.await("progress:")
	time.Sleep(time.Second)
	return r
}

// tool runs one of Kafka's tools, and lets its change reach all brokers.
func (o clusterOperator) tool(name, args string) {
	o.c.MustTidemark(o.t, name, append(strings.Fields(args), "--bootstrap-server", o.c.LiveBrokers()[0].Addr)...)
	time.Sleep(100 * time.Millisecond)
}

func (o clusterOperator) fill(topic string, configs map[string]string, replicas ...[]int32) {
	o.c.CreateTopic(o.t, topic, configs, replicas...)
	o.c.FillBytes(o.t, topic, 400_000)
}

func (o clusterOperator) wantState(configs string, topics []string, reassigning ...string) {
	o.t.Helper()
	if got := o.c.DynamicConfigs(o.t, topics...); got != configs {
		o.t.Fatalf("the dynamic configs are:\n%s\nwant:\n%s", got, configs)
	}
	if got := o.c.Reassigning(o.t); !slices.Equal(got, reassigning) {
		o.t.Fatalf("%v are being reassigned, want %v", got, reassigning)
	}
}

// wantNow checks the partitions without waiting, because a command returns only when all brokers show its result.
func (o clusterOperator) wantNow(topic string, holds func(cluster.Partition) bool) {
	o.t.Helper()
	_, err := o.c.CheckPartitions(o.t.Context(), topic, holds)
	must.Succeed(o.t, err)
}

func movedOffFourth(p cluster.Partition) bool {
	return len(p.Replicas) == 2 && !slices.Contains(p.Replicas, 4) && p.Leader == p.Replicas[0]
}

const (
	removeFourth   = "decommission --broker 4"
	fourthCordoned = "4:cordoned.log.dirs=*"
)

func operate(test func(*testing.T, *cluster.Cluster, clusterOperator)) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) { test(t, c, clusterOperator{t, c}) }
}

func TestClusterCommandKilledAtEveryRequest(t *testing.T) {
	then := func(flag string) scenarioFunc {
		return operate(func(t *testing.T, c *cluster.Cluster, o clusterOperator) {
			original, topics := [][]int32{{4, 1}}, []string{"orders"}
			c.CreateTopic(t, "orders", map[string]string{"leader.replication.throttled.replicas": "0:4"}, original...)
			o.tool("kafka-configs", "--alter --broker 2 --add-config follower.replication.throttled.rate=52428800")
			before := c.DynamicConfigs(t, topics...)
			for request := int32(1); ; request++ {
				r := o.startUntil(request, removeFourth+" --apply")
				exit := <-r.exit
				if r.killAfter.Load() > 0 {
					if exit != 0 || request < 15 {
						t.Fatalf("exit status %d after %d requests:\n%s", exit, request, r)
					}
					return
				}
				c.Logf(t, "killed after request %d", request)
				time.Sleep(100 * time.Millisecond)
				o.start(removeFourth + flag).want(0)
				_, incomplete := c.CheckPartitions(t.Context(), "orders", movedOffFourth)
				if flag != " --cancel" {
					must.Succeed(t, incomplete)
					must.Succeed(t, cluster.ContainsAll(c.DynamicConfigs(t), fourthCordoned))
				}
				if incomplete == nil {
					o.tool("kafka-configs", "--alter --broker 4 --delete-config cordoned.log.dirs")
				}
				o.wantState(before, topics)
				c.MoveReplicas(t, "orders", original...)
			}
		})
	}
	runEach(t, fourBrokers, scenarios{"resume": then(" --apply --throttle 1GB"), "cancel": then(" --cancel")})
}

func TestClusterCommand(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *cluster.Cluster, clusterOperator){
		"plans": operationPlans, "cancel": operationCanceled, "others": operationBesideOthers,
		"failures": operationDuringFailures, "dead broker": operationOnDeadBroker, "overridden": operationOverridden,
		"resumed": rebalanceResumed, "blocked writes": operationBlockingWrites, "malformed": operationWithMalformedJournal,
		"concurrent": operationsConcurrent, "stale plan": operationWithStalePlan, "suspended": operationSuspended,
		"factor": factorRaisedByOthers, "foreign rates": operationUnderForeignRates,
	} {
		t.Run(name, func(t *testing.T) { run(t, fourBrokers, operate(test)) })
	}
}

func operationPlans(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	o.start("decommission --broker 1,2,3,4 --apply").want(1, "no live broker would remain")
	c.CreateTopic(t, "orders", map[string]string{"min.insync.replicas": "2"}, slices.Repeat([][]int32{{1, 2}}, 4)...)
	o.start("rebalance").want(0, "1 - up 4 -> 2 4 -> 1", "4 - up 0 -> 2 0 -> 1", "Nothing was changed")
	o.start("decommission --broker 3").want(0, "static controller quorum", "2 voters", "--controller-id 3")
	o.start("rebalance --cancel").want(0, "Nothing to cancel")
	for _, command := range []string{"decommission --broker 9", "decommission --broker 1,2,3", "rebalance --topic x",
		"set-replication-factor 5 --all-topics", "set-replication-factor 1 --topic orders"} {
		o.start(command+" --apply --json").want(1, "nothing was changed", `"status":"rejected"`)
	}
	o.start("rebalance --json --command-config missing").want(1, `"status":"rejected"`, "--command-config: open missing")
	o.wantState("", []string{"orders"})
	o.start("rebalance --apply --json").want(0, `"type":"plan"`, `"status":"complete"`)
	o.start("rebalance").want(0, "1 - up 2 -> 2 1 -> 1", "4 - up 2 -> 2 1 -> 1", "Nothing to move")

	c.Broker(4).Stop(t)
	c.Broker(4).Start(t)
	c.WaitInSync(t, "orders")
	o.start("rebalance --apply").want(0, "4 - up 2 -> 2 0 -> 1", "Leadership of 1 partition")
	for _, factor := range []int{2, 4, 3} {
		o.start(fmt.Sprint("set-replication-factor --topic orders --apply ", factor)).want(0)
		o.wantNow("orders", func(p cluster.Partition) bool { return len(p.ISR) == factor && p.Leader == p.Replicas[0] })
	}
	o.wantState("", []string{"orders"})
	c.CreateTopic(t, "single", map[string]string{"min.insync.replicas": "2"}, []int32{1})
	o.start("set-replication-factor 3 --all-topics").want(0, "rejects writes with acks=all")
}

func operationBlockingWrites(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	o.fill("single", map[string]string{"min.insync.replicas": "2"}, []int32{4})
	o.start(removeFourth + " --throttle 10KB").want(0)
	c.DeleteTopic(t, "single")
	o.fill("orders", map[string]string{"min.insync.replicas": "3"}, []int32{4, 1})
	const advice = "--alter --topic orders --add-config min.insync.replicas=2"
	for _, command := range []string{removeFourth, "set-replication-factor 3 --topic orders"} {
		o.start(command+" --apply --throttle 10KB").want(1, "nothing was changed", advice)
	}
	o.tool("kafka-configs", advice)
	r := o.startSlowly(removeFourth)
	c.FillBytes(t, "orders", 40_000)
	r.kill()
	r.want(1, "interrupted")
}

func operationUnderForeignRates(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	const rate, raise = "leader.replication.throttled.rate", "set-replication-factor 3 --topic orders"
	wantUnlimited := func(command string) {
		t.Helper()
		r := o.start(command)
		r.want(0)
		if strings.Contains(r.String(), "someone else") {
			t.Errorf("a rate that does not apply is reported:\n%s", r)
		}
	}
	o.fill("orders", map[string]string{"min.insync.replicas": "2"}, []int32{4})
	o.tool("kafka-configs", "--alter --broker 1 --add-config "+rate+"=1")
	wantUnlimited(raise)
	c.CreateTopic(t, "other", nil, []int32{1})
	o.start(raise+" --topic other").want(0, "1 on broker 1", "producers may have to retry")
	o.tool("kafka-configs", "--alter --broker-defaults --add-config "+rate+"=2")
	o.start(raise+" --apply").want(1, "nothing was changed", rate+" to 2 as the cluster default")
	o.tool("kafka-configs", "--alter --broker 4 --add-config "+rate+"=3")
	o.start(raise+" --apply").want(1, "nothing was changed", rate+" to 3 on broker 4")
	wantUnlimited(raise + " --throttle none")

	o.tool("kafka-configs", "--alter --topic orders --add-config leader.replication.throttled.replicas=0:4")
	o.start(raise+" --throttle none --apply").want(1, "nothing was changed", rate+" to 3 on broker 4")
	o.tool("kafka-configs",
		"--alter --topic orders --add-config min.insync.replicas=1,leader.replication.throttled.replicas=*")
	r := o.start(raise + " --throttle none --apply")
	for range 15 {
		time.Sleep(5 * time.Second)
		c.FillBytes(t, "orders", 40_000)
	}
	r.await("raise the rates that someone else has set (" + rate + " is 3 on broker 4)")
	o.tool("kafka-configs", "--alter --broker 4 --add-config "+rate+"=100000000")
	r.want(0, "except where someone else's rate applies", "instead of --throttle: 3 on broker 4")
}

func operationWithMalformedJournal(_ *testing.T, _ *cluster.Cluster, o clusterOperator) {
	const key = "tidemark.operation/move/orders"
	o.setDefault(key)
	o.start("rebalance --apply").want(1, "nothing was changed", key, "--cancel")
	o.start("rebalance --cancel").want(0, key)
	o.wantState("", nil)
}

// setDefault adds a cluster default with a key that kafka-configs does not accept.
func (o clusterOperator) setDefault(key string) {
	_, err := o.c.Request(o.t.Context(), &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new("1")}}}}})
	must.Succeed(o.t, err)
	time.Sleep(100 * time.Millisecond)
}

// startAround lets a command plan, calls meanwhile, and then lets the command continue.
func (o clusterOperator) startAround(command string, meanwhile func()) *clusterRun {
	planned, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	r := o.launch(&clusterRun{onPlan: func() { close(planned); <-resume }}, command)
	<-planned
	meanwhile()
	return r
}

func operationsConcurrent(_ *testing.T, _ *cluster.Cluster, o clusterOperator) {
	o.fill("orders", nil, []int32{4, 1})
	var first *clusterRun
	o.startAround("decommission --broker 1 --apply", func() { first = o.startSlowly(removeFourth) }).
		want(1, "nothing was changed", "at the same time")
	o.setDefault("tidemark.operation/owner/KILLED") // a run that died before it could yield
	o.tool("kafka-topics", "--delete --topic orders")
	first.want(0, "holds no replicas")
	o.wantState(fourthCordoned, nil)
}

func operationWithStalePlan(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	c.CreateTopic(t, "orders", nil, slices.Repeat([][]int32{{1, 2}}, 4)...)
	o.startAround("rebalance --apply", func() { o.start(removeFourth+" --apply").want(0, "stays cordoned") }).
		want(0, "may not be fully balanced")
	o.wantNow("orders", movedOffFourth)
}

// suspender blocks a command when it reads a response, like SIGSTOP.
type suspender struct {
	armed             atomic.Bool
	suspended, resume chan struct{}
}

// OnBrokerRead waits for the first Metadata response after the plan that describes a topic with a long name. The
// command has then recorded its moves, but not started them.
func (s *suspender) OnBrokerRead(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	if key == kmsg.Metadata.Int16() && size > longNameBytes && s.armed.Swap(false) {
		close(s.suspended)
		<-s.resume
	}
}

const longNameBytes = 240

func operationSuspended(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	topic := strings.Repeat("a", longNameBytes)
	c.CreateTopic(t, topic, nil, []int32{4, 1})
	s := &suspender{suspended: make(chan struct{}), resume: make(chan struct{})}
	r := o.launch(&clusterRun{onPlan: func() { s.armed.Store(true) }}, removeFourth+" --apply", s)
	<-s.suspended
	o.start(removeFourth + " --cancel").want(0)
	close(s.resume)
	r.want(1, "taken over or canceled")
	time.Sleep(time.Second)
	o.wantState("", []string{topic})
	o.wantNow(topic, func(p cluster.Partition) bool { return slices.Equal(p.Replicas, []int32{4, 1}) })
}

func factorRaisedByOthers(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	c.CreateTopic(t, "orders", nil, []int32{1})
	c.Broker(4).Stop(t)
	_, err := c.Request(t.Context(), cluster.ReassignmentRequest("orders", 0, []int32{1, 4}, true))
	must.Succeed(t, err)
	r := o.start("set-replication-factor 2 --topic orders --apply")
	r.await("someone else started: orders-0")
	c.Broker(4).Start(t)
	r.want(0)
	o.wantNow("orders", func(p cluster.Partition) bool { return len(p.ISR) == 2 })
}

func rebalanceResumed(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	o.fill("orders", nil, slices.Repeat([][]int32{{1}}, 4)...)
	r := o.startSlowly("rebalance --max-moves 1")
	r.kill()
	r.want(1, "interrupted")
	r = o.start("rebalance --apply --throttle 1GB")
	r.want(0, "Resuming, with 1 move", "Done: reassigned 3 partitions")
	if strings.Contains(r.String(), "skips") || strings.Contains(r.String(), "someone else") {
		t.Errorf("the command warns about its own move or throttle:\n%s", r)
	}
	c.CompareReplicas(t, "orders")
	o.wantState("", []string{"orders"})
}

func operationCanceled(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	o.fill("orders", nil, slices.Repeat([][]int32{{4, 1}}, 3)...)
	o.tool("kafka-configs", "--alter --broker 4 --add-config cordoned.log.dirs="+c.Broker(4).Dir())
	before := c.DynamicConfigs(t, "orders")
	first := o.startSlowly(removeFourth + " --max-moves 2")
	if moving := c.Reassigning(t); len(moving) != 2 {
		t.Fatalf("%v are moving, want two partitions", moving)
	}
	o.start(removeFourth).want(0, "4 - cordoned 3 -> 0", "at up to 1 B/s", "unfinished")
	for _, other := range []string{"rebalance --apply", "rebalance --cancel", "decommission --broker 3 --cancel"} {
		o.start(other).want(1, "one operation at a time", removeFourth)
	}
	c.Broker(4).Stop(t)
	o.start("decommission --cancel").want(1, "canceled the operation and 2 moves", "a broker that is down (broker 4)")
	first.want(1, "taken over or canceled")
	o.wantNow("orders", func(p cluster.Partition) bool { return slices.Equal(p.Replicas, []int32{4, 1}) })
	c.Broker(4).Start(t)
	c.WaitInSync(t, "orders")
	o.start("decommission --cancel").want(0)
	o.wantState(before, []string{"orders"})
	if strings.Contains(c.Broker(4).History(), "the key is not known") {
		t.Error("the broker warns about the journal")
	}
}

func operationBesideOthers(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	all := map[string]string{"leader.replication.throttled.replicas": "*", "follower.replication.throttled.replicas": "*"}
	o.fill("theirs", all, []int32{4})
	c.CreateTopic(t, "orders", all, []int32{1, 4})
	o.tool("kafka-configs", "--alter --broker-defaults --add-config follower.replication.throttled.rate=900000000")
	o.tool("kafka-configs", "--alter --broker 4 --add-config leader.replication.throttled.rate=1")
	_, err := c.Request(t.Context(), cluster.ReassignmentRequest("theirs", 0, []int32{3}, true))
	must.Succeed(t, err)
	topics := []string{"orders", "theirs"}
	before := c.DynamicConfigs(t, topics...)

	r := o.start(removeFourth + " --apply")
	r.await("someone else started: theirs-0")
	r.kill()
	r.want(1, "1 on broker 4", "900000000 as the cluster default", "interrupted", "--cancel")
	o.start(removeFourth + " --cancel").want(0)
	o.wantState(before, topics, "theirs-0")

	r = o.start(removeFourth + " --apply")
	r.await("someone else started")
	o.tool("kafka-configs", "--alter --broker-defaults --add-config leader.replication.throttled.rate=800000000")
	o.tool("kafka-configs", "--alter --broker 4 --delete-config leader.replication.throttled.rate")
	r.want(0, "holds no replicas")
	must.Succeed(t, cluster.ContainsAll(c.DynamicConfigs(t), "rate=800000000", "rate=900000000"))
}

func operationDuringFailures(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	victim := c.ActiveController(t)
	others := c.Others(victim)
	o.fill("orders", nil, []int32{4, others[0].ID, others[1].ID})
	first := o.startSlowly(removeFourth)
	victim.Kill(t)
	first.await(fmt.Sprint("waiting for broker ", victim.ID))
	second := o.start(removeFourth + " --apply --throttle none")
	first.want(1, "taken over")
	second.await("waiting for broker")
	c.Broker(4).Kill(t)
	victim.Start(t)
	second.want(0, "Resuming, with 1 move in progress", "holds no replicas")
	c.CompareReplicas(t, "orders")
	c.Broker(4).Start(t)
	o.wantState(fourthCordoned, []string{"orders"})
}

func operationOnDeadBroker(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	c.CreateTopic(t, "orders", nil, []int32{4, 1})
	c.CreateTopic(t, "single", nil, []int32{4})
	c.Broker(4).Kill(t)
	o.start(removeFourth+" --apply").want(1, "nothing was changed", "single-0")
	c.DeleteTopic(t, "single")
	o.start("rebalance --apply").want(0, "The cluster may not be fully balanced")
	o.start(removeFourth).want(0, "4 - down 1 -> 0", "cannot be cordoned", "1. Unregister broker 4")
	o.tool("kafka-cluster", "unregister --id 4")
	o.start(removeFourth+" --apply").want(0, "holds no replicas")
	o.wantNow("orders", movedOffFourth)
	o.wantState("", []string{"orders"})
}

func operationOverridden(t *testing.T, c *cluster.Cluster, o clusterOperator) {
	o.fill("orders", nil, []int32{4, 1})
	r := o.startSlowly(removeFourth)
	for began := time.Now(); time.Since(began) < 80*time.Second; time.Sleep(5 * time.Second) {
		c.FillBytes(t, "orders", 40_000)
	}
	_, err := c.Request(t.Context(), cluster.ReassignmentRequest("orders", 0, nil, true))
	must.Succeed(t, err)
	r.want(1, "higher --throttle", "someone else canceled")
	o.wantState("", []string{"orders"})
}

func TestClusterCommandWithoutCordons(t *testing.T) {
	options := fourBrokers
	options.Release = "4.2-IV1"
	run(t, options, operate(func(t *testing.T, c *cluster.Cluster, o clusterOperator) {
		o.fill("deleted", nil, []int32{4, 1})
		r := o.startSlowly(removeFourth)
		c.CreateTopic(t, "created", nil, []int32{4, 1})
		c.DeleteTopic(t, "deleted")
		r.want(0, "requires metadata.version 4.3", "The cluster has changed")
		o.wantNow("created", movedOffFourth)
		o.wantState("", []string{"created"})
	}))
}

func TestClusterCommandPermissions(t *testing.T) {
	options := fourBrokers
	options.Secured = true
	run(t, options, operate(func(t *testing.T, c *cluster.Cluster, o clusterOperator) {
		c.CreateTopic(t, "orders", nil, []int32{4, 1})
		for _, step := range [][2]string{
			{"read the configs of the cluster", "--cluster --operation DescribeConfigs"},
			{"list the reassignments", "--cluster --operation Describe"},
			{"lack Describe permission: orders", "--topic orders --operation Describe"},
			{"read the configs of topic orders", "--topic orders --operation DescribeConfigs"},
			{"reassign partitions", "--cluster --operation Alter"},
			{"change the configs of topic orders", "--topic orders --operation AlterConfigs"},
			{"change the configs of the cluster", "--cluster --operation AlterConfigs"},
		} {
			o.start(removeFourth+" --apply").want(1, "nothing was changed", step[0])
			o.wantState("", []string{"orders"})
			o.tool("kafka-acls", "--add --allow-principal User:"+cluster.AppUser+" "+step[1])
		}
		o.start(removeFourth+" --apply").want(0, "holds no replicas")
		c.Broker(4).Stop(t)
		o.start(removeFourth+" --apply").want(1, "Describe permission on all topics")
	}))
}
