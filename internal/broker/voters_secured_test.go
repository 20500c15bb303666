package broker_test

import (
	"crypto/tls"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// securedController returns settings with TLS, a login and the authorizer on the controller's listener. Clients need
// no login, and are super users.
func securedController(t *testing.T, ca *certs.Certificate, mechanism, jaas string) map[string]string {
	props := ca.Settings(t, certs.JKS, ca.Issue(t, "node"))
	maps.Copy(props, map[string]string{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL",
		"sasl.enabled.mechanisms": mechanism, "sasl.mechanism.controller.protocol": mechanism,
		"listener.name.controller." + strings.ToLower(mechanism) + ".sasl.jaas.config": jaas,
		"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:node;User:ANONYMOUS",
		"allow.everyone.if.no.acl.found": "true"})
	return props
}

// probeAs returns the error code with which a controller answers the request of a voter, once the login succeeds.
func probeAs(t *testing.T, ca *certs.Certificate, login sasl.Mechanism, address string) (code int16) {
	t.Helper()
	dialer := peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t), SASL: login,
		TLS: func(host string) *tls.Config {
			c := ca.ClientConfig(nil)
			c.ServerName = host
			return c
		}}
	conn := dialer.NewConn(address, proc.Timeout)
	defer conn.Close()
	eventually.NoError(t, func() error {
		answer, err := conn.Request(t.Context(), &protocol.VoterRequest{From: 1})
		if err == nil {
			code = answer.(*protocol.VoterResponse).ErrorCode
		}
		return err
	})
	return code
}

func TestSecuredVotersStartWithoutMetadata(t *testing.T) {
	t.Parallel()
	const credentials = ` required username="node" password="secret"`
	for mechanism, c := range map[string]struct {
		jaas  string
		login func(user string) sasl.Mechanism
	}{
		"PLAIN": {"org.apache.kafka.common.security.plain.PlainLoginModule" + credentials +
			` user_node="secret" user_alice="secret";`,
			func(user string) sasl.Mechanism { return plain.Auth{User: user, Pass: "secret"}.AsMechanism() }},
		"SCRAM-SHA-256": {"org.apache.kafka.common.security.scram.ScramLoginModule" + credentials + ";",
			func(user string) sasl.Mechanism { return scram.Auth{User: user, Pass: "secret"}.AsSha256Mechanism() }},
	} {
		t.Run(mechanism, func(t *testing.T) {
			t.Parallel()
			brokertest.Simulate(t, func(t *testing.T) {
				ca := certs.NewCA(t)
				nodes := brokertest.NewTrio(t, securedController(t, ca, mechanism, c.jaas))
				passes := func(user string) bool { return probeAs(t, ca, c.login(user), nodes[0].Address) == 0 }
				startAll := func(when string) {
					nodes[0].Launch()
					if !passes("node") || passes("alice") {
						t.Errorf("%s, a voter without metadata does not admit just the super user", when)
					}
					nodes[1:].Launch()
					nodes.AwaitReady()
					nodes.AwaitVotes()
				}
				for _, n := range nodes {
					n.FirstUsers = map[string]string{"node": "secret", "alice": "secret"}
				}
				startAll("at the first start")
				nodes.Stop()
				for _, n := range nodes {
					n.FirstUsers = nil
				}
				startAll("after a restart")
				if !passes("alice") {
					t.Error("allow.everyone.if.no.acl.found has no effect after the start")
				}
				acl := kadm.NewACLs().Clusters().Allow("User:bob").AllowHosts().Operations(kadm.OpDescribe)
				must.Value(nodes[0].Admin().CreateACLs(t.Context(), acl))
				eventually.True(t, "the refusal of an ordinary user", func() bool { return !passes("alice") })
			})
		})
	}
}

func TestSecuredSoleControllerGrows(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, securedController(t, certs.NewCA(t), "PLAIN",
			"org.apache.kafka.common.security.plain."+
				`PlainLoginModule required username="node" password="secret" user_node="secret";`))
		nodes.FormatDynamic(nodes[:1], nodes[0].Address+","+nodes[1].Address)
		nodes[1].Properties["controller.quorum.auto.join.enable"] = "true"
		nodes[:2].Start()
		eventually.True(t, "two voters", func() bool { return len(nodes[1].Parts().Controller.Node().Status().Voters) == 2 })
		nodes[:2].Create("a")
	})
}

