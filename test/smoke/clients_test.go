//go:build oracle

package smoke

import (
	"testing"

	"tidemark/test/harness/clients"
)

func TestJavaClientAndLibrdkafka(t *testing.T) {
	t.Parallel()
	clients.Run(t, []clients.Library{
		{
			Name: "java", Title: "Kafka's own (Java)", Start: clients.Java, Codecs: clients.AllCodecs,
			Assignors:  clients.AllAssignors,
			Idempotent: true, Transactions: true, Static: clients.BothProtocols, Pattern: clients.BothProtocols,
		},
		{
			Name: "librdkafka", Title: "confluent-kafka (Python)", Start: clients.Python("librdkafka"),
			Codecs: clients.AllCodecs,
			Assignors: append(clients.ClassicAssignors("range", "roundrobin", "cooperative-sticky"),
				clients.Assignor{Protocol: "consumer", Name: "uniform"}, clients.Assignor{Protocol: "consumer", Name: "range"}),
			Idempotent: true, Transactions: true, Static: clients.BothProtocols, Pattern: clients.BothProtocols,
		},
	})
}
