//go:build oracle

package clients

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// throttled produces and consumes about 95 KB under quotas of 40 KB a second, as a user named after the client. The
// consumer gets empty responses and must still read every record once. Kafka would never deliver the larger batches.
func (r *run) throttled(t *testing.T, b *guardedBroker) {
	name, topic, sent := r.client.name, r.topic("throttled"), values("throttled", 0, 300)
	_, err := b.judge.admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	must(t, err)
	_, err = b.judge.admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 4e4}, {Key: "consumer_byte_rate", Value: 4e4}}}})
	must(t, err)
	r.call(t, request{Do: "login", Login: &login{Addr: b.Addr("SASL_PLAINTEXT"), Protocol: "SASL_PLAINTEXT",
		Mechanism: "PLAIN", User: name, Secret: password}})
	r.call(t, request{Do: "producer", ID: topic})
	r.call(t, request{Do: "produce", ID: topic, Topic: topic, Values: sent})
	r.call(t, request{Do: "close", ID: topic})
	began := time.Now()
	r.call(t, request{Do: "consumer", ID: topic, Group: topic, Topics: []string{topic}})
	if got := valuesOf(r.pollUntil(t, topic, atLeast(len(sent)))); !slices.Equal(got, sent) {
		t.Errorf("read %q, sent %q", got, sent)
	}
	if took := time.Since(began); took < 900*time.Millisecond {
		t.Errorf("read everything in %v, which the quota does not admit", took)
	}
	r.call(t, request{Do: "close", ID: topic})
}
