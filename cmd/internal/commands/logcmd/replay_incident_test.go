package logcmd

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

func TestReplayOfAnIncident(t *testing.T) { replayIncident(newReplayScene(t)) }

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"total","type":"long"},` +
	`{"name":"note","type":"string"}]}`

func avroOrder(total int64, note string) []byte {
	value := binary.AppendVarint([]byte{0, 0, 0, 0, 1}, total)
	return append(binary.AppendVarint(value, int64(len(note))), note...)
}

// order is an event of the incident. A bad one has a negative total.
type order struct {
	event
	bad bool
}

// produceIncident writes an hour of orders that ends 30 minutes ago. From minute 35 to 50, half of them come from a bad
// deployment. 2% are late, 1% are from a clock that is 30 minutes fast, and every fifth transaction is aborted.
func (s *replayScene) produceIncident(rng *rand.Rand) (all []order) {
	const transactions, perTransaction = 40, 100
	s.create("orders", 3)
	s.create("_schemas", 1)
	schema := registered{Subject: "orders-value", Version: 1, ID: 1, Schema: orderSchema}.record()
	s.produce(&kgo.Record{Topic: "_schemas", Key: schema.Key, Value: schema.Value})
	clients := []*kgo.Client{s.dial(kgo.TransactionalID("a"), kgo.ProducerBatchCompression(kgo.NoCompression())),
		s.dial(kgo.TransactionalID("b"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))}
	for txn := range transactions {
		var records []*kgo.Record
		for range perTransaction {
			minute := float64(len(all)) * 60 / (transactions * perTransaction)
			o := order{event{version: "1.41", aborted: txn%5 == 2}, 35 <= minute && minute < 50 && rng.IntN(2) == 0}
			total := 1 + rng.Int64N(1000)
			if o.bad {
				o.version, total = "1.42", -total
			}
			switch n := rng.IntN(100); {
			case n < 2:
				minute -= 20 * rng.Float64()
			case n < 3:
				minute += 30
			}
			key := rng.Int32N(500)
			o.Record = &kgo.Record{Topic: "orders", Partition: key % 3, Key: fmt.Append(nil, "customer-", key),
				Value:     avroOrder(total, fmt.Sprintf("%x", rng.Perm(40))),
				Timestamp: s.now.Add(time.Duration((minute - 90) * float64(time.Minute))).Truncate(time.Millisecond),
				Headers: []kgo.RecordHeader{{Key: "via", Value: []byte{0xff}}, {Key: "version", Value: []byte(o.version)},
					{Key: "via"}, {Key: "", Value: []byte{}}}}
			if special := rng.IntN(50); special < 4 && !o.bad {
				*[]*[]byte{&o.Key, &o.Value}[special/2] = [][]byte{nil, {}}[special%2]
			}
			all, records = append(all, o), append(records, o.Record)
		}
		client := clients[txn%2]
		must.Succeed(s, client.BeginTransaction(), client.ProduceSync(s.Context(), records...).FirstErr(),
			client.EndTransaction(s.Context(), txn%5 != 2))
	}
	return all
}

// replayIncident kills each replay until it succeeds. Meanwhile the clock advances, and the source gets new records.
func replayIncident(s *replayScene) {
	waitForTransactions(s.T)
	rng := rand.New(rand.NewPCG(trial.Seed(s), 0))
	all, start := s.produceIncident(rng), s.now
	selected := func(matches func(order) bool) (records []*kgo.Record) {
		for _, o := range all {
			if age := start.Sub(o.Timestamp); 40*time.Minute < age && age <= 55*time.Minute && !o.aborted && matches(o) {
				records = append(records, o.Record)
			}
		}
		return records
	}
	const window = "--topic orders --from 55m_ago --to 40m_ago "
	good, bad := selected(func(o order) bool { return !o.bad }), selected(func(o order) bool { return o.bad })
	const goodFlags = window + "--header version=1.42 --invert --as orders-good"
	s.expect(goodFlags, 0, "would create topic orders-good with 3 partitions", fmt.Sprint("would write ", len(good)))
	if s.exists("orders-good") {
		s.Fatal("the dry run has created the topic")
	}

	s.create("orders-bad", 5)
	others := s.dial(kgo.TransactionalID("c"))
	aborted := &kgo.Record{Topic: "orders-bad", Partition: 1, Value: []byte("aborted"), Timestamp: start}
	must.Succeed(s, others.BeginTransaction(), others.ProduceSync(s.Context(), aborted).FirstErr())
	for _, flags := range []string{goodFlags, window + `--decode --grep "total":- --as orders-bad`} {
		_, target, _ := strings.Cut(flags, "--as ")
		s.now = start
		kills := 0
		for limit := int64(500); ; limit += rng.Int64N(limit / 2) {
			if _, status := s.replayAndKill(flags+" --apply", limit); status == 0 {
				break
			}
			kills++
			if limit > 10<<20 {
				s.expect(flags+" --apply", 0, "a run that was not killed has failed")
			}
			if s.exists(target) && len(s.read(target)) > 1 { // only then is the selection sure to be saved
				s.now = s.now.Add(time.Minute)
				total := map[string]int64{"orders-good": 1, "orders-bad": -1}[target] // only this replay would select it
				s.produce(&kgo.Record{Topic: "orders", Value: avroOrder(total, ""), Timestamp: start.Add(-45 * time.Minute)})
			}
		}
		s.Logf("%s: %d kills", target, kills)
		s.now = s.now.Add(time.Hour)
		s.expect(flags+" --apply", 0, "nothing to do")
	}
	must.Succeed(s, others.EndTransaction(s.Context(), kgo.TryAbort))
	s.expectRecords("orders-good", good...)
	s.expectRecords("orders-bad", slices.Concat([]*kgo.Record{aborted}, repartitioned(bad, 5))...)
}
