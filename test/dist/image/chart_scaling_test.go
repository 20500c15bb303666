//go:build dist && linux

package image

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func (k *kubelet) expectNotRestarted(pods map[string]*pod) {
	k.t.Helper()
	for name, p := range pods {
		if k.pods[name] != p || p.hook != nil {
			k.t.Errorf("%s was restarted", name)
		}
	}
}

// scaling follows the guide from three pods to five and back, under load.
func scaling(t *testing.T, cluster *kubernetes) {
	k := cluster.newKubelet(t, "tidemark")
	k.install("")
	l := startLoad(t, k.client(), nil)
	l.awaitReplicas(3)
	voters, first := maps.Clone(k.pods), k.pods["tidemark-0"]

	k.install("extraBrokers: 2")
	mentions(t, first.tool("kafka-configs --describe --all --broker 4"), " process.roles=broker ")
	first.tool("tidemark cluster rebalance --apply")
	l.awaitReplicas(3)

	// The disruption budget and the preStop hook both cover a broker that is not a voter.
	k.pending = "tidemark-4"
	second := k.pods["tidemark-3"]
	k.until("the budget allows an eviction", func() bool { return k.evict(k.pending) == nil })
	k.until("the evicted broker has left the ISR", func() bool {
		output, _ := second.exec("bash", "/etc/tidemark/scripts/in-sync.sh", "others")
		return k.pods[k.pending] == nil && strings.Contains(output, "node 4 has")
	})
	refused(t, k.evict("tidemark-0"), "disruption budget")
	must.Succeed(t, k.Request("DELETE", k.path("v1", "pods/tidemark-3"), nil, nil))
	k.until("writes go on with the deleted pod", l.more(100))
	if second.hook == nil || second.signalled {
		t.Fatal("the hook does not hold back the deleted pod")
	}
	k.pending = ""
	k.until("the deleted pod has stopped", func() bool { return k.pods["tidemark-3"] != second })
	k.rollOut()
	k.until("the Service has the pods", rounds(2))

	first.tool("tidemark cluster decommission --broker 3,4 --apply")
	k.apply("")
	k.until("the extra brokers have stopped", func() bool { return len(k.pods) == 3 })
	k.until("writes go on", l.more(10))
	first.tool("kafka-cluster unregister --id 3")

	// The id is reused with an empty volume.
	must.Succeed(t, os.RemoveAll(second.volumes["data"]))
	k.install("extraBrokers: 1")
	first.tool("kafka-configs --alter --broker 3 --delete-config cordoned.log.dirs")
	k.until("the broker accepts replicas", func() bool {
		_, err := kadm.NewClient(l.client).CreateTopic(patient(t), 1, 4, nil, "everywhere")
		return err == nil
	})
	l.awaitReplicas(3)
	l.verify()
	k.expectNotRestarted(voters)

	k.mayCrash = true
	must.Succeed(t, k.Request("PATCH", k.path("apps/v1", "statefulsets/tidemark"),
		object{"spec": object{"replicas": 5}}, nil))
	mentions(t, k.awaitCrash("tidemark-4"), "add brokers with the value extraBrokers")
}

func externalValues(pods int) string {
	var values strings.Builder
	fmt.Fprintf(&values, `
extraBrokers: %d
tls: {secret: certificate, requireClientCertificate: true}
sasl: {secret: users}
serviceMonitor: {enabled: true}
adminTokenSecret: admin
config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer, super.users: "User:alice"}
external:
  type: LoadBalancer
  nodes:
`, pods-3)
	for id := range pods {
		host := fmt.Sprintf("b%d.kafka.example.org", id)
		fmt.Fprintf(&values, "    - {host: %s, port: 443, annotations: {%s: %[1]s}}\n", host, publicName)
	}
	return values.String()
}

// An added broker replicates over TLS and SASL, and serves a client outside the cluster.
func securedScaling(t *testing.T, cluster *kubernetes) {
	k, authority := cluster.newKubelet(t, "tidemark"), certs.NewCA(t)
	k.createUsers()
	k.createSecret("certificate", k.certificate(authority))
	k.createSecret("admin", map[string]string{"token": "topsecret-token"})
	k.install(externalValues(3))
	voters := maps.Clone(k.pods)
	k.install(externalValues(4))
	k.expectNotRestarted(voters)

	added, seed := k.pods["tidemark-3"], kgo.SeedBrokers("b3.kafka.example.org:443")
	outside := overTLS(k.dialFromOutside, authority.ClientConfig(authority.Issue(t, "alice")))
	k.expectRefusal("SASL_AUTHENTICATION_FAILED", seed, outside, login("alice", "wrong"))
	added.tool("kafka-topics --create --topic pair --replica-assignment 3:0,0:3")
	client := k.client(seed, outside, login("alice", alicePassword))
	records := []*kgo.Record{{Topic: "pair", Partition: 0}, {Topic: "pair", Partition: 1}}
	must.Succeed(t, client.ProduceSync(patient(t), records...).FirstErr())

	checkMonitor(k.namespace)
	metrics, err := added.get("admin", "/metrics", "topsecret-token")
	must.Succeed(t, err)
	mentions(t, metrics, "tidemark_partitions 2\n")
}

func TestChartShortensLongServiceNames(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("a", 52)
	values := certs.File(t, []byte(externalValues(11)+"fullnameOverride: "+name))
	r := helm(t, "template", *chart, repository, "--values="+values)
	mentions(t, r.Stdout+r.Stderr, name+"-external-9\n", name+"-ext-10\n")
}
