package selfheal

import (
	"slices"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// A placeholder is an empty batch that covers offsets whose loss an operator has accepted. Kafka and its clients treat
// it like the empty batches that compaction leaves. Unlike a gap, it cannot be mistaken for a new loss, other replicas
// can fetch it, and it moves a consumer on even at the end of the log.

// placeholderSequence distinguishes a placeholder from other empty batches. Without a producer id, the field is unused.
const placeholderSequence = -2

// IsPlaceholder reports whether a batch stands for records that [Restorer.AcceptLoss] has given up.
func IsPlaceholder(h record.Header) bool {
	return h.BaseSequence == placeholderSequence && h.Count == 0 && !h.HasProducerID()
}

func newPlaceholder(from, to int64, leaderEpoch int32, timestamp int64) record.Batch {
	return record.EmptyBatch(record.Header{BaseOffset: from, LastOffset: to - 1, LeaderEpoch: leaderEpoch, Magic: 2,
		MaxTimestamp: timestamp, ProducerID: -1, ProducerEpoch: -1, BaseSequence: placeholderSequence})
}

// clipPlaceholder limits a placeholder to the offsets [from, to), because replicas roll and end at different offsets.
// It returns any other batch unchanged.
func clipPlaceholder(b batchlog.Batch, from, to int64) batchlog.Batch {
	if from, to = max(from, b.BaseOffset), min(to, b.NextOffset()); !IsPlaceholder(b.Header) || from >= to {
		return b
	}
	clipped := newPlaceholder(from, to, b.LeaderEpoch, b.MaxTimestamp)
	return batchlog.Batch{Header: clipped.Header(), Bytes: clipped}
}

// ClipFirstPlaceholder lets a follower continue if its log ends inside a placeholder of the leader.
func ClipFirstPlaceholder(batches []byte, end int64) []byte {
	h, entry, rest, err := record.NextEntry(batches)
	if err != nil || h.BaseOffset >= end || !IsPlaceholder(h) || !record.ValidCRC(entry) {
		return batches
	}
	return slices.Concat(clipPlaceholder(batchlog.Batch{Header: h, Bytes: entry}, end, h.NextOffset()).Bytes, rest)
}
