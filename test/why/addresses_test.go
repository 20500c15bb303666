package why_test

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/simnet"
)

// advertise starts or restarts a broker whose second listener has the given address.
func (w *fixture) advertise(address string, settings ...string) {
	if w.node != nil {
		w.node.Stop(w)
	}
	w.question = why.Question{}
	w.startNode(append([]string{"listeners=IN://:9092,OUT://:9094,CONTROLLER://:9093", "inter.broker.listener.name=IN",
		"listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"advertised.listeners=IN://" + w.host.Addr(9092) + ",OUT://" + address}, settings...)...)
	w.address = w.host.Addr(9092)
}

// remote returns a client of the second listener on another host.
func (w *fixture) remote(options ...kgo.Opt) *kgo.Client {
	return w.client(append([]kgo.Opt{kgo.SeedBrokers(w.host.Addr(9094)), kgo.MetadataMinAge(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return time.Second }), kgo.DisableIdempotentWrite(),
		kgo.AllowAutoTopicCreation(), kgo.Dialer(w.host.Network().Client().DialContext)}, options...)...)
}

// produceRemotely tries for 40 seconds.
func (w *fixture) produceRemotely(options ...kgo.Opt) error {
	c := w.remote(options...)
	defer c.Close()
	defer time.AfterFunc(40*time.Second, c.Close).Stop()
	return c.ProduceSync(w.Context(), &kgo.Record{Topic: w.topic}).FirstErr()
}

func TestWrongAdvertisedAddress(t *testing.T) {
	for address, says := range map[string]string{"127.0.0.1:9094": "loopback", "3f9a1c:9094": "cannot resolve or reach",
		"node1:9092": "belongs to listener IN"} {
		simulate(t, true, func(t *testing.T, w *fixture) {
			w.advertise(address)
			w.must(w.tryCreate(1))
			if w.produceRemotely() != nil {
				w.node.AwaitLog(t, "does not reach its advertised address")
			}
			w.wantAlarm("advertised-address", address, says, "advertised.listeners")
			w.advertise("node1:9094")
			w.must(w.produceRemotely())
			time.Sleep(20 * time.Second)
			w.wantNoAlarm()
		})
	}
}

func TestMappedPortAndMonitorsRaiseNoAlarm(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.advertise("localhost:9092")
		w.must(w.tryCreate(1))
		poll := func(id string, times int, interval time.Duration, autoCreate bool) {
			seed := w.remote(kgo.ClientID(id)).SeedBrokers()[0]
			repeat(times, interval, func() {
				w.done(seed.Request(w.Context(), &kmsg.MetadataRequest{AllowAutoTopicCreation: autoCreate,
					Topics: []kmsg.MetadataRequestTopic{{Topic: &w.topic}}}))
			})
			w.wantNoAlarm()
		}
		poll("monitor", 30, time.Second, false)
		poll("health check", 10, 5*time.Second, true)
		w.must(w.produceRemotely(kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
			return w.host.Network().Client().DialContext(ctx, network, "node1:9094")
		})))
		poll("app", 30, time.Second, true)
		w.awaitResponse("about=cluster", `"findings":[]`)
		if strings.Contains(w.node.Log(), "check advertised.listeners") {
			t.Error("the log has a warning")
		}
	})
}

// lookUp sends a producer's Metadata request to the bootstrap server.
func (w *fixture) lookUp(c *kgo.Client, topics ...string) {
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{}}
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	w.done(c.SeedBrokers()[0].Request(w.Context(), request))
}

func TestClientThatGivesUpEarlyIsReported(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.advertise("3f9a1c:9094")
		w.must(w.tryCreate(1))
		c := w.remote(kgo.ClientID("producer-1"))
		w.lookUp(c)
		time.Sleep(11 * time.Second)
		w.awaitResponse("", "has looked up the brokers on listener OUT")
		w.wantNoAlarm()
		repeat(5, time.Second, func() { w.lookUp(c, w.topic) })
		w.wantAlarm("advertised-address", "3f9a1c:9094", "cannot resolve or reach")
	})
}

