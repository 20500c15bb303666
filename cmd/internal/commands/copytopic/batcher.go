package copytopic

import (
	"errors"

	"tidemark/internal/offline/scan"
	"tidemark/record"
)

// Only these batches are encoded again, with the same codec: those with offset gaps, with LogAppendTime, with a delete
// horizon or in an old message format; those above the target's max.message.bytes, which are split; and long runs of
// small batches, which are merged.

const (
	// maxEncodedBytes limits the uncompressed records of a batch that is encoded again. It is roughly Kafka's default for
	// max.message.bytes.
	maxEncodedBytes = 1 << 20
	// maxSmallBatches is how many small batches in a row are sent as they are stored. Each takes a request, so the rest
	// of a longer run is merged.
	maxSmallBatches = 100
)

// batchSizes say which batches count as small, and from which size on no further batch is merged into one. Both apply
// to the uncompressed records.
type batchSizes struct{ small, merged int }

var (
	// pipelinedSizes keep lookups in the target as cheap as those in the batches of a default producer.
	pipelinedSizes = batchSizes{small: 1 << 10, merged: 12 << 10}
	// serialSizes are for a producer that waits for the response to each batch.
	serialSizes = batchSizes{small: 64 << 10, merged: 128 << 10}
)

// batcher turns the batches of a source into those for the target. It keeps their boundaries, so that a lookup reads
// as much in the target as in the source, and avoids compressing them again.
type batcher struct {
	offsets  offsetRange     // the records outside it are dropped
	starts   producerOffsets // so are those before their producer's offset
	maxBytes int             // of a batch in the target
	sizes    batchSizes
	// segmentMs is the target's segment.ms, if positive. A batch that is merged across the end of a segment would move
	// the newest records of that segment to the next, and retention would delete the others sooner than in the source.
	segmentMs int64
	// emit receives the batches in order. The data of a stored batch is valid only during the call.
	emit func(batch) error

	encoder        encoder
	smallBatches   int    // how many of the latest batches in a row were small
	segmentStartMs *int64 // the timestamp from which the target counts segmentMs
}

func (b *batcher) add(in fetchedBatch) error {
	if in.IsControl() || in.Count == 0 || in.LastOffset < b.starts.of(in.ProducerID) {
		return nil
	}
	if b.segmentMs <= 0 || b.segmentStartMs != nil && in.MaxTimestamp-*b.segmentStartMs <= b.segmentMs {
		return b.addToSegment(in)
	}
	b.segmentStartMs = new(in.MaxTimestamp)
	if err := b.flush(); err != nil {
		return err
	}
	if err := b.addToSegment(in); err != nil {
		return err
	}
	return b.flush()
}

func (b *batcher) addToSegment(in fetchedBatch) error {
	if b.isSmall(in) {
		b.smallBatches++
	} else {
		b.smallBatches = 0
	}
	if b.smallBatches > maxSmallBatches || !b.canReuse(in) {
		return b.encode(in)
	}
	if err := b.flush(); err != nil {
		return err
	}
	return b.emit(batch{span: span{first: in.BaseOffset, end: in.NextOffset(), records: int64(in.Count)}, data: in.data})
}

func (b *batcher) isSmall(in fetchedBatch) bool {
	if len(in.data) >= b.sizes.small || in.Codec() == record.None {
		return len(in.data) < b.sizes.small
	}
	size := 0
	err := eachRecord(in.data, func(r *record.Record) error {
		size += MaxSize(r)
		if size >= b.sizes.small {
			return scan.ErrStop
		}
		return nil
	})
	return !errors.Is(err, scan.ErrStop)
}

// NeedsOnlyHeader reports whether a stored batch can be produced again with a new header. With LogAppendTime, the
// records still hold the producer's timestamps, which would replace the broker's.
func NeedsOnlyHeader(h *record.Header) bool {
	return h.Magic == 2 && h.Count == h.LastOffsetDelta()+1 && h.TimestampType() == record.CreateTime &&
		!h.HasDeleteHorizon()
}

func (b *batcher) canReuse(in fetchedBatch) bool {
	return NeedsOnlyHeader(&in.Header) && in.selected == nil &&
		b.offsets.start <= in.BaseOffset && in.LastOffset < b.offsets.end &&
		(len(in.data) <= b.maxBytes || in.Count == 1) && b.starts.of(in.ProducerID) <= in.BaseOffset
}

// encode keeps the codec of the source.
func (b *batcher) encode(in fetchedBatch) error {
	if err := b.flushBefore(in.Codec()); err != nil {
		return err
	}
	start := b.starts.of(in.ProducerID)
	return in.eachSelected(func(r *record.Record) error {
		if r.Offset < start {
			return nil
		}
		return b.encodeRecord(r, in.Codec())
	})
}

// flushBefore ends the current batch, unless records with that codec should be merged into it.
func (b *batcher) flushBefore(codec record.Codec) error {
	e := &b.encoder
	if !e.empty() && (e.builder.SizeBytes() >= b.sizes.merged || codec != record.None && codec != e.codec) {
		return b.flush()
	}
	return nil
}

// encodeRecord gives a record above the limit the highest level, because it is accepted only if it compresses well.
func (b *batcher) encodeRecord(r *record.Record, codec record.Codec) error {
	if r.Offset < b.offsets.start || r.Offset >= b.offsets.end {
		return nil
	}
	size, limit := MaxSize(r), min(b.maxBytes, maxEncodedBytes)-record.HeaderSize
	if b.encoder.size+size > limit {
		if err := b.flush(); err != nil {
			return err
		}
	}
	return b.encoder.add(r, r.Offset, codec, size > limit)
}

func (b *batcher) flush() error {
	if b.encoder.empty() {
		return nil
	}
	return b.emit(b.encoder.finish())
}
