//go:build long

package main

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/internal/broker/ids"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

type props = map[string]string

const (
	controllerLogin = "listener.name.controller.scram-sha-256.sasl.jaas.config"
	brokerLogin     = "listener.name.internal.scram-sha-256.sasl.jaas.config"
	protocolMap     = "listener.security.protocol.map"
	staticVoters    = "controller.quorum.voters"
	wrongPorts      = "0@127.0.0.1:9100,1@127.0.0.1:9701,2@127.0.0.1:9702"
	peersNotReached = "WARNING: peers not reached"
	mayRejectPeers  = "WARNING: this node may reject its peers"
)

// plaintextController changes the controller listener of [securedTrio] to PLAINTEXT.
var plaintextController = props{protocolMap: "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_SSL,CONTROLLER:PLAINTEXT",
	"listener.name.controller.ssl.client.auth": ""}

func scramLogin(user, password string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user,
		password)
}

// securedTrio returns nodes that use TLS, SCRAM and ACLs among each other. The first has a real directory.
func securedTrio(t *testing.T, ca *certs.Certificate) brokertest.Trio {
	shared, dir := ca.Settings(t, certs.PEM, ca.Issue(t, "node")), t.TempDir()
	maps.Copy(shared, props{protocolMap: "PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT,INTERNAL:SASL_SSL,CONTROLLER:SASL_SSL",
		"inter.broker.listener.name": "INTERNAL", "listener.name.controller.ssl.client.auth": "required",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256", "sasl.mechanism.controller.protocol": "SCRAM-SHA-256",
		"sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256", "authorizer.class.name": config.StandardAuthorizer,
		controllerLogin: scramLogin("node", "s3cret"), brokerLogin: scramLogin("node", "s3cret"),
		"super.users": "User:node;User:ANONYMOUS"})
	nodes := brokertest.NewTrio(t, shared)
	for id, n := range nodes {
		n.Properties["listeners"] += fmt.Sprint(",INTERNAL://127.0.0.1:", 9300+id)
		n.FirstUsers = props{"node": "s3cret", "alice": "s3cret"}
	}
	nodes[0].FS, nodes[0].Properties["log.dirs"] = vfs.OS(), dir
	return nodes
}

func changed(o broker.Options, changes props) broker.Options {
	o.Properties, o.Logger = maps.Clone(o.Properties), nil
	maps.Copy(o.Properties, changes)
	maps.DeleteFunc(o.Properties, func(_, value string) bool { return value == "" })
	return o
}

func newBrokerOf(t *testing.T, o broker.Options) broker.Options {
	return changed(o, props{"process.roles": "broker", "node.id": "7", "log.dirs": t.TempDir(),
		"listeners": "INTERNAL://127.0.0.1:9307", brokertest.AdminKey: "127.0.0.1:9207"})
}

// expectCheck runs serve --check. Unless want says otherwise, a check that passes must have reached every peer.
func expectCheck(t *testing.T, o broker.Options, changes props, status int, want ...string) {
	t.Helper()
	var out strings.Builder
	got := 0
	if err := checkStart(t.Context(), &cli.Env{Stdout: &out, Stderr: &out}, serveOptions{},
		changed(o, changes)); err != nil {
		got = err.(*cli.Exit).Code
	}
	has := func(part string) bool { return strings.Contains(out.String(), part) }
	ok := got == status && !has("s3cret") && has(peersNotReached) == strings.Contains(fmt.Sprint(want), peersNotReached)
	for _, part := range want {
		ok = ok && has(part)
	}
	if !ok {
		t.Errorf("%s node with %v: want status %d and %q, got %d:\n%s", o.Properties["process.roles"], changes, status,
			want, got, &out)
	}
}

