package broker_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// withLongSessions keeps every broker session from expiring during a test.
func withLongSessions(props map[string]string) map[string]string {
	props["broker.session.timeout.ms"] = "600000"
	return props
}

func TestBrokerJoinsCombinedNode(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		dir, props := t.TempDir(), brokertest.CombinedNode("127.0.0.1:0")
		props["tidemark.admin.listener"] = "127.0.0.1:0"
		brokertest.Stop(t, brokertest.Start(t, dir, nil))
		first := brokertest.Start(t, dir, props)
		second := brokertest.Start(t, t.TempDir(), map[string]string{"process.roles": "broker", "node.id": "2",
			"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": first.Addresses()[1]})
		c := brokertest.Client(t, second, kgo.UnknownTopicRetries(-1))
		must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 2, nil, "a"))
		if err := second.Observer().Await(t.Context(), first.Newest().Image().Offset()); err != nil {
			t.Fatal(err)
		}
		must.Value(c.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).First())
		brokertest.CheckSamples(t, first, brokertest.Samples{"partitions_leaderless": 0, "controller_offline_partitions": 0})
		brokertest.Stop(t, second)
		brokertest.Stop(t, first)

		alone := map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
		_, err := brokertest.TryStart(t, broker.Options{Properties: alone})
		if !strings.Contains(fmt.Sprint(err), config.OpenControllerKey) {
			t.Fatalf("a start as a single node: %v", err)
		}
		if err := os.RemoveAll(filepath.Join(dir, "a-0")); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the first startup gives the voter's directory a new id
			b := brokertest.Start(t, dir, props)
			if p := b.Quorum().Image().Topic("a").Partition(0); p.Leader == 1 {
				t.Errorf("a lost log leads: %+v", p)
			}
			brokertest.CheckSamples(t, b, brokertest.Samples{"partitions_leaderless": 1, "partitions_led": 0})
			eventually.True(t, "the controller's count", func() bool { // it is inactive while it records the new id
				return brokertest.Scrape(t, b)["controller_offline_partitions"] == 1
			})
			brokertest.Stop(t, b)
		}
	})
}
