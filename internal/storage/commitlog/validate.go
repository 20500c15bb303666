package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"tidemark/record"
)

// batchValidator validates one batch for the leader. It needs no lock, because no check depends on the state of the
// log.
type batchValidator struct {
	cfg    *Config
	name   string // topic-partition, for error texts
	opts   AppendOptions
	nowMs  int64
	decode record.IterOptions

	rebuild      *record.Builder // nil if the batch is stored as it arrived
	inPlace      bool
	partial      bool // keys and values are not read
	irregular    bool // see record.Iterator.IrregularFraming
	minTs, maxTs int64
	count        int64
	errs         []RecordError
	badTime      bool // a record was rejected for its timestamp
}

// validatedBatch is a valid batch that still lacks its offsets, leader epoch and append time.
type validatedBatch struct {
	batch record.Batch
	count int64 // number of records
	minTs int64 // the smallest CreateTime
	maxTs int64 // the largest CreateTime, or -1
}

// frame runs the checks that Kafka runs before it locks the log.
func (c *batchValidator) frame(b []byte) (record.Batch, error) {
	batch, err := record.ParseBatch(b)
	if err != nil {
		return nil, c.corrupt(b)
	}
	if c.opts.Origin == OriginRaft && batch.LeaderEpoch() != c.opts.LeaderEpoch {
		return nil, reject(ErrInvalidRecord, "Append from Raft leader did not set the batch epoch correctly, "+
			"expected %d but the batch has %d", c.opts.LeaderEpoch, batch.LeaderEpoch())
	}
	if c.opts.Origin == OriginClient && batch.BaseOffset() != 0 {
		return nil, reject(ErrInvalidRecord,
			"The baseOffset of the record batch in the append to %s should be 0, but it is %d", c.name, batch.BaseOffset())
	}
	if c.opts.Origin != OriginRaft && len(batch) > int(c.cfg.MaxMessageBytes) {
		return nil, reject(ErrMessageTooLarge, "The record batch size in the append to %s is %d bytes "+
			"which exceeds the maximum configured value of %d).", c.name, len(batch), c.cfg.MaxMessageBytes)
	}
	if !batch.ValidCRC() {
		return nil, c.corrupt(b)
	}
	if !batch.Codec().Known() {
		return nil, reject(ErrUndecodable, "Unknown compression type id: %d", int8(batch.Codec()))
	}
	return batch, nil
}

func (c *batchValidator) corrupt(b []byte) error {
	crc := uint32(0)
	if len(b) >= toMagicBytes+4 {
		crc = binary.BigEndian.Uint32(b[toMagicBytes:])
	}
	return reject(ErrCorruptMessage, "Record is corrupt (stored crc = %d) in topic partition %s.", crc, c.name)
}

// header validates the header fields of a client's batch.
func (c *batchValidator) header(b record.Batch) error {
	if c.opts.Origin != OriginClient {
		return nil
	}
	last, count := b.LastOffset(), int64(b.Count())
	switch fromOffsets := int64(b.LastOffsetDelta()) + 1; {
	case fromOffsets <= 0:
		return reject(ErrInvalidRecord, "Batch has an invalid offset range: [%d, %d] in topic partition %s",
			b.BaseOffset(), last, c.name)
	case count <= 0:
		return reject(ErrInvalidRecord, "Invalid reported count for record batch: %d in topic partition %s", count, c.name)
	case fromOffsets != count:
		return reject(ErrInvalidRecord,
			"Inconsistent batch offset range [%d, %d] and count of records %d in topic partition %s",
			b.BaseOffset(), last, count, c.name)
	case b.IsControl():
		return reject(ErrInvalidRecord, "Clients are not allowed to write control records in topic partition %s", c.name)
	case b.ProducerID() >= 0 && b.BaseSequence() < 0:
		return reject(ErrInvalidRecord,
			"Invalid sequence number %d in record batch with producerId %d in topic partition %s",
			b.BaseSequence(), b.ProducerID(), c.name)
	}
	return nil
}

// check validates a batch and converts it to the topic's codec.
func (c *batchValidator) check(b []byte) (validatedBatch, error) {
	batch, err := c.frame(b)
	if err != nil {
		return validatedBatch{}, err
	}
	if err := c.header(batch); err != nil {
		return validatedBatch{}, err
	}
	source := batch.Codec()
	target := c.cfg.TargetCodec(source)
	// As in Kafka, uncompressed control records stay uncompressed.
	c.inPlace = source == target || (source == record.None && batch.IsControl())
	result, err := c.checkBody(batch, target)
	if err == nil && c.inPlace && c.irregular {
		// Kafka accepts this batch, but librdkafka can decode it only after recompression.
		c.inPlace = false
		return c.checkBody(batch, target)
	}
	return result, err
}

