//go:build dist && linux

package image

import (
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
)

// TestChart installs the chart with Helm. Its parts share one control plane, and each has a namespace of its own.
func TestChart(t *testing.T) {
	t.Parallel()
	k := startKubernetes(t)
	for name, part := range map[string]func(*testing.T, *kubernetes){
		"rolling_update": rollingUpdate, "reused_volumes": reusedVolumes, "one_node": oneNode, "secured": secured,
		"tls_alone": tlsAlone, "sasl_alone": saslAlone, "objects": objects, "fixed_nodes": fixedNodes,
		"failed_install": failedInstall, "scaling": scaling, "secured_scaling": securedScaling,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			part(t, k)
		})
	}
}

func refused(t *testing.T, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got the error %v, want one with %q", err, reason)
	}
}

// settingWarning matches what a node says about settings that are unknown, repeated or exposed.
var settingWarning = regexp.MustCompile(`(?m)^.*WARN.*(no effect|is set again|no known key|all users).*|^.*\.sh: .*`)

// install applies values that add pods, and waits for them.
func (k *kubelet) install(values string) {
	k.t.Helper()
	k.apply(values)
	k.rollOut()
	for name, p := range k.pods {
		if warning := settingWarning.FindString(p.output()); warning != "" {
			k.t.Errorf("%s: %s", name, warning)
		}
	}
	k.until("the Service has the pods", rounds(2))
}

// tool runs one of Kafka's tools in a pod, as the guide does.
func (p *pod) tool(line string) string {
	p.t.Helper()
	return p.shell(line + " --bootstrap-server " + strings.TrimSuffix(p.Spec.Subdomain, "-nodes") +
		":9092 --command-config /run/tidemark/client.properties")
}

// A throttle keeps the first new pod out of sync, although its node is ready. The update must wait for it.
func rollingUpdate(t *testing.T, cluster *kubernetes) {
	// As in Kafka, writes wait for a returning follower until its last complete fetch is as old as the lag time.
	const values = "config:\n  replica.fetch.max.bytes: 2000\n  replica.lag.time.max.ms: 6000\n"
	const rate = "follower.replication.throttled.rate"
	k := cluster.newKubelet(t, "tidemark")
	k.install(values)
	l := startLoad(t, k.client(), map[string]*string{"follower.replication.throttled.replicas": new("*")})
	id, first := l.awaitReplicas(3), k.pods["tidemark-0"]
	mentions(t, first.tool("kafka-topics --describe"), "ReplicationFactor: 3", "min.insync.replicas=2")
	first.tool("kafka-configs --alter --broker 2 --add-config " + rate + "=1")
	k.apply(values)
	k.until("an upgrade without a change is ignored", rounds(3))
	if k.readyPods() != 3 {
		t.Fatal("an upgrade without a change has replaced a pod")
	}

	k.pending = "tidemark-2"
	k.apply(values + "  num.partitions: 7")
	k.until("the last pod has stopped", func() bool { return k.pods[k.pending] == nil })
	k.until("it has missed records", l.more(50))
	k.pending = ""
	k.until("its successor is behind", func() bool {
		p := k.pods["tidemark-2"]
		return p != nil && (p.started || strings.Contains(p.complaint, "replicas that are not in sync"))
	})
	k.until("writes go on", l.more(100))
	refused(t, k.evict("tidemark-0"), "disruption budget")
	if p := k.pods["tidemark-2"]; p.isReady || p.act(p.main.ReadinessProbe) != nil || k.readyPods() != 2 {
		t.Fatalf("%d pods are ready; want the two old ones, and a new one that only its replicas hold back", k.readyPods())
	}

	first.tool("kafka-configs --alter --broker 2 --delete-config " + rate)
	k.until("the first pod is replaced", func() bool {
		if k.readyPods() < 2 {
			t.Fatal("two pods are down at once")
		}
		return k.pods["tidemark-0"] != first
	})
	k.rollOut()
	k.until("writes go on", l.more(10))
	for _, node := range []string{"0", "1", "2"} {
		mentions(t, k.pods["tidemark-0"].tool("kafka-configs --describe --all --broker "+node), " num.partitions=7 ")
	}
	if now := l.awaitReplicas(3); now != id {
		t.Errorf("the cluster id has changed from %s to %s", id, now)
	}
	l.verify()
}

