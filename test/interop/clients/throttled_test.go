//go:build oracle

package clients

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/must"
)

// throttled produces and consumes about 95 KB under quotas of 40 KB a second, as a user named after the client. The
// consumer gets empty responses and must still read every record once. Kafka would never deliver the larger batches.
func (r *loginRun) throttled(t *testing.T, b *securedBroker) {
	name, topic, sent := r.name, r.name+"-throttled", clients.Values("throttled", 0, 300)
	_, err := b.checker.Admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	must.Succeed(t, err)
	_, err = b.checker.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 4e4}, {Key: "consumer_byte_rate", Value: 4e4}}}})
	must.Succeed(t, err)
	r.Call(t, clients.Request{Do: "login", Login: &clients.Login{Addr: b.addrs["SASL_PLAINTEXT"],
		Protocol:  "SASL_PLAINTEXT",
		Mechanism: "PLAIN", User: name, Secret: password}})
	r.Call(t, clients.Request{Do: "producer", ID: topic})
	r.Call(t, clients.Request{Do: "produce", ID: topic, Topic: topic, Values: sent})
	r.Call(t, clients.Request{Do: "close", ID: topic})
	began := time.Now()
	r.Call(t, clients.Request{Do: "consumer", ID: topic, Group: topic, Topics: []string{topic}})
	if got := clients.ValuesOf(r.PollUntil(t, topic, clients.AtLeast(len(sent)))); !slices.Equal(got, sent) {
		t.Errorf("read %q, sent %q", got, sent)
	}
	if took := time.Since(began); took < 900*time.Millisecond {
		t.Errorf("read everything in %v, which the quota does not admit", took)
	}
	r.Call(t, clients.Request{Do: "close", ID: topic})
}
