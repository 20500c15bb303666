//go:build synctests

package reports

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/simnet"
)

func TestProducers(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, roomyDisk, "auto.create.topics.enable=false")
		check(t, n, noKeyForACompactedTopic(t, n), topicIsNotCreated(t, n))
	})
}

// https://github.com/wurstmeister/kafka-docker/issues/100, the last comment
// Records without keys do not arrive, because the topic is compacted.
func noKeyForACompactedTopic(t *testing.T, n *server) report {
	n.createTopic(t, "console", 1, "cleanup.policy=compact")
	client := n.connect(t, kgo.DisableIdempotentWrite())
	send := func() error {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "console", Value: []byte("text")}).FirstErr()
	}
	eventually.True(t, "a refusal", func() bool { return errors.Is(send(), kerr.InvalidRecord) })
	keep(t, pace, func() { _ = send() })
	return report{name: "no key for a compacted topic", about: aboutTopic("console"),
		facts: []string{"console", "refus|reject", `\bkey|compact`}}
}

// https://github.com/MicrosoftDocs/azure-docs/issues/73949
// A producer times out, because its topic does not exist and auto.create.topics.enable is false.
func topicIsNotCreated(t *testing.T, n *server) report {
	request := kmsg.MetadataRequest{AllowAutoTopicCreation: true,
		Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("testtopic")}}}
	client := n.connect(t)
	keep(t, pace, func() { _, _ = request.RequestWith(t.Context(), client.SeedBrokers()[0]) })
	return report{name: "topic is not created", about: aboutTopic("testtopic"),
		facts: []string{"testtopic", `not exist|no (such )?topic|no partition (here )?matches`}}
}

// https://github.com/IBM/sarama/issues/272
// A producer gets the metadata and writes nothing, because it cannot reach the address that the broker advertises.
// There it was a name that does not resolve; here it is a port on which nobody listens.
func TestAdvertisedAddress(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, roomyDisk, "advertised.listeners=PLAINTEXT://node1:1")
		n.createTopic(t, "legacy", 1)
		n.connect(t).Produce(t.Context(), &kgo.Record{Topic: "legacy", Value: []byte("text")}, nil)
		check(t, n, report{name: "unreachable", about: aboutTopic("legacy"), facts: []string{"advertise"}})
	})
}