// checkBody validates the records, and recompresses them unless the batch is stored in place.
func (c *batchValidator) checkBody(batch record.Batch, target record.Codec) (_ validatedBatch, err error) {
	c.partial = c.inPlace && batch.Codec() != record.None
	c.count, c.minTs, c.maxTs = 0, math.MaxInt64, record.NoTimestamp
	if !c.inPlace {
		c.rebuild = builders.Get().(*record.Builder)
		c.rebuild.Reset(record.BuilderOptions{
			Codec: target, Level: c.cfg.CompressionLevel(target),
			ProducerID: batch.ProducerID(), ProducerEpoch: batch.ProducerEpoch(),
			BaseSequence: batch.BaseSequence(), Transactional: batch.IsTransactional(),
			LeaderEpoch: c.opts.LeaderEpoch, MaxBytes: c.maxBatchBytes(),
		})
	}
	if err := c.records(batch); err != nil {
		return validatedBatch{}, err
	}
	if len(c.errs) > 0 {
		return validatedBatch{}, c.recordErrors()
	}
	if c.rebuild != nil {
		if batch, err = c.rebuilt(); err != nil {
			return validatedBatch{}, err
		}
	}
	return validatedBatch{batch: batch, count: c.count, minTs: c.minTs, maxTs: c.maxTs}, nil
}

// builders holds the buffers for recompression, except those of batches above maxPooledBatchBytes.
var builders = sync.Pool{New: func() any { return new(record.Builder) }}

const maxPooledBatchBytes = 1 << 20

// release makes the result of check invalid.
func (c *batchValidator) release() {
	if c.rebuild != nil && c.rebuild.SizeBytes() < maxPooledBatchBytes {
		builders.Put(c.rebuild)
	}
}

func (c *batchValidator) rebuilt() (record.Batch, error) {
	b := c.rebuild.Bytes()
	if size := c.rebuild.BatchBytes(); b == nil && size > 0 {
		// The missing space is in Kafka's text too.
		return nil, reject(ErrMessageTooLarge, "Message batch size is %d bytes in append topartition %s "+
			"which exceeds the maximum configured size of %d.", size, c.name, c.cfg.MaxMessageBytes)
	}
	return b, nil
}

// maxBatchBytes returns the size limit for a batch, or 0 for no limit.
func (c *batchValidator) maxBatchBytes() int {
	if c.opts.Origin == OriginRaft {
		return 0
	}
	return max(int(c.cfg.MaxMessageBytes), 1)
}

// acceptQuickly is the fast path for a valid batch that needs no rewriting: it avoids decoding each record. If it
// returns false, the full check decides.
func (c *batchValidator) acceptQuickly(b record.Batch) bool {
	if c.rebuild != nil {
		return false
	}
	s, ok := b.Survey()
	if !ok || s.MinTimestamp < 0 || s.NullKeys && c.cfg.CleanupPolicy.Compact() {
		return false
	}
	if c.cfg.MessageTimestampType == record.CreateTime && (c.outOfRange(s.MinTimestamp) || c.outOfRange(s.MaxTimestamp)) {
		return false
	}
	c.count, c.minTs, c.maxTs = int64(b.Count()), s.MinTimestamp, s.MaxTimestamp
	return true
}

// records reads and checks every record.
func (c *batchValidator) records(b record.Batch) error {
	if c.acceptQuickly(b) {
		return nil
	}
	decode := c.decode
	decode.SkipKV, decode.Strict = c.inPlace, true
	if b.Codec() != record.None {
		decode.MaxRecordBytes = c.cfg.MaxDecompressedMessageBytes
	}
	if c.rebuild != nil {
		decode.Beside = int64(c.maxBatchBytes())
	}
	it, err := record.NewIterator(b, decode)
	if err != nil {
		return c.decodeError(err)
	}
	defer it.Close()
	inOrder, negative := true, record.NoTimestamp
	for it.Next() {
		r := it.Record()
		c.record(b, r)
		if negative >= record.NoTimestamp {
			negative = min(r.Timestamp, record.NoTimestamp)
		}
		inOrder = inOrder && r.Offset == c.count
		c.count++
		if c.rebuild != nil && len(c.errs) == 0 {
			if err := c.rebuild.Append(r.Timestamp, r.Key, r.Value, r.Headers); err != nil {
				return reject(ErrUndecodable, "%v", err)
			}
		}
	}
	if err := it.Err(); err != nil {
		return c.decodeError(err)
	}
	c.irregular = it.IrregularFraming()
	if c.rebuild != nil && negative < record.NoTimestamp && len(c.errs) == 0 {
		// Kafka's batch builder rejects negative timestamps, although a batch stored unchanged may have them.
		return reject(ErrUndecodable, "Invalid negative timestamp %d", negative)
	}
	if c.partial && !inOrder && len(c.errs) == 0 {
		// Kafka tries to rebuild such a batch and fails, because it has skipped the keys and values.
		return reject(ErrUndecodable, "offsets in the compressed batch are not 0, 1, 2, … in topic partition %s", c.name)
	}
	return nil
}