func expectMistakesToFail(t *testing.T, ca *certs.Certificate, o broker.Options) {
	t.Helper()
	roles, other := o.Properties["process.roles"], certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
	const voter, self = "voter 1 at 127.0.0.1:9101: ", "this node at "
	expectCheck(t, o, nil, 0, "accepted: voter 1", "accepted: voter 2")
	expectCheck(t, o, props{controllerLogin: scramLogin("node", "s3cret2")}, 1, voter, controllerLogin)
	expectCheck(t, o, props{controllerLogin: scramLogin("alice", "s3cret")}, 1, "at 127.0.0.1:910", "ClusterAction",
		"super.users")
	expectCheck(t, o, other.Settings(t, certs.PEM, nil), 1, voter, "ssl.truststore.location")
	expectCheck(t, o, ca.Settings(t, certs.PEM, other.Issue(t, "node")), 1, voter, "ssl.keystore.location")
	expectCheck(t, o, plaintextController, 1, voter, "CONTROLLER in "+protocolMap)
	expectCheck(t, o, props{"sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
		"listener.name.controller.sasl.enabled.mechanisms":        "SCRAM-SHA-512",
		"listener.name.controller.scram-sha-512.sasl.jaas.config": scramLogin("node", "s3cret")}, 1, voter,
		"sasl.mechanism.controller.protocol")
	expectCheck(t, o, props{"super.users": "User:admin"}, 1, self, "User:node", "super.users")
	expectCheck(t, o, ca.Settings(t, certs.PEM, ca.Issue(t, "node", func(r *certs.Request) { r.IPAddresses = nil })), 1,
		self, "not valid for 127.0.0.1")
	expectCheck(t, o, props{staticVoters: wrongPorts}, 1, "is running at 127.0.0.1:9101", staticVoters)
	if roles != "broker" {
		expectCheck(t, o, props{staticVoters: "0@127.0.0.1:9100,1@127.0.0.1:9102,2@127.0.0.1:9302"}, 1,
			"node 2 is listening there", "belongs to a broker's listener")
	}
	if roles != "controller" {
		expectCheck(t, o, props{brokerLogin: scramLogin("node", "s3cret2")}, 1, "broker 1 at 127.0.0.1:9301: ", brokerLogin)
		expectCheck(t, o, props{brokerLogin: scramLogin("alice", "s3cret")}, 1, "super.users on broker 1")
	}
}

func TestCheckPeersFindsMistakes(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca := certs.NewCA(t)
		nodes := securedTrio(t, ca)
		nodes.Start()
		time.Sleep(time.Second)
		o := nodes[0].Options
		state := func() string {
			m := brokertest.MetricsPage(t, nodes[1].Broker).Samples
			return fmt.Sprint(m["tidemark_quorum_epoch"], must.Value(nodes[1].Admin().Metadata(t.Context())).Brokers)
		}
		joining := newBrokerOf(t, o)
		defer brokertest.Stop(t, must.Value(brokertest.TryStart(t, joining)))
		time.Sleep(time.Second)
		before := state()
		expectMistakesToFail(t, ca, o)
		expectMistakesToFail(t, ca, joining)
		expectCheck(t, o, props{"super.users": "User:admin;User:alice"}, 1, "CONTROLLER would deny User:node")
		const keystore = "listener.name.internal.ssl.keystore.location"
		other := certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
		untrusted := props{keystore: other.Settings(t, certs.PEM, other.Issue(t, "node"))["ssl.keystore.location"]}
		expectCheck(t, o, untrusted, 1, "this node at ", keystore)
		expectCheck(t, joining, untrusted, 1, "this node at ", keystore)

		if after := state(); after != before {
			t.Errorf("the checks changed the cluster from %s to %s", before, after)
		}
		nodes[0].Stop()
		time.Sleep(5 * time.Second)
		expectMistakesToFail(t, ca, o)
		expectCheck(t, o, untrusted, 1, "this node at ", keystore, "broker 1 would not connect")
		expectCheck(t, o, props{"super.users": "User:admin;User:alice"}, 1, "CONTROLLER would deny User:node")
		// Only this node trusts the new CA.
		untrusted["ssl.truststore.location"] = certs.File(t, append(ca.PEM(), other.PEM()...))
		expectCheck(t, o, untrusted, 1, "broker 1 would not connect")
		expectMistakesToFail(t, ca, changed(o, props{"process.roles": "controller",
			"listeners": "CONTROLLER://127.0.0.1:9100"}))

		expectCheck(t, newBrokerOf(t, o), props{config.MembershipKey: "standby", "super.users": "User:admin", "node.id": "8",
			"listeners": "INTERNAL://127.0.0.1:9308", brokertest.AdminKey: "127.0.0.1:9208",
			staticVoters: "1@127.0.0.1:9101,2@127.0.0.1:9102"}, 0, peersNotReached, "accepted: broker 1")

		// A node with a new disk gets the brokers from the quorum.
		dir := t.TempDir()
		expectCheck(t, o, props{"log.dirs": dir}, 0, "accepted: broker 1")
		expectCheck(t, o, props{"log.dirs": dir, brokerLogin: scramLogin("node", "x")}, 1, brokerLogin)
		expectCheck(t, o, props{"log.dirs": dir, staticVoters: wrongPorts}, 0, peersNotReached)
		must.Succeed(t, checkpoint.WriteMetaProperties(vfs.OS(), dir+"/meta.properties",
			checkpoint.MetaProperties{ClusterID: ids.New().String(), DirectoryID: ids.New()}, time.Now()))
		expectCheck(t, o, props{"log.dirs": dir}, 1, "voter 1", "cluster.id")

		// The stopped node's copy of the metadata lacks this ACL.
		must.Value(nodes[1].Admin().CreateACLs(t.Context(),
			kadm.NewACLs().Clusters().Allow("User:alice").AllowHosts("127.0.0.1").Operations(kadm.OpClusterAction)))
		time.Sleep(time.Second)
		expectCheck(t, o, props{brokerLogin: scramLogin("alice", "s3cret")}, 0)
	})
}

