//go:build oracle

package page

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

func connect(t *testing.T, addr string, more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(2500), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.RequestTimeoutOverhead(2*time.Minute), kgo.RetryTimeout(3*time.Minute))...)
	must.Succeed(t, err)
	t.Cleanup(c.Close)
	return c
}

// traffic returns about n records over the last 22 hours, with a daily rhythm and a pause. The other gaps are bounded,
// because the bars depend on the time of day, and the narrow ones that the cases open must not be empty.
func traffic(topic string, partition int32, n int, now time.Time) (records []*kgo.Record) {
	random := rand.New(rand.NewPCG(1, uint64(partition)))
	meanGap := 22 / float64(n)
	for hours := -22.0; hours < 0; hours += (0.5 + random.Float64()) * meanGap / (1 + 0.6*math.Sin(hours/3.2)) {
		if -9 < hours && hours < -8 {
			continue
		}
		padding := ""
		if hours < -0.1 { // the newest records appear in the manual's screenshot
			padding = fmt.Sprintf(`,"note":"%0200d"`, 0)
		}
		records = append(records, &kgo.Record{Topic: topic, Partition: partition,
			Timestamp: now.Add(time.Duration(hours * float64(time.Hour))),
			Key:       fmt.Appendf(nil, "customer-%d", random.IntN(9000)),
			Value: fmt.Appendf(nil, `{"order":%d,"status":"paid","amount":%.2f,"currency":"EUR"%s}`,
				len(records), 200*random.Float64(), padding)})
	}
	return records
}

// fill writes the topics of a small shop. It returns an address at which each request produces its query to "mails".
func fill(t *testing.T, addr string) string {
	admin, c, now := ledger.Dial(t, addr), connect(t, addr), time.Now()
	produce := func(c *kgo.Client, records ...*kgo.Record) {
		must.Succeed(t, c.ProduceSync(t.Context(), records...).FirstErr())
	}
	admin.CreateTopic(t, "orders", 2, "internal.segment.bytes", "500000", "retention.ms", "86400000")
	produce(c, traffic("orders", 1, 9000, now)...)
	orders := traffic("orders", 0, 15000, now)
	open := len(orders) - 500
	produce(c, orders[:open]...)
	holder := connect(t, addr, kgo.TransactionalID("orders-7"), kgo.TransactionTimeout(2*time.Hour))
	must.Succeed(t, holder.BeginTransaction())
	produce(holder, orders[open])
	produce(c, orders[open+1:]...)
	for group, offset := range map[string]int{"billing": open - 5000, "search": len(orders)} {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, int64(offset), -1)
		must.Succeed(t, kadm.NewClient(c).CommitAllOffsets(t.Context(), group, offsets))
	}
	for topic, n := range map[string]int{"payments": 4000, "sensors": 6000, "mails": 100} {
		admin.CreateTopic(t, topic, 1, "internal.segment.bytes", "300000", "message.timestamp.after.max.ms", "99999999999")
		records := traffic(topic, 0, n, now)
		if topic == "sensors" {
			records[4000].Timestamp, records[1200].Timestamp = now.AddDate(1, 0, 0), records[1500].Timestamp
		}
		if topic == "mails" {
			records = append(records, &kgo.Record{Topic: topic, Timestamp: now, Value: []byte(`{"to": "Zo\u00eb"}`)})
		}
		for i := 0; i < len(records); i += 50 {
			records[i].Key = []byte("<u>vip</u>")
		}
		produce(c, records...)
	}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mail := &kgo.Record{Topic: "mails", Value: []byte(r.FormValue("value"))}
		if err := c.ProduceSync(r.Context(), mail).FirstErr(); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}
