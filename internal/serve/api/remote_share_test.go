package api

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/deadletter"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/record"
	"tidemark/test/harness/faketier"
)

// newGroups is a store in which no group has begun.
type newGroups struct{}

func (newGroups) Read(_ sharestate.Key, _ int32, done func(sharestate.State, error)) {
	done(sharestate.State{StartOffset: -1}, nil)
}

func (newGroups) Write(_ sharestate.Key, _ sharestate.State, done func(error)) { done(nil) }

// member reads partition 0 of "remote" in a share group.
type member struct {
	*tiered
	epoch int32
}

func (w *tiered) member(change func(*config.ShareDelivery)) *member {
	c := w.Node().ShareDelivery(metadata.Config{}.Get)
	c.LockMs = int32(time.Hour.Milliseconds())
	change(&c)
	w.replay(&metadata.FeatureLevelRecord{Name: shareVersionFeature, FeatureLevel: 1})
	w.ShareFetches = sharefetch.NewManager(sharefetch.Options{Store: newGroups{}, MaxSessions: 10, MaxBytes: 10_000,
		Config: func(string) config.ShareDelivery { return c }, Logger: w.Logger, Timer: replica.RealTimer,
		Clock: func() time.Time { return time.UnixMilli(baseTime + 100) }})
	w.t.Cleanup(w.ShareFetches.Close)
	return &member{tiered: w}
}

func (m *member) fetch(maxRecords int32) func() (*kmsg.ShareFetchResponse, time.Duration) {
	m.epoch++
	return start[*kmsg.ShareFetchResponse](m.tiered, &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"),
		MemberID: new("m"), ShareSessionEpoch: m.epoch - 1, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: maxRecords,
		MaxWaitMillis: 5000, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topicID("remote"),
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}})
}

func (m *member) expect(when string, wait func() (*kmsg.ShareFetchResponse, time.Duration), want fetched) {
	m.t.Helper()
	var acquired, sent []int64
	var err *kerr.Error
	r, _ := wait()
	for _, t := range r.Topics {
		p := t.Partitions[0]
		sent, err = offsetsIn(p.Records), kerr.TypedErrorForCode(p.ErrorCode)
		for _, a := range p.AcquiredRecords {
			acquired = append(acquired, span(a.FirstOffset, a.LastOffset+1)...)
		}
	}
	if r.ErrorCode != none || err != want.err || !slices.Equal(acquired, span(want.from, want.to)) ||
		!slices.Equal(sent, acquired) {
		m.t.Errorf("%s: acquired %v, sent %v, errors %d and %v; want %+v", when, acquired, sent, r.ErrorCode, err, want)
	}
}

func TestShareGroupReadsRemoteRecords(t *testing.T) {
	inTiers(t, 1, func(t *testing.T, w *tiered) {
		m := w.member(func(c *config.ShareDelivery) { c.FromEarliest = true })
		w.tier.Set(faketier.Faults{Delay: 600 * time.Millisecond})
		m.expect("a slow store", m.fetch(4), fetched{to: 4})
		w.tier.Set(faketier.Faults{Fail: bucket.ErrNotFound})
		m.expect("the same window", m.fetch(100), fetched{from: 4, to: 10})
		m.expect("a failing store", m.fetch(100), fetched{err: kerr.KafkaStorageError})
		w.tier.Set(faketier.Faults{Hang: true})
		m.expect("a hanging store", m.fetch(100), fetched{})
		wait := m.fetch(100)
		w.tier.Set(faketier.Faults{})
		m.expect("the store is back", wait, fetched{from: 10, to: 20})
		m.expect("the local log", m.fetch(100), fetched{from: 20, to: 30})
	})
}

func TestShareGroupBeginsAtARemoteTime(t *testing.T) {
	inTiers(t, 1, func(t *testing.T, w *tiered) {
		w.must(w.partition(0).RaiseStart(2, 4))
		m := w.member(func(c *config.ShareDelivery) { c.FromAgo = new(85 * time.Millisecond) })
		w.tier.Set(faketier.Faults{Unknown: true})
		m.expect("without the metadata", m.fetch(100), fetched{err: kerr.ReplicaNotAvailable})
		w.tier.Set(faketier.Faults{})
		m.expect("with it", m.fetch(100), fetched{from: 15, to: 20})
	})
}

func TestShareGroupSkipsRemoteAborts(t *testing.T) {
	inTiers(t, 1, func(t *testing.T, w *tiered) {
		w.abort()
		w.must(w.partition(0).RaiseStart(2, 30))
		m := w.member(func(c *config.ShareDelivery) { c.FromEarliest, c.ReadCommitted = true, true })
		m.expect("the aborted record", m.fetch(100), fetched{})
		m.expect("the next one", m.fetch(100), fetched{from: 31, to: 32})
	})
}

// dlqSink takes the values of DLQ records.
type dlqSink struct{ values []string }

func (*dlqSink) Create(string, map[string]string) error { return kerr.InvalidRequest }

func (*dlqSink) NoteDropped(string, error) {}

func (b *dlqSink) Append(_ context.Context, _ kafka.TopicIDPartition, batch []byte, _ time.Duration) error {
	it, err := record.NewIterator(batch, record.IterOptions{})
	for err == nil && it.Next() {
		b.values = append(b.values, string(it.Record().Value))
	}
	return err
}

func TestDLQRecordsCopyRemoteRecords(t *testing.T) {
	inTiers(t, 1, func(t *testing.T, w *tiered) {
		w.topic("dlq.a", 1, self)
		group := func(name, value string) metadata.Body {
			return &metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: name, Value: &value}
		}
		w.replay(&metadata.RegisterBrokerRecord{BrokerID: self}, group(config.DeadLetterTopicKey, "dlq.a"),
			group("errors.deadletterqueue.copy.record.enable", "true"), &metadata.ConfigRecord{
				ResourceType: metadata.ResourceTopic, ResourceName: "dlq.a", Name: "errors.deadletterqueue.group.enable",
				Value: new("true")})
		for _, faults := range []faketier.Faults{{Delay: 600 * time.Millisecond}, {Hang: true},
			{Fail: bucket.ErrNotFound}, {Unknown: true}} {
			w.tier.Set(faults)
			recovery := time.AfterFunc(10*time.Minute, func() { w.tier.Set(faketier.Faults{}) })
			box := new(dlqSink)
			s := deadletter.NewSender(deadletter.Options{Image: w.Image, Node: w.Node, Clock: time.Now, Logger: w.Logger})
			s.SetBroker(box)
			w.must(s.Send(t.Context(), "g", w.partition(0), []share.DLQRange{{First: 9, Last: 10}, {First: 20, Last: 20}},
				func([]share.DLQRange) {}))
			if early := recovery.Stop(); !slices.Equal(box.values, []string{"value", "value", "value"}) ||
				early != (faults.Delay > 0) {
				t.Errorf("%+v: %q; before the recovery: %v", faults, box.values, early)
			}
		}
	})
}