// The node has no password of its own, and no super user could be it.
func TestSoleControllerNeedsNoLoginToItself(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		props := brokertest.CombinedNode("127.0.0.1:0")
		maps.Copy(props, securedController(t, certs.NewCA(t), "PLAIN",
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`))
		props["super.users"], props["allow.everyone.if.no.acl.found"] = "User:admin", "true"
		b := startNode(t, vfs.NewMem(), props)
		admin := kadm.NewClient(brokertest.Client(t, b, kgo.SeedBrokers(b.Addresses()[0])))
		must.Value(admin.CreateTopic(t.Context(), 1, 1, nil, "a"))
		if b.Quorum().Image().Topic("a") == nil {
			t.Error("the broker does not show a topic that it has confirmed")
		}
	})
}

func TestSecuredVotersCloseTheConnectionsOfADeletedUser(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		ca := certs.NewCA(t)
		nodes := brokertest.NewTrio(t, securedController(t, ca, "SCRAM-SHA-256",
			`org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";`))
		for _, n := range nodes {
			n.FirstUsers = map[string]string{"node": "secret", "alice": "secret"}
		}
		nodes.Start()
		dialer := peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t),
			SASL: scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism(),
			TLS:  func(string) *tls.Config { return ca.ClientConfig(nil) }}
		var conns []*peer.Conn
		for _, n := range nodes {
			conn := dialer.NewConn(n.Address, proc.Timeout)
			defer conn.Close()
			must.Value(conn.Request(t.Context(), kmsg.NewPtrDescribeClusterRequest()))
			conns = append(conns, conn)
		}

		// A controller's listener must not store what the broker would reject.
		response := must.Value(conns[0].Request(t.Context(), &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker,
				ResourceName: "2", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "sasl.enabled.mechanisms", Value: new("PLAIN")}}}}}))
		if r := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != kerr.InvalidRequest.Code {
			t.Errorf("a change of another node's SASL configs has the error code %d", r.ErrorCode)
		}

		remove := func(user string) error {
			return must.Value(nodes[0].Admin().AlterUserSCRAMs(t.Context(),
				[]kadm.DeleteSCRAM{{User: user, Mechanism: kadm.ScramSha256}}, nil)).Error()
		}
		if err := remove("node"); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("the deletion of the controllers' own user: %v", err)
		}
		must.Succeed(t, remove("alice"))
		for _, conn := range conns {
			eventually.True(t, "the end of the connection", func() bool {
				_, err := conn.Request(t.Context(), kmsg.NewPtrDescribeClusterRequest())
				return err != nil
			})
		}
	})
}

