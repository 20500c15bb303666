package broker_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// repeatID asks a node for its id, so many times.
const repeatID noderpc.Kind[int, string] = "test.repeat"

// expectAllRespond lets each node ask each, all at once.
func expectAllRespond(t *testing.T, nodes brokertest.Trio, times int) {
	t.Helper()
	questions := map[int32]int{}
	for _, n := range nodes {
		mux := n.Mux()
		questions[mux.Self()] = times
		repeatID.Handle(mux, func(_ context.Context, times int) (string, error) {
			return strings.Repeat(fmt.Sprint(mux.Self()), times), nil
		})
	}
	for _, n := range nodes {
		eventually.NoError(t, func() error {
			for id, r := range repeatID.CallEach(t.Context(), n.Mux(), questions) {
				if r.Response != strings.Repeat(fmt.Sprint(id), times) {
					return errors.Join(fmt.Errorf("node %d has no answer from node %d", n.Mux().Self(), id), r.Err)
				}
			}
			return nil
		})
	}
}

func expectSilence(t *testing.T, asker *brokertest.VoterNode, node int32, part string) {
	t.Helper()
	eventually.NoError(t, func() error {
		if _, err := repeatID.Call(t.Context(), asker.Mux(), node, 1); !strings.Contains(fmt.Sprint(err), part) {
			return errors.Join(fmt.Errorf("the error lacks %q", part), err)
		}
		return nil
	})
}

func TestCombinedNodesExchangeRPCs(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		nodes.Start()
		expectAllRespond(t, nodes, 1)
		mux := nodes[0].Mux()
		if _, err := noderpc.Kind[int, int]("test.later").Call(t.Context(), mux, 1, 0); !errors.Is(err, noderpc.ErrUnknown) {
			t.Errorf("an unknown question: %v", err)
		}
		repeatID.Handle(nodes[1].Mux(), func(context.Context, int) (string, error) { panic("planted") })
		expectSilence(t, nodes[0], 1, "caused an internal error")

		entered := make(chan struct{})
		repeatID.Handle(nodes[2].Mux(), func(ctx context.Context, _ int) (string, error) {
			close(entered)
			<-ctx.Done()
			return "", ctx.Err()
		})
		var asking sync.WaitGroup
		asking.Go(func() { _, _ = repeatID.Call(t.Context(), mux, 2, 1) })
		<-entered
		nodes[2].Stop()
		asking.Wait()
		expectSilence(t, nodes[0], 2, "nothing listens on")
	})
}

// Node 0 is only a controller, node 1 has both roles, and node 2 is only a broker.
func TestSecuredNodesOfAllRolesExchangeRPCs(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" ` +
			`user_node="secret" user_alice="secret";`
		ca := certs.NewCA(t)
		nodes := brokertest.NewTrio(t, securedController(t, ca, "PLAIN", jaas))
		for i, n := range nodes {
			const forBrokers = "PLAINTEXT://127.0.0.1:0,INNER://127.0.0.1:0"
			own := "CONTROLLER://" + n.Address
			maps.Copy(n.Properties, map[string]string{"allow.everyone.if.no.acl.found": "false",
				"process.roles":                  []string{"controller", "broker,controller", "broker"}[i],
				"listeners":                      []string{own, forBrokers + "," + own, forBrokers}[i],
				"controller.quorum.voters":       "0@" + nodes[0].Address + ",1@" + nodes[1].Address,
				"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INNER:SASL_SSL,CONTROLLER:SASL_SSL"})
			if i > 0 {
				maps.Copy(n.Properties, map[string]string{"inter.broker.listener.name": "INNER",
					"sasl.mechanism.inter.broker.protocol": "PLAIN", "listener.name.inner.plain.sasl.jaas.config": jaas})
			}
		}
		nodes[:2].Start()
		nodes[2].ClusterID = nodes[1].ServedClusterID()
		nodes[2].Launch()
		nodes[2].AwaitReady()
		expectAllRespond(t, nodes, 200_000)

		ask := func(user, address, cluster string, to int32) (*protocol.NodeRPCResponse, error) {
			dialer := peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t)}
			if user != "" {
				dialer.SASL = plain.Auth{User: user, Pass: "secret"}.AsMechanism()
				dialer.TLS = func(host string) *tls.Config {
					c := ca.ClientConfig(nil)
					c.ServerName = host
					return c
				}
			}
			conn := dialer.NewConn(address, proc.Timeout)
			defer conn.Close()
			response, err := conn.RequestPinned(t.Context(), &protocol.NodeRPCRequest{ClusterID: cluster, To: to,
				Payload: protocol.Payload{Kind: string(repeatID), TimeoutMs: 60_000, Body: []byte("1")}})
			answer, _ := response.(*protocol.NodeRPCResponse)
			return answer, err
		}
		cluster, forClients, inner := nodes[1].ServedClusterID(), nodes[1].Addresses()[0], nodes[1].Addresses()[1]
		for name, c := range map[string]struct {
			user, address, cluster string
			to                     int32
			want                   *kerr.Error
		}{
			"a user at a broker":           {"alice", inner, cluster, 1, kerr.ClusterAuthorizationFailed},
			"a user at a controller":       {"alice", nodes[0].Address, cluster, 0, kerr.ClusterAuthorizationFailed},
			"another cluster":              {"node", inner, "other", 1, kerr.InconsistentClusterID},
			"another node":                 {"node", inner, cluster, 2, kerr.InvalidRequest},
			"the voter of a combined node": {"node", nodes[1].Address, cluster, 1, kerr.BrokerNotAvailable},
		} {
			if got, err := ask(c.user, c.address, c.cluster, c.to); err != nil || got.ErrorCode != c.want.Code {
				t.Errorf("%s: %+v, %v", name, got, err)
			}
		}
		if got, err := ask("", forClients, cluster, 1); !errors.Is(err, peer.ErrDisconnected) {
			t.Errorf("a super user on a listener for clients: %+v, %v", got, err)
		}

		repeatID.Handle(nodes[0].Mux(), func(ctx context.Context, times int) (string, error) {
			return repeatID.Call(ctx, nodes[0].Mux(), 2, times)
		})
		expectSilence(t, nodes[1], 0, "does not forward")

		nodes[2].Stop()
		expectSilence(t, nodes[0], 2, "has stopped polling")

		nodes[2].FS = vfs.NewMem()
		maps.Copy(nodes[2].Properties, map[string]string{"node.id": "3", config.MembershipKey: config.Standby})
		nodes[2].Launch()
		nodes[2].AwaitReady()
		expectAllRespond(t, nodes, 1)

		nodes[0].Stop()
		expectSilence(t, nodes[1], 0, "nothing listens on")
		nodes[0].Launch()
		nodes[0].AwaitReady()
		expectAllRespond(t, nodes, 1)
		nodes[2].Stop() // a broker that stops after its controllers waits for them
		nodes[1].Stop()
	})
}