func TestCheckPeersWithCertificatesAndPlain(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		const key = "listener.name.internal.plain.sasl.jaas.config"
		const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="s3cret"`
		ca := certs.NewCA(t)
		nodes := securedTrio(t, ca)
		for _, n := range nodes {
			n.Options = changed(n.Options, props{protocolMap: "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SSL",
				"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
				key: login + ` user_node="s3cret";`, "super.users": "User:node;User:CN=node"})
		}
		o := nodes[0].Options
		expectCheck(t, o, nil, 0, peersNotReached)
		nodes.Start()
		time.Sleep(time.Second)
		expectCheck(t, o, nil, 0)
		expectCheck(t, o, ca.Settings(t, certs.PEM, ca.Issue(t, "other")), 1, "super.users on voter 1")
		expectCheck(t, o, props{"listener.name.controller.ssl.client.auth": ""}, 1, "User:ANONYMOUS",
			"ssl.client.auth")
		expectCheck(t, o, props{key: login + ` user_node="x";`}, 1, "this node at", key)
	})
}

func TestCheckWarnsIfOnlyOtherNodesAreSuperUsers(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca := certs.NewCA(t)
		nodes := securedTrio(t, ca)
		for id, n := range nodes {
			own := ca.Settings(t, certs.PEM, ca.Issue(t, fmt.Sprint("node", id)))
			maps.Copy(own, props{protocolMap: "PLAINTEXT:PLAINTEXT,INTERNAL:SSL,CONTROLLER:SSL", "ssl.client.auth": "required",
				"super.users": fmt.Sprintf("User:CN=node%d;User:CN=node%d", (id+1)%3, (id+2)%3)})
			n.Options = changed(n.Options, own)
		}
		nodes.Start()
		time.Sleep(time.Second)
		o := nodes[0].Options
		expectCheck(t, o, nil, 0, "warning: this node at", "User:CN=node0")
		expectCheck(t, o, props{"super.users": "User:CN=node1"}, 1, "super.users on this node")
		nodes[0].Stop()
		time.Sleep(5 * time.Second)
		expectCheck(t, o, nil, 0, "warning: this node at", "User:CN=node0")
		for _, users := range []string{"User:CN=node0;User:CN=node1", "User:admin;User:CN=node1"} {
			expectCheck(t, o, props{"super.users": users}, 1, "User:CN=node2", "which voter 2 needs")
		}
	})
}

func TestCheckPassesChangesThatThePeersAccept(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca, other := certs.NewCA(t), certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
		nodes := securedTrio(t, ca)
		for _, n := range nodes[1:] {
			n.Options = changed(n.Options, props{"super.users": "User:node;User:alice",
				"ssl.truststore.location": certs.File(t, append(ca.PEM(), other.PEM()...))})
		}
		nodes.Start()
		time.Sleep(time.Second)
		o := nodes[0].Options
		expectCheck(t, o, props{brokerLogin: scramLogin("alice", "s3cret")}, 0, mayRejectPeers)
		const keystore = "listener.name.internal.ssl.keystore.location"
		o = changed(o, props{keystore: other.Settings(t, certs.PEM, other.Issue(t, "node"))["ssl.keystore.location"]})
		expectCheck(t, o, nil, 0, mayRejectPeers)
		// The warning about the certificate does not end the check of that listener.
		expectCheck(t, o, props{"super.users": "User:alice"}, 1, "INTERNAL would deny User:node")
	})
}

func TestCheckWarnsIfOnlyOtherNodesAreTrusted(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="n%d" password="s3cret"` +
			` user_n%d="s3cret" user_n%d="s3cret";`
		nodes := securedTrio(t, certs.NewCA(t))
		var stores [3]props
		for id := range stores {
			ca := certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = fmt.Sprint("CA ", id) })
			stores[id] = ca.Settings(t, certs.PEM, ca.Issue(t, "node"))
		}
		caOf := func(id int) string { return string(must.Value(os.ReadFile(stores[id%3]["ssl.truststore.location"]))) }
		for id, n := range nodes {
			n.Options = changed(changed(n.Options, stores[id]), props{
				protocolMap: "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SSL", "authorizer.class.name": "",
				"ssl.truststore.location": "", "ssl.truststore.certificates": caOf(id+1) + caOf(id+2),
				"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
				"listener.name.internal.plain.sasl.jaas.config": fmt.Sprintf(login, id, (id+1)%3, (id+2)%3)})
		}
		nodes.Start()
		time.Sleep(time.Second)
		expectCheck(t, nodes[0].Options, nil, 0, "accepted: voter 1", "accepted: broker 1", "own keystore and truststore",
			"own credentials", mayRejectPeers)
	})
}

