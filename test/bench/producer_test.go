//go:build linux && (oracle || long)

package bench

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

// orderBytes is about the size of a record of orders.
const orderBytes = 350

// orders returns n different batches of JSON records, each of about size bytes before compression. Every key occurs
// twice in a row, so compaction has to rewrite every batch.
func (s *session) orders(n, size int, codec record.Codec) (batches []record.Batch) {
	rng := rand.New(rand.NewPCG(1, 1))
	o := record.DefaultBuilderOptions()
	o.Codec = codec
	var key, value []byte
	for i := range n {
		b := record.NewBuilder(o)
		for j := range int64((size + orderBytes/2) / orderBytes) {
			key = fmt.Appendf(key[:0], "order-%d-%d", i, j/2)
			value = appendOrder(value[:0], rng)
			s.check(b.Append(base+j, key, value, nil))
		}
		batches = append(batches, slices.Clone(b.Bytes()))
	}
	return batches
}

func appendOrder(dst []byte, rng *rand.Rand) []byte {
	word := func() string { return vocabulary[rng.IntN(len(vocabulary))] }
	return fmt.Appendf(dst, `{"id":"%016x%016x","time":%d,"type":%q,"customer":{"id":%d,`+
		`"email":"%s%d@example.com","region":%q},"items":[{"sku":"SKU-%06d","quantity":%d,"price":%.2f}],`+
		`"currency":"EUR","status":%q,"source":"checkout-service","note":"%s %s %s %s"}`,
		rng.Uint64(), rng.Uint64(), base+rng.Int64N(hour), word(), rng.IntN(1e6), word(), rng.IntN(1e4), word(),
		rng.IntN(1e5), 1+rng.IntN(5), 200*rng.Float64(), word(), word(), word(), word(), word())
}

// traffic describes what producers send. Each cycles through the batches and through the topic's partitions.
type traffic struct {
	to         data
	batches    []record.Batch // with the same number of records
	perRequest int
}

// producer is an idempotent producer. Its batches are compressed in advance, so it needs little CPU.
type producer struct {
	traffic
	id        int64
	next      int     // position in the cycles
	sequences []int32 // by partition
	ends      []int64 // of the acknowledged batches, by partition
	request   *kmsg.ProduceRequest
	response  kmsg.ProduceResponse
	frame     []byte
}

// newProducer returns producer i of a load. Each starts at another partition.
func (t traffic) newProducer(ctx context.Context, addr string, i int) (*producer, error) {
	p := &producer{traffic: t, next: i * t.perRequest, request: produceRequest(t.to.topic, 0, nil),
		sequences: make([]int32, t.to.partitions), ends: make([]int64, t.to.partitions)}
	p.request.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, t.perRequest)
	p.response.Version = p.request.Version
	return p, insist(ctx, addr, func(w *wire) error {
		response, err := ask[*kmsg.InitProducerIDResponse](w, kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return err
		}
		p.id = response.ProducerID
		return kerr.ErrorForCode(response.ErrorCode)
	})
}

// nextFrame returns the next request, which is valid until the next call.
func (p *producer) nextFrame() []byte {
	const posProducerID, posProducerEpoch, posSequence = 43, 51, 53
	now, records := time.Now().UnixMilli(), p.batches[0].Count()
	for i := range p.perRequest {
		part := &p.request.Topics[0].Partitions[i]
		part.Partition = int32(p.next) % p.to.partitions
		part.Records = append(part.Records[:0], p.batches[p.next%len(p.batches)]...)
		binary.BigEndian.PutUint64(part.Records[posProducerID:], uint64(p.id))
		binary.BigEndian.PutUint16(part.Records[posProducerEpoch:], 0)
		binary.BigEndian.PutUint32(part.Records[posSequence:], uint32(p.sequences[part.Partition]))
		span := record.Batch(part.Records).MaxTimestamp() - record.Batch(part.Records).BaseTimestamp() + 1
		moveTo(part.Records, int(span), now-span)
		p.sequences[part.Partition] += records
		p.next++
	}
	p.frame = appendFrame(p.frame[:0], p.request)
	return p.frame
}

// receive reads a response, and checks that every batch was appended after the producer's previous one.
func (p *producer) receive(w *wire) error {
	body, err := w.receive(true)
	if err := cmp.Or(err, p.response.ReadFrom(body)); err != nil {
		return err
	}
	if len(p.response.Topics) != 1 || len(p.response.Topics[0].Partitions) != p.perRequest {
		return fmt.Errorf("produce: response %+v, want %d partitions", p.response, p.perRequest)
	}
	for _, part := range p.response.Topics[0].Partitions {
		if part.ErrorCode != 0 || part.BaseOffset < p.ends[part.Partition] {
			return fmt.Errorf("produce to partition %d: error code %d, offset %d, want at least %d",
				part.Partition, part.ErrorCode, part.BaseOffset, p.ends[part.Partition])
		}
		p.ends[part.Partition] = part.BaseOffset + int64(p.batches[0].Count())
	}
	return nil
}

// saturate keeps inFlight requests outstanding until it has sent limit of them or the context ends.
func (p *producer) saturate(ctx context.Context, w *wire, m *meter, limit int) (err error) {
	for sent, received := 0, 0; err == nil; {
		switch {
		case ctx.Err() == nil && sent < limit && sent-received < inFlight:
			err = w.send(p.nextFrame())
			sent++
		case received < sent:
			err = p.receive(w)
			received++
			m.did(p.perRequest, 0)
		default:
			return nil
		}
	}
	return err
}

// pace sends a request in each interval, after the previous response, and records the latencies.
func (p *producer) pace(ctx context.Context, w *wire, m *meter, interval time.Duration) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		start := time.Now()
		if err := p.saturate(context.WithoutCancel(ctx), w, m, 1); err != nil {
			return err
		}
		m.took([]time.Duration{time.Since(start)})
	}
	return nil
}

func (h *headline) producers(r *rig, t traffic, n int) (all []*producer) {
	for i := range n {
		p, err := t.newProducer(h.ctx, r.addr, i)
		h.check(err)
		all = append(all, p)
	}
	return all
}

// fill sends a number of requests to an empty topic, and returns the partitions' end offsets.
func (h *headline) fill(r *rig, t traffic, requests int) []int64 {
	p, w := h.producers(r, t, 1)[0], dial(h.b, r.addr)
	defer w.conn.Close()
	h.check(errors.Join(w.allow(ioTimeout), p.saturate(h.ctx, w, &meter{}, requests), h.ctx.Err()))
	return p.ends
}

// fillAll creates a topic in every broker, with size bytes of uncompressed batches. It returns the end offsets.
func (h *headline) fillAll(d data, size, batchBytes int) (ends []int64) {
	t := traffic{d, h.orders(variants, batchBytes, record.None), int(d.partitions)}
	for _, r := range h.rigs {
		h.check(r.prepare(h.ctx, d))
		ends = h.fill(r, t, max(1, size / *shrinkFlag / len(t.batches[0]) / t.perRequest))
	}
	return ends
}
