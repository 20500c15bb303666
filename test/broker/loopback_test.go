package broker_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/network"
	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

// These tests use the simulated network, which has ::1 even if the machine does not.

func onIPv6(address string) string { return strings.Replace(address, "127.0.0.1", "[::1]", 1) }

// overIPv6 makes a client connect to ::1 instead of 127.0.0.1.
func overIPv6(t *testing.T) kgo.Opt {
	nw := brokertest.NetworkOf(t)
	return kgo.Dialer(func(ctx context.Context, protocol, address string) (net.Conn, error) {
		return nw.DialContext(ctx, protocol, onIPv6(address))
	})
}

func TestLoopbackListenersAcceptIPv6(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "localhost"} {
		brokertest.Simulate(t, func(t *testing.T) {
			props := brokertest.CombinedNode("127.0.0.1:9093")
			props["listeners"] = "PLAINTEXT://" + host + ":0,CONTROLLER://127.0.0.1:9093"
			props["tidemark.admin.listener"] = host + ":0"
			b := brokertest.Start(t, t.TempDir(), props)
			client := ledger.Dial(t, b.Addresses()[0], overIPv6(t))
			brokers := ledger.Ask[*kmsg.MetadataResponse](t, client, kmsg.NewPtrMetadataRequest()).Brokers
			if len(brokers) != 1 || brokers[0].Host != host {
				t.Errorf("a listener on %s advertises %+v", host, brokers)
			}
			must.Value(ledger.Dial(t, b.Addresses()[1], overIPv6(t)).Try(kmsg.NewPtrApiVersionsRequest()))
			page := must.Value(brokertest.HTTPClient(t).Get(onIPv6(b.WebURL())))
			must.Succeed(t, page.Body.Close())
			if page.StatusCode != http.StatusOK {
				t.Errorf("the web UI on ::1: %s", page.Status)
			}
			brokertest.Stop(t, b)
			for _, address := range append(b.Addresses(), brokertest.AdminAddress(b)) {
				must.Succeed(t, brokertest.NetworkOf(t).Probe(t.Context(), onIPv6(address)))
			}
		})
	}
}

func TestACLsForIPv4LoopbackApplyToIPv6(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(), map[string]string{"allow.everyone.if.no.acl.found": "true",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
		admin := kadm.NewClient(brokertest.Client(t, b, overIPv6(t)))
		must.Value(admin.CreateTopics(t.Context(), 1, 1, nil, "allowed", "denied"))
		const user = "User:ANONYMOUS"
		for _, acl := range []*kadm.ACLBuilder{
			kadm.NewACLs().Topics("allowed").Allow(user).AllowHosts("127.0.0.1"),
			kadm.NewACLs().Topics("denied").Allow(user).AllowHosts("*").Deny(user).DenyHosts("127.0.0.1"),
		} {
			must.Value(admin.CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)))
		}
		topics := must.Value(kadm.NewClient(brokertest.Client(t, b, overIPv6(t))).ListTopics(t.Context()))
		if !topics.Has("allowed") || topics.Has("denied") {
			t.Errorf("the client sees the topics %q", topics.Names())
		}
	})
}

func TestBothLoopbackAddressesShareAConnectionLimit(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(),
			map[string]string{"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "127.0.0.1:2"})
		address := b.Addresses()[0]
		for i, to := range []string{onIPv6(address), address, onIPv6(address)} {
			conn := must.Value(brokertest.NetworkOf(t).DialContext(t.Context(), "tcp", to))
			t.Cleanup(func() { _ = conn.Close() })
			must.Succeed(t, conn.SetReadDeadline(time.Now().Add(time.Second)))
			if _, err := conn.Read(make([]byte, 1)); errors.Is(err, io.EOF) != (i == 2) {
				t.Errorf("connection %d, to %s: %v", i, to, err)
			}
		}
	})
}

type withoutIPv6 struct{ network.Network }

func (n withoutIPv6) Probe(ctx context.Context, address string) error {
	if strings.HasPrefix(address, "[") {
		return syscall.EADDRNOTAVAIL
	}
	return n.Network.Probe(ctx, address)
}

func (n withoutIPv6) Listen(ctx context.Context, address string) (net.Listener, error) {
	if err := n.Probe(ctx, address); err != nil {
		return nil, err
	}
	return n.Network.Listen(ctx, address)
}

func TestStartupDoesNotNeedIPv6Loopback(t *testing.T) {
	for name, c := range map[string]struct {
		listener, taken string
		noIPv6          bool
		warnings        int
	}{
		"no IPv6":                   {noIPv6: true},
		"taken client port":         {taken: "[::1]:9092", warnings: 1},
		"taken admin port":          {taken: "[::1]:9464", warnings: 1},
		"listener on the same port": {listener: ",OTHER://[::1]:9092"},
		"listener on the admin's":   {listener: ",OTHER://[::1]:9464"},
	} {
		brokertest.Simulate(t, func(t *testing.T) {
			o := broker.Options{Network: brokertest.NetworkOf(t), Properties: map[string]string{"log.dirs": t.TempDir(),
				"listeners":                      "PLAINTEXT://127.0.0.1:9092" + c.listener,
				"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT"}}
			if c.taken != "" {
				defer must.Value(o.Network.Listen(t.Context(), c.taken)).Close()
			}
			if c.noIPv6 {
				o.Network = withoutIPv6{o.Network}
			}
			for _, run := range []func(broker.Options){
				func(o broker.Options) { must.Value(broker.Check(t.Context(), o)) },
				func(o broker.Options) { brokertest.Stop(t, must.Value(broker.Start(t.Context(), o))) },
			} {
				logged := strings.Join(brokertest.WarningsOf(o, run), "")
				if strings.Count(logged, "::1") != c.warnings {
					t.Errorf("%s: want %d warnings about ::1 in:\n%s", name, c.warnings, logged)
				}
			}
		})
	}
}

func TestCheckOfARunningBrokerOmitsIPv6Loopback(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		o := broker.Options{Network: brokertest.NetworkOf(t),
			Properties: map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:9092"}}
		defer brokertest.Stop(t, must.Value(broker.Start(t.Context(), o)))
		checked := must.Value(broker.Check(t.Context(), o))
		if !brokertest.Skips(checked, "127.0.0.1:9092") || brokertest.Skips(checked, "::1") {
			t.Errorf("skipped %v", checked.Gaps)
		}
	})
}