// Each run of "kcat -L -t" sends two requests.
func TestHealthCheckWithSeveralRequestsIsNotReported(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.advertise("node1:9094", "auto.create.topics.enable=true")
		c := w.remote()
		repeat(10, 5*time.Second, func() {
			for _, topic := range []string{"a", "a", "b", "b", "c", "c"} {
				w.lookUp(c, topic)
			}
		})
		w.awaitResponse("", `"findings":[]`)
		w.wantNoAlarm()
		if strings.Contains(w.node.Log(), "check advertised.listeners") {
			t.Error("the log has a warning")
		}
	})
}

func TestSkippedAddressCheckIsStated(t *testing.T) {
	m := newMadeUp(t)
	m.Image = m.delta.Image()
	m.Nodes[1].ClientHosts.Complete, m.Nodes[3].ClientHosts.Complete = true, true
	got := why.DiagnoseSurvey(&m.Cluster, why.Question{}).Limits
	if len(got) != 1 || !strings.Contains(got[0], "whether clients reach broker 2") {
		t.Errorf("got %q", got)
	}
}

func TestAddressMistakesInACluster(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		on := func(host string) *fixture { return newFixture(t, true).on(nw.Host(host)) }
		zero, one, two := on("node0"), on("node1"), on("node2")
		const voters = "controller.quorum.voters=0@node0:9093"
		zero.startNode("listeners=CONTROLLER://node0:9093", "advertised.listeners=CONTROLLER://node0:9093",
			"process.roles=controller", "node.id=0", voters)
		restart := func(w *fixture, address string, more ...string) {
			w.advertise(address, append([]string{"listeners=IN://:9092,OUT://:9094", "process.roles=broker", voters,
				"node.id=" + strings.TrimPrefix(w.host.Name, "node")}, more...)...)
			time.Sleep(5 * time.Second)
		}
		restart(one, "node1:9094")
		restart(two, "node1:9094")
		_ = one.tryCreate(3)
		two.awaitResponse("topic=orders", "INVALID_REPLICATION_FACTOR") // the error of a forwarded request
		one.createOn(one.topic, 2)
		one.admin = kadm.NewClient(one.client())
		one.alter(one.topic, "min.insync.replicas", "1")
		one.wantAlarm("advertised-address", "[1 2] all advertise node1:9094")
		_ = one.produceRemotely()
		two.wantAlarm("advertised-address", "to broker 1 instead of broker 2")
		one.node.AwaitLog(t, "requests for another broker")

		restart(two, "typo:9094")
		_ = one.produceRemotely()
		one.wantAlarm("advertised-address", "typo:9094 for broker 2")
		restart(two, "", "listeners=IN://:9092", "advertised.listeners=IN://node2:9092")
		one.wantAlarm("advertised-address", "OUT exists on the brokers [1], but not on [2]")
		restart(two, "node2:9094", "listener.security.protocol.map=IN:PLAINTEXT,OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "listener.name.out.plain.sasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;")
		one.wantAlarm("advertised-address", "different security protocol on the brokers [2]")
		restart(two, "node2:9094")
		one.must(one.produceRemotely())
		one.wantNoAlarm()
	})
}

func TestCertificateWithoutTheAdvertisedHost(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		ca := certs.NewCA(t)
		start := func(name string) {
			settings := []string{"listener.security.protocol.map=IN:PLAINTEXT,OUT:SSL,CONTROLLER:PLAINTEXT"}
			leaf := ca.Issue(t, "broker", func(r *certs.Request) { r.DNSNames = []string{name} })
			for key, value := range ca.Settings(t, certs.PEM, leaf) {
				settings = append(settings, key+"="+value)
			}
			w.advertise("node1:9094", settings...)
		}
		connect := func() error {
			conn, err := w.network.DialContext(w.Context(), "tcp", "node1:9094")
			w.must(err)
			defer conn.Close()
			config := ca.ClientConfig(nil)
			config.ServerName = "node1"
			return tls.Client(conn, config).HandshakeContext(w.Context())
		}
		start("other")
		w.node.AwaitLog(t, "certificate is not valid for the advertised host")
		w.wantAlarm("certificate-name", "host node1", "valid for other")
		repeat(3, time.Second, func() { _ = connect() })
		w.wantAlarm("refused-connection", "probably rejected the broker's certificate")
		start("node1")
		w.must(connect())
		w.wantNoAlarm()
	})
}