// decodeError returns the rejection for records that cannot be decoded, for data that does not decompress, and for data
// that decompresses to more than the limit.
func (c *batchValidator) decodeError(err error) error {
	var invalid *record.InvalidRecordError
	switch {
	case errors.As(err, &invalid):
		return reject(ErrInvalidRecord, "%s", invalid.Reason)
	case errors.Is(err, record.ErrTooLarge):
		return c.decompressesTooLarge()
	}
	return reject(ErrUndecodable, "%v", err)
}

// decompressesTooLarge rejects a batch that decompresses to more than the limit. Kafka has no such limit. The reason is
// ErrMessageTooLarge because Kafka's clients then split the batch.
func (c *batchValidator) decompressesTooLarge() error {
	bound := c.decode.MaxBytes
	if bound <= 0 {
		bound = record.DefaultMaxBytes
	}
	return &AppendError{Reason: ErrMessageTooLarge, OnWire: true, Text: fmt.Sprintf("The record batch in the append to "+
		"%s decompresses to more than %d bytes or holds a record too large for tidemark.memory.bytes: "+
		"send fewer records in a batch, or smaller ones.",
		c.name, bound)}
}

// record checks one record. A missing key takes precedence over a bad timestamp.
func (c *batchValidator) record(b record.Batch, r *record.Record) {
	if text, badTime := c.recordFault(b, r); text != "" {
		c.errs = append(c.errs, RecordError{BatchIndex: int32(c.count), Message: text})
		c.badTime = c.badTime || badTime
		return
	}
	c.minTs, c.maxTs = min(c.minTs, r.Timestamp), max(c.maxTs, r.Timestamp)
}

func (c *batchValidator) recordFault(b record.Batch, r *record.Record) (text string, badTime bool) {
	if c.cfg.CleanupPolicy.Compact() && r.KeySize < 0 {
		return "Compacted topic cannot accept message without key in topic partition " + c.name, false
	}
	if c.cfg.MessageTimestampType == record.CreateTime && r.Timestamp != record.NoTimestamp {
		if c.outOfRange(r.Timestamp) {
			return fmt.Sprintf("Timestamp %d of message with offset %d is out of range. "+
				"The timestamp should be within [%d, %d]", r.Timestamp, r.Offset,
				c.nowMs-c.cfg.MessageTimestampBeforeMaxMs, c.nowMs+c.cfg.MessageTimestampAfterMaxMs), true
		}
		return "", false
	}
	if b.TimestampType() == record.LogAppendTime {
		return "Invalid timestamp type in message " + c.describe(r) +
			". Producer should not set timestamp type to LogAppendTime.", true
	}
	return "", false
}

// outOfRange lets the difference overflow, to match Java.
func (c *batchValidator) outOfRange(ts int64) bool {
	diff := c.nowMs - ts
	return diff > c.cfg.MessageTimestampBeforeMaxMs || -diff > c.cfg.MessageTimestampAfterMaxMs
}

// describe formats a record as Kafka does. For a compressed batch that is stored unchanged, Kafka reads only the sizes.
func (c *batchValidator) describe(r *record.Record) string {
	name, keyLen, valueLen := "DefaultRecord", max(r.KeySize, 0), max(r.ValueSize, 0)
	if c.partial {
		name, keyLen, valueLen = "PartialDefaultRecord", r.KeySize, r.ValueSize
	}
	return fmt.Sprintf("%s(offset=%d, timestamp=%d, key=%d bytes, value=%d bytes)",
		name, r.Offset, r.Timestamp, keyLen, valueLen)
}

// recordErrors returns the error for a batch with invalid records.
func (c *batchValidator) recordErrors() error {
	e := &AppendError{Reason: ErrInvalidRecord, OnWire: true, RecordErrors: c.errs}
	if c.badTime {
		e.Reason = ErrInvalidTimestamp
		e.Text = "One or more records have been rejected due to invalid timestamp"
		return e
	}
	var shown []string
	for _, r := range c.errs[:min(len(c.errs), 3)] {
		shown = append(shown, fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", r.BatchIndex, r.Message))
	}
	e.Text = fmt.Sprintf("One or more records have been rejected due to %d record errors in total, "+
		"and only showing the first three errors at most: [%s]", len(c.errs), strings.Join(shown, ", "))
	return e
}
