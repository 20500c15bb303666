package copytopic

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/record"
)

// A router turns the selected records of one source into batches for the target partitions.
type router struct {
	replay   *Replay
	source   ReplaySource
	byKey    kgo.TopicPartitioner // nil if the records keep their partition
	batchers map[int32]*batcher
	emit     func(id int32, b batch) error // receives positions instead of offsets
	routed   span                          // in offsets
}

// route returns the offsets and the number of the records that it has emitted.
func (r *Replay) route(source ReplaySource, scan BatchScan, emit func(int32, batch) error) (span, error) {
	o := &router{replay: r, source: source, batchers: map[int32]*batcher{}, emit: emit}
	if slices.Contains(r.plan.ByKey, source.Topic) {
		o.byKey = kgo.StickyKeyPartitioner(nil).ForTopic(r.target.name) // hashes as Java does
	}
	err := scan(o.add)
	for _, b := range o.batchers {
		if err == nil {
			err = b.flush()
		}
	}
	return o.routed, err
}

func (o *router) add(data []byte, offsets []int64) error {
	h, err := record.ParseHeader(data)
	if err != nil || o.replay.plan.isOutput(h.ProducerID) {
		return err
	}
	in := fetchedBatch{Header: h, data: data}
	if len(offsets) != int(h.Count) {
		in.selected = offsets
	}
	if o.byKey == nil {
		return o.batcher(o.source.Partition).add(in)
	}
	partitions := len(o.replay.partitions)
	return in.eachSelected(func(r *record.Record) error {
		id := int(o.source.Partition) % partitions // records without a key stay together, and so in order
		if r.Key != nil {
			id = o.byKey.Partition(&kgo.Record{Key: r.Key}, partitions)
		}
		b := o.batcher(int32(id))
		if err := b.flushBefore(h.Codec()); err != nil {
			return err
		}
		return b.encodeRecord(r, h.Codec())
	})
}

func (o *router) batcher(id int32) *batcher {
	if o.batchers[id] == nil {
		o.batchers[id] = &batcher{offsets: offsetRange{o.replay.starts[id] - o.source.Base, math.MaxInt64},
			maxBytes: o.replay.maxBytes, sizes: pipelinedSizes, emit: func(b batch) error { return o.pass(id, b) }}
	}
	return o.batchers[id]
}

func (o *router) pass(id int32, b batch) error {
	if o.routed.records == 0 {
		o.routed.first = b.first
	}
	o.routed = span{min(o.routed.first, b.first), max(o.routed.end, b.end), o.routed.records + b.records}
	b.first += o.source.Base
	b.end += o.source.Base
	for i := range b.offsets {
		b.offsets[i] += o.source.Base
	}
	return o.emit(id, b)
}

// unwritten returns the parts of the sources that may have records which the target lacks.
func (r *Replay) unwritten() (sources []ReplaySource) {
	available := map[kafka.TopicPartition]bool{}
	for _, s := range r.selection.Sources {
		available[s.Name()] = true
	}
	lowest := slices.Min(r.starts)
	for _, s := range r.plan.Sources {
		start := lowest
		if !slices.Contains(r.plan.ByKey, s.Topic) {
			start = r.starts[s.Partition]
		}
		s.Start = max(s.Start, start-s.Base)
		if s.Start < s.End && available[s.Name()] {
			sources = append(sources, s)
		}
	}
	return sources
}