func TestCheckPeersThatAreNotReady(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := securedTrio(t, certs.NewCA(t))
		o := nodes[0].Options
		expectCheck(t, o, nil, 0, "OK: the node can start; "+peersNotReached+": voter 1 at 127.0.0.1:9101, voter 2")
		expectCheck(t, newBrokerOf(t, o), nil, 2, "INCOMPLETE", peersNotReached)
		var out strings.Builder
		must.Succeed(t, checkStart(t.Context(), &cli.Env{Stderr: &out}, serveOptions{format: "json"}, o))
		if !strings.Contains(out.String(), `"peer":"voter 1","address":"127.0.0.1:9101","result":"not reached"`) ||
			!strings.HasSuffix(out.String(), `"status":0,"error":null,"peers_not_reached":2}`+"\n") {
			t.Error(&out)
		}

		unserved := must.Value(brokertest.NetworkOf(t).Listen(t.Context(), nodes[2].Address))
		expectCheck(t, o, nil, 0, peersNotReached, "does not respond within 5s")
		must.Succeed(t, unserved.Close())

		for _, cluster := range []string{"", ids.New().String()} {
			o.ClusterID, nodes[1].ClusterID, nodes[2].ClusterID, nodes[1].FirstUsers = cluster, cluster, cluster, nil
			nodes[1:].Launch()
			time.Sleep(5 * time.Second)
			expectCheck(t, o, nil, 0, peersNotReached, "has not loaded the cluster's SCRAM users")
			expectCheck(t, o, props{controllerLogin: scramLogin("alice", "s3cret")}, 0, peersNotReached, "loaded the ACLs")
			expectCheck(t, o, props{controllerLogin: scramLogin("node", "x")}, 1, controllerLogin)
			nodes.Stop()
		}
	})
}

