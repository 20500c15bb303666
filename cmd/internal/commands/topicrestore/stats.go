package topicrestore

import (
	"math"
	"slices"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/offline/targetconfig"
	"tidemark/record"
)

// recordStats describes committed records, as far as a config could reject or delete them.
type recordStats struct {
	records int64
	// estimated means that some batches were not decompressed. Their first timestamp then stands for the oldest, their
	// size for that of their largest record, and their keys and uncompressed sizes are not covered.
	estimated          bool
	oldestMs, newestMs int64
	nullKeys           bool
	tombstones         bool
	codecs             uint8 // has the bit 1<<codec for each that is used
	// The sizes are those of the largest record and partition. They are generous estimates, because the copy may
	// compress worse than the producer did.
	stored, uncompressed sizes
}

type sizes struct{ record, partition int64 }

func (s sizes) max(other sizes) sizes {
	return sizes{max(s.record, other.record), max(s.partition, other.partition)}
}

func (s *recordStats) add(r *record.Record, batchBytes int) {
	size := copytopic.MaxSize(r)
	s.records++
	s.nullKeys = s.nullKeys || r.Key == nil
	s.tombstones = s.tombstones || r.Value == nil
	s.stored.record = max(s.stored.record, int64(record.HeaderSize+min(size, 2*batchBytes)))
	s.uncompressed.record = max(s.uncompressed.record, int64(record.HeaderSize+size))
	s.uncompressed.partition += int64(size)
	if r.Timestamp != record.NoTimestamp {
		s.oldestMs = min(s.oldestMs, r.Timestamp)
		s.newestMs = max(s.newestMs, r.Timestamp)
	}
}

func (s *recordStats) addHeader(h *record.Header) {
	s.records += int64(h.Count)
	s.estimated = true
	s.stored.record = max(s.stored.record, int64(h.SizeBytes))
	s.oldestMs = min(s.oldestMs, h.BaseTimestamp)
	s.newestMs = max(s.newestMs, h.MaxTimestamp)
}

func (s *recordStats) addPartition(p recordStats) {
	s.estimated = s.estimated || p.estimated
	s.records += p.records
	s.oldestMs = min(s.oldestMs, p.oldestMs)
	s.newestMs = max(s.newestMs, p.newestMs)
	s.nullKeys = s.nullKeys || p.nullKeys
	s.tombstones = s.tombstones || p.tombstones
	s.codecs |= p.codecs
	s.stored = s.stored.max(p.stored)
	s.uncompressed = s.uncompressed.max(p.uncompressed)
}

// recompressedIn reports whether a topic with these configs may store compressed records in more bytes.
func (s recordStats) recompressedIn(c targetconfig.Configs) bool {
	compression := c["compression.type"]
	for codec := record.Gzip; codec <= record.Zstd; codec++ {
		if s.codecs&(1<<codec) != 0 && !slices.Contains([]string{"", "producer", codec.String()}, compression) {
			return true
		}
	}
	return false
}

// recordsIn describes the records as a topic with these configs would store them.
func (s recordStats) recordsIn(c targetconfig.Configs) targetconfig.Records {
	size := s.stored
	if s.recompressedIn(c) {
		size = size.max(s.uncompressed)
	}
	records := targetconfig.Records{PartitionBytes: size.partition, RecordBytes: size.record, NullKeys: s.nullKeys}
	if s.oldestMs <= s.newestMs {
		records.AddTimestamp(s.oldestMs)
		records.AddTimestamp(s.newestMs)
	}
	return records
}

// tooVagueFor reports whether it takes exact figures to tell if a topic with these configs accepts the records.
func (s recordStats) tooVagueFor(c targetconfig.Configs) bool {
	return s.estimated && (c.Compacts() || s.recompressedIn(c) ||
		c.Below("message.timestamp.before.max.ms", math.MaxInt64) ||
		c.Below("message.timestamp.difference.max.ms", math.MaxInt64) ||
		c.Below("max.message.bytes", s.stored.record) || c.Below("segment.bytes", s.stored.record))
}