func TestUsersOfBrokersCannotBeDeleted(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const mechanism = "SCRAM-SHA-256"
		secure := func(props map[string]string, controllerUser, brokerUser string) map[string]string {
			maps.Copy(props, map[string]string{"sasl.enabled.mechanisms": mechanism,
				"sasl.mechanism.controller.protocol": mechanism, "sasl.mechanism.inter.broker.protocol": mechanism,
				"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,BROKER:SASL_PLAINTEXT",
				"inter.broker.listener.name":     "BROKER", "log.dirs": "/data", "log.index.size.max.bytes": "1024"})
			props["listeners"] += ",BROKER://127.0.0.1:0"
			for listener, user := range map[string]string{"controller": controllerUser, "broker": brokerUser} {
				props["listener.name."+listener+".scram-sha-256.sasl.jaas.config"] = "org.apache.kafka.common.security." +
					`scram.ScramLoginModule required username="` + user + `" password="pw";`
			}
			return props
		}
		first := must.Value(brokertest.TryStart(t, broker.Options{FS: vfs.NewMem(),
			Properties: secure(brokertest.CombinedNode("127.0.0.1:9100"), "one", "one"),
			FirstUsers: map[string]string{"one": "pw", "two": "pw", "replicas": "pw", "alice": "pw"}}))
		t.Cleanup(func() { brokertest.Stop(t, first) })
		second := startNode(t, vfs.NewMem(), secure(brokertest.MemberProperties(t, "127.0.0.1:9100"), "two", "replicas"))
		remove := func(through *broker.Broker, user string) error {
			conn := (&peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t)}).NewConn(through.Addresses()[0],
				proc.Timeout)
			defer conn.Close()
			response := must.Value(conn.Request(t.Context(), &kmsg.AlterUserSCRAMCredentialsRequest{
				Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: 1}}}))
			return kerr.ErrorForCode(response.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode)
		}
		for user, through := range map[string]*broker.Broker{"one": second, "two": first, "replicas": second} {
			if err := remove(through, user); !errors.Is(err, kerr.InvalidRequest) {
				t.Errorf("the deletion of %s: %v", user, err)
			}
		}

		dialer := peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t),
			SASL: scram.Auth{User: "alice", Pass: "pw"}.AsSha256Mechanism()}
		conn := dialer.NewConn(second.Addresses()[1], proc.Timeout)
		defer conn.Close()
		must.Value(conn.Request(t.Context(), kmsg.NewPtrDescribeClusterRequest()))
		must.Succeed(t, remove(first, "alice"))
		eventually.True(t, "the end of the connection to a node without a controller", func() bool {
			_, err := conn.Request(t.Context(), kmsg.NewPtrDescribeClusterRequest())
			return err != nil
		})
	})
}

// Two of three voters must start with the stored value, or there would be no quorum to delete it.
func TestVotersWaitForTheDeletionOfAnUnusableStoredConfig(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"client.ssl.key.password", "controller.ssl.key.password",
		"client.ssl.keystore.location"} {
		t.Run(suffix, func(t *testing.T) {
			t.Parallel()
			brokertest.Simulate(t, func(t *testing.T) {
				ca := certs.NewCA(t)
				props := ca.Settings(t, certs.PEM, ca.Issue(t, "node"))
				props["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CLIENT:SSL,CONTROLLER:SSL"
				props["config.providers"] = "file"
				props["config.providers.file.class"] = "org.apache.kafka.common.config.provider.FileConfigProvider"
				nodes := brokertest.NewTrio(t, props)
				for _, n := range nodes {
					n.Properties["listeners"] += ",CLIENT://127.0.0.1:0"
				}
				nodes.Start()
				key := "listener.name." + suffix
				dialer := peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t),
					TLS: func(string) *tls.Config { return ca.ClientConfig(nil) }}
				alter := func(node string, op kmsg.IncrementalAlterConfigOp, value *string) {
					eventually.True(t, "the change of node "+node, func() bool {
						return slices.ContainsFunc(nodes, func(n *brokertest.VoterNode) bool {
							conn := dialer.NewConn(n.Address, proc.Timeout)
							defer conn.Close()
							response, err := conn.Request(t.Context(), &kmsg.IncrementalAlterConfigsRequest{
								Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceName: node,
									ResourceType: kmsg.ConfigResourceTypeBroker,
									Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
										{Name: key, Op: op, Value: value}}}}})
							return err == nil && response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0
						})
					})
				}
				secret := certs.File(t, []byte("key=pw"))
				value := "${file:" + secret + ":key}"
				if strings.HasSuffix(key, ".location") {
					secret = certs.File(t, must.Value(os.ReadFile(props["ssl.keystore.location"])))
					value = secret
				}
				alter("0", kmsg.IncrementalAlterConfigOpSet, &value)
				alter("1", kmsg.IncrementalAlterConfigOpSet, &value)
				nodes.Create("a")
				nodes.Stop()
				must.Succeed(t, os.Remove(secret))

				nodes.Launch()
				nodes[2].AwaitReady()
				for _, n := range nodes[:2] {
					id := n.Properties["node.id"]
					n.AwaitLine("--entity-name " + id + " --delete-config " + key)
					n.AwaitNotReady("stored")
					alter(id, kmsg.IncrementalAlterConfigOpDelete, nil)
					n.AwaitReady()
				}
			})
		})
	}
}