func TestCheckPeersInADynamicQuorum(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca := certs.NewCA(t)
		nodes := securedTrio(t, ca)
		n, formatted := nodes[0], vfs.NewMem()
		n.FS = formatted
		nodes.FormatDynamic(nodes, nodes[0].Address+","+nodes[1].Address)
		n.FS = vfs.OS()
		must.Succeed(t, os.Mkdir(n.Properties["log.dirs"]+"/__cluster_metadata-0", 0o700))
		const voters = "/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
		for _, name := range []string{"/meta.properties", voters} {
			data := must.Value(vfs.ReadFile(formatted, "/data"+name))
			must.Succeed(t, os.WriteFile(n.Properties["log.dirs"]+name, data, 0o600))
		}
		maps.Copy(nodes[1].Properties, ca.Settings(t, certs.PEM,
			ca.Issue(t, "node", func(r *certs.Request) { r.DNSNames = nil })))
		nodes.Start()
		time.Sleep(time.Second)
		for _, o := range []broker.Options{n.Options, newBrokerOf(t, n.Options)} {
			expectCheck(t, o, nil, 0, "accepted: voter 1", "accepted: voter 2", "accepted: broker 2")
			expectCheck(t, o, props{controllerLogin: scramLogin("node", "x")}, 1, controllerLogin)
			expectCheck(t, o, props{"controller.quorum.bootstrap.servers": "127.0.0.1:9102,localhost:9101"}, 1,
				"not valid for localhost", "controller.quorum.bootstrap.servers")
		}
		nodes[2].Stop()
		time.Sleep(5 * time.Second)
		expectCheck(t, n.Options, nil, 0, peersNotReached+": voter 2 at 127.0.0.1:9102, broker 2")
	})
}

func TestCheckPeersDuringASwitchToSecureListeners(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		root := t.TempDir()
		nodes := securedTrio(t, certs.NewCA(t))
		var stages [4][3]broker.Options
		for id, n := range nodes {
			n.FS, n.Properties["log.dirs"] = vfs.OS(), fmt.Sprint(root, "/", id)
			old := fmt.Sprintf("PLAINTEXT://127.0.0.1:%d,OLD://127.0.0.1:%d", 9400+id, 9500+id)
			secure := fmt.Sprintf("INTERNAL://127.0.0.1:%d,CONTROLLER://%s", 9300+id, n.Address)
			stages[3][id] = changed(n.Options, props{"listeners": secure, "super.users": "User:node"})
			stages[2][id] = changed(stages[3][id], props{"listeners": old + "," + secure, "authorizer.class.name": "",
				"controller.listener.names": "CONTROLLER,OLD"})
			stages[1][id] = changed(stages[2][id], props{"controller.listener.names": "OLD,CONTROLLER",
				"inter.broker.listener.name": "PLAINTEXT", staticVoters: "0@127.0.0.1:9500,1@127.0.0.1:9501,2@127.0.0.1:9502"})
			stages[0][id] = changed(stages[1][id], props{"listeners": old, "controller.listener.names": "OLD"})
			n.Options = stages[0][id]
		}
		nodes.Start()
		time.Sleep(time.Second)
		expectCheck(t, stages[2][0], props{"inter.broker.listener.name": "PLAINTEXT"}, 1, "is running at 127.0.0.1:9501")
		for _, stage := range stages[1:] {
			for id, n := range nodes {
				expectCheck(t, stage[id], nil, 0)
				n.Stop()
				expectCheck(t, stage[id], nil, 0)
				n.Options = stage[id]
				nodes[id : id+1].Start()
				time.Sleep(2 * time.Second)
			}
		}
	})
}

func TestWhyOnARejectedVoter(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		const token = "0123456789abcdef"
		nodes := securedTrio(t, certs.NewCA(t))
		nodes[0].Properties[brokertest.AdminTokenKey] = certs.File(t, []byte(token))
		nodes.Start()
		n, o := nodes[0], nodes[0].Options
		for reason, mistake := range map[string]props{
			"SASL_AUTHENTICATION_FAILED": {controllerLogin: scramLogin("node", "x")},
			"TLS handshake":              certs.NewCA(t).Settings(t, certs.PEM, nil),
			"security protocol":          plaintextController,
			"refused":                    {staticVoters: wrongPorts},
		} {
			n.Stop()
			n.Options = changed(o, mistake)
			n.Launch()
			time.Sleep(5 * time.Second)
			request := must.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:9200/why", nil))
			request.Header.Set("Authorization", "Bearer "+token)
			response := must.Value(brokertest.HTTPClient(t).Do(request))
			report := string(must.Value(io.ReadAll(response.Body)))
			must.Succeed(t, response.Body.Close())
			if !strings.Contains(report, reason) || !strings.Contains(report, "may have a quorum without this node") ||
				strings.Contains(report, "Too few") || strings.Contains(report, "no leader, ISR or topic can change") {
				t.Errorf("%s: %s", reason, report)
			}
		}
	})
}
