package broker_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

func TestConsoleOnAController(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		controller := brokertest.Start(t, t.TempDir(), map[string]string{"process.roles": "controller", "node.id": "1",
			"listeners": "CONTROLLER://127.0.0.1:0", "controller.listener.names": "CONTROLLER",
			"controller.quorum.bootstrap.servers": "127.0.0.1:0"})
		b := brokertest.Start(t, t.TempDir(), map[string]string{"process.roles": "broker", "node.id": "2",
			"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": controller.Addresses()[0],
			"log.retention.bytes":              "7340032",
			"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1"})
		brokertest.LedgerClient(t, b).CreateTopic(t, "orders", 1, "retention.ms", "86400000")
		c := brokertest.Client(t, b)
		brokertest.ProduceValues(t, c, "orders", 0, 10)
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 3, -1)
		eventually.NoError(t, func() error { return kadm.NewClient(c).CommitAllOffsets(t.Context(), "billing", offsets) })

		for query, texts := range map[string][]string{
			"":                             {"<b>1 of 1</b>", "<b>node 1</b>", `title="of group billing">7<`},
			"view=nodes":                   {b.Addresses()[0], "active controller", "of logs in"},
			"group=billing":                {`data-l="High watermark">10<`, `data-l="Lag">7<`},
			"topic=orders&view=partitions": {`data-l="High watermark">10<`},
			"topic=orders&view=configs":    {"86400000", "7.0 MiB", "log.retention.bytes", "values on broker 2"},
		} {
			eventually.NoError(t, func() error {
				status, page := brokertest.Get(t, controller, "/?"+query)
				for _, text := range texts {
					if status != http.StatusOK || !strings.Contains(page, text) {
						_, content, _ := strings.Cut(page, "<main>")
						return fmt.Errorf("%s: status %d, want %q in %s", query, status, text, content)
					}
				}
				return nil
			})
		}
	})
}