func reusedVolumes(t *testing.T, cluster *kubernetes) {
	k := cluster.newKubelet(t, "tidemark")
	k.install("")
	l := startLoad(t, k.client(), nil)
	k.until("the first writes", l.more(10))
	l.stop()

	k.uninstall()
	k.mayCrash = true
	k.apply("nodes: 1")
	mentions(t, k.awaitCrash("tidemark-0"), "this volume is from a release with nodes=3")
	k.uninstall()
	k.install("")
	l.verify()
}

// uninstall fails if a hook waits for the other pods, because a command in a container has less time than the hook.
func (k *kubelet) uninstall() {
	if r := k.helm("uninstall", k.release); r.Exit != 0 {
		k.t.Fatal(r.Stderr)
	}
	k.until("all pods have stopped", func() bool { return len(k.pods) == 0 })
}

func (k *kubelet) awaitCrash(name string) (output string) {
	k.until(name+" fails", func() bool {
		p := k.pods[name]
		return p != nil && !p.running() && !p.signalled
	})
	return k.pods[name].output()
}

// An upgrade replaces only the last pod, which cannot get ready alone. The others must be deleted, as the guide says.
func failedInstall(t *testing.T, cluster *kubernetes) {
	k := cluster.newKubelet(t, "tidemark")
	k.mayCrash = true
	k.apply("config: {num.partitions: many}")
	for _, name := range []string{"tidemark-0", "tidemark-1", "tidemark-2"} {
		mentions(t, k.awaitCrash(name), "num.partitions")
	}
	failed := maps.Clone(k.pods)
	k.apply("")
	k.until("the last pod is replaced", func() bool { return k.pods["tidemark-2"] != failed["tidemark-2"] })
	for _, name := range []string{"tidemark-0", "tidemark-1"} {
		must.Succeed(t, k.Request("DELETE", k.path("v1", "pods/"+name), nil, nil))
		k.until(name+" is replaced", func() bool { return k.pods[name] != nil && k.pods[name] != failed[name] })
	}
	k.rollOut()
}

func oneNode(t *testing.T, cluster *kubernetes) {
	const values = `
nodes: 1
log: {format: json}
extraEnv: [{name: KAFKA_PORT, value: "tcp://10.96.0.7:9092"}, {name: TIDEMARK_PORT, value: "tcp://10.96.0.8:9092"}]
config:
  log.retention.ms: 604800000
  log.retention.bytes: "9223372036854775807"
  log.cleaner.min.cleanable.ratio: 0.25
  auto.create.topics.enable: false
  broker.rack: "$(NODES) $$ $HOME {HOME} {{ .x }} \\n \\ \"ü€🔑\" #:=\nnum.partitions=5"
`
	k := cluster.newKubelet(t, "1.release-with-the-longest-name-that-helm-can-accept0")
	k.install(values)
	var p *pod
	for _, p = range k.pods {
	}
	mentions(t, p.tool("kafka-configs --describe --all --broker 0"), " log.retention.ms=604800000 ", " num.partitions=1 ",
		" log.retention.bytes=9223372036854775807 ", " log.cleaner.min.cleanable.ratio=0.25 ",
		" auto.create.topics.enable=false ",
		" broker.rack=$(NODES) $$ $HOME {HOME} {{ .x }} \\n \\ \"ü€🔑\" #:=\nnum.partitions=5 ")
	mentions(t, p.output(), `"level":"INFO"`)
	mentions(t, p.shell("id -u; touch /opt/kafka/x 2>&1; tidemark why 2>&1"), "1000\n", "Read-only file system")
	client := k.client(kgo.SeedBrokers(strings.TrimSuffix(p.Spec.Subdomain, "-nodes") + "." + k.domain() + ":9092"))
	l := startLoad(t, client, nil)
	k.until("the first writes", l.more(10))

	// Another upgrade fixes a setting with which the node does not start.
	k.mayCrash = true
	k.apply(values + "  num.partitions: many")
	mentions(t, k.awaitCrash(p.Metadata.Name), "num.partitions")
	k.apply(values)
	k.rollOut()
	k.until("writes go on", l.more(10))
	l.verify()
	const readInGroup = "kafka-console-consumer --topic ledger --group g --from-beginning --max-messages 1"
	mentions(t, k.pods[p.Metadata.Name].tool(readInGroup), "total of 1 messages")
}
