package broker_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

func TestSearchCoversTheReplicasOfOtherBrokers(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		nodes.Start()
		admin := nodes[0].Admin()
		eventually.NoError(t, func() error {
			_, err := admin.CreateTopic(t.Context(), 3, 1, nil, "spread")
			if errors.Is(err, kerr.TopicAlreadyExists) { // a request is repeated after an election
				return nil
			}
			return err
		})
		producer := brokertest.Client(t, nodes[0].Broker, kgo.SeedBrokers(nodes[0].Addresses()[0]),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		eventually.NoError(t, func() error { // see simulate
			_, _, err := producer.ProducerID(t.Context())
			return err
		})
		for id := range int32(3) {
			eventually.NoError(t, func() error {
				record := &kgo.Record{Topic: "spread", Partition: id, Key: []byte("needle"),
					Value: fmt.Append(nil, "needle-", id)}
				return producer.ProduceSync(t.Context(), record).FirstErr()
			})
		}
		for _, n := range nodes {
			for path, also := range map[string]string{"/?topic=spread&text=needle&node=1": `class="plot"`,
				"/search?view=search&key-equals=needle": "covered 1 topic"} {
				eventually.NoError(t, func() error {
					response, err := brokertest.HTTPClient(t).Get("http://" + brokertest.AdminAddress(n.Broker) + path)
					if err != nil {
						return err
					}
					defer response.Body.Close()
					page, err := io.ReadAll(response.Body)
					for _, want := range []string{"needle-0", "needle-1", "needle-2", "The search is complete", also} {
						if !strings.Contains(string(page), want) {
							return fmt.Errorf("no %q in:\n%s", want, page)
						}
					}
					return err
				})
			}
		}
		for _, n := range nodes {
			if log := n.Log.String(); strings.Contains(log, "needle") || !strings.Contains(log, "client=127.0.0.1") {
				t.Errorf("want the visitor, and no term:\n%s", log)
			}
		}
	})
}
