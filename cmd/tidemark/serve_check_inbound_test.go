//go:build long

package main

import (
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func TestCheckCoversBrokersOnTheControllerListener(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca, other := certs.NewCA(t), certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
		nodes := securedTrio(t, ca)
		brokerOnly := changed(newBrokerOf(t, nodes[0].Options), props{controllerLogin: scramLogin("alice", "s3cret")})
		for _, n := range nodes {
			n.Options = changed(n.Options, props{"super.users": "User:node;User:alice",
				"ssl.truststore.location": certs.File(t, append(ca.PEM(), other.PEM()...))})
		}
		nodes.Start()
		running := must.Value(brokertest.TryStart(t, brokerOnly))
		time.Sleep(time.Second)
		o := nodes[0].Options
		const keystore = "listener.name.controller.ssl.keystore.location"
		newCA := props{keystore: other.Settings(t, certs.PEM, other.Issue(t, "node"))["ssl.keystore.location"]}
		expectCheck(t, o, nil, 0, "accepted: broker 7")
		expectCheck(t, o, newCA, 1, "broker 7 would not connect to listener CONTROLLER", keystore)
		expectCheck(t, o, props{"super.users": "User:node"}, 1, "CONTROLLER would deny User:alice", "which broker 7 needs")

		dedicated := changed(o, props{"process.roles": "controller", "listeners": "CONTROLLER://127.0.0.1:9100"})
		expectCheck(t, dedicated, newCA, 0, "not checked: whether broker 1, ", "broker 7 can connect")
		brokertest.Stop(t, running)
		expectCheck(t, o, newCA, 0, peersNotReached, "not checked: whether broker 7 can connect to listener CONTROLLER")
	})
}

func TestCheckVerifiesHowABrokerConnects(t *testing.T) {
	for _, voters := range []int{1, 3} {
		brokertest.Simulate(t, func(t *testing.T) {
			const prefix = "listener.name.controller."
			ca, other := certs.NewCA(t), certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
			keystore := func(ca *certs.Certificate, changes ...func(*certs.Request)) string {
				return ca.Settings(t, certs.PEM, ca.Issue(t, "node", changes...))["ssl.keystore.location"]
			}
			nodes := securedTrio(t, ca)[:voters]
			list := strings.Join(strings.Split(nodes[0].Properties[staticVoters], ",")[:voters], ",")
			for _, n := range nodes {
				n.Options = changed(n.Options, props{staticVoters: list, "tidemark.controller.open": "true",
					prefix + "sasl.enabled.mechanisms": "SCRAM-SHA-256,PLAIN",
					prefix + "plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
						`username="node" password="s3cret" user_node="s3cret";`,
					prefix + "ssl.endpoint.identification.algorithm": " ",
					prefix + "ssl.keystore.location":                 keystore(ca, func(r *certs.Request) { r.IPAddresses = nil }),
					prefix + "ssl.truststore.location":               certs.File(t, append(ca.PEM(), other.PEM()...))})
			}
			nodes.Start()
			o := nodes[0].Options
			// Unlike the voters, this broker uses their host name, PLAIN, and a certificate of the other CA.
			defer brokertest.Stop(t, must.Value(brokertest.TryStart(t, changed(newBrokerOf(t, o), props{
				staticVoters: strings.ReplaceAll(list, "127.0.0.1", "localhost"), "sasl.mechanism.controller.protocol": "PLAIN",
				prefix + "ssl.endpoint.identification.algorithm": "", prefix + "ssl.keystore.location": keystore(other)}))))
			time.Sleep(time.Second)

			expectCheck(t, o, nil, 0, "accepted: broker 7")
			expectCheck(t, o, props{prefix + "ssl.truststore.location": ""}, 1, "CONTROLLER would reject broker 7")
			expectCheck(t, o, props{prefix + "ssl.truststore.location": "", prefix + "ssl.client.auth": "requested"}, 0)
			expectCheck(t, o, props{prefix + "sasl.enabled.mechanisms": ""}, 1, "does not enable PLAIN, which broker 7 uses")
			expectCheck(t, o, props{"super.users": "User:admin"}, 1, "CONTROLLER would deny User:node")
			const users = prefix + "plain.sasl.jaas.config"
			expectCheck(t, o, props{users: strings.Replace(o.Properties[users], "user_node", "user_new", 1)}, 1,
				"no PLAIN user node, as which broker 7", users)
			wrongHost := keystore(ca, func(r *certs.Request) { r.DNSNames = []string{"other.test"} })
			expectCheck(t, o, props{prefix + "ssl.keystore.location": wrongHost}, 1, "broker 7 would not connect")
			expectCheck(t, o, plaintextController, 1, "connects to listener CONTROLLER with another security protocol")
		})
	}
}

func TestCheckAcceptsTheNameOfABootstrapServer(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		ca := certs.NewCA(t)
		nodes := securedTrio(t, ca)[:1]
		n, stores := nodes[0], ca.Settings(t, certs.PEM, ca.Issue(t, "node", func(r *certs.Request) { r.IPAddresses = nil }))
		n.Options = changed(n.Options, props{staticVoters: "0@" + n.Address, "tidemark.controller.open": "true",
			"listener.name.controller.ssl.keystore.location": stores["ssl.keystore.location"]})
		nodes.Start()
		defer brokertest.Stop(t, must.Value(brokertest.TryStart(t, changed(newBrokerOf(t, n.Options),
			props{staticVoters: "", "controller.quorum.bootstrap.servers": "localhost:9100"}))))
		time.Sleep(time.Second)
		expectCheck(t, n.Options, nil, 0, "accepted: broker 7")
	})
}

func TestCheckTreatsAnUntrustedBrokerAsAnonymous(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		const truststore = "listener.name.controller.ssl.truststore.location"
		ca, other := certs.NewCA(t), certs.NewCA(t, func(r *certs.Request) { r.Subject.CommonName = "X" })
		nodes := securedTrio(t, ca)
		for _, n := range nodes {
			n.Options = changed(n.Options, props{protocolMap: "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_SSL,CONTROLLER:SSL",
				"listener.name.controller.ssl.client.auth": "requested", "super.users": "User:node;User:CN=node",
				truststore: certs.File(t, append(ca.PEM(), other.PEM()...))})
		}
		nodes.Start()
		o, keystore := nodes[0].Options, other.Settings(t, certs.PEM, other.Issue(t, "node"))["ssl.keystore.location"]
		defer brokertest.Stop(t, must.Value(brokertest.TryStart(t,
			changed(newBrokerOf(t, o), props{"listener.name.controller.ssl.keystore.location": keystore}))))
		time.Sleep(time.Second)
		expectCheck(t, o, nil, 0)
		expectCheck(t, o, props{truststore: ""}, 1, "would deny User:ANONYMOUS", "which broker 7 needs", "ssl.truststore")
	})
}

func TestCheckOfASoleDedicatedController(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := securedTrio(t, certs.NewCA(t))[:1]
		n := nodes[0]
		n.Options = changed(n.Options, props{staticVoters: "0@" + n.Address, "process.roles": "controller",
			"listeners": "CONTROLLER://" + n.Address})
		nodes.Start()
		defer brokertest.Stop(t, must.Value(brokertest.TryStart(t, newBrokerOf(t, n.Options))))
		time.Sleep(time.Second)
		expectCheck(t, n.Options, nil, 0, "not checked: whether broker 7 can connect", "has stopped\n")
		expectCheck(t, n.Options, plaintextController, 0, mayRejectPeers, "broker 7 must change it too")
	})
}
