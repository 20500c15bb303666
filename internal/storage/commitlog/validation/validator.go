// Package validation checks the batches that a leader is asked to append, and recompresses them if the topic requires
// it. No check depends on the state of a log, so none needs a lock or I/O.
//
// A zstd window, a snappy block or a decompressed legacy message set must fit in an eighth of the memory limit. Unlike
// in Kafka, max.decompressed.message.bytes does not affect compaction or lookups of stored records.
//
// The behavior follows LogValidator of Kafka 4.3.1.
package validation

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"tidemark/internal/base/pool"
	"tidemark/internal/storage/commitlog/logconfig"
	"tidemark/record"
)

// Origin identifies the source of a batch, which determines the checks it must pass.
type Origin uint8

// The origins of a batch.
const (
	OriginClient      Origin = iota // a produce request; all checks apply
	OriginCoordinator               // a group or transaction coordinator; may write markers
	OriginRaft                      // the leader of the metadata log; the batch must carry its epoch
)

// Validator validates one batch. The caller sets its exported fields.
type Validator struct {
	Config      *logconfig.Config
	Name        string // topic-partition, for error texts
	Origin      Origin
	LeaderEpoch int32
	NowMs       int64
	Decode      record.IterOptions

	rebuild      *record.Builder // nil if the batch is stored as it arrived
	inPlace      bool            // the batch is stored without recompression
	sizesOnly    bool            // a compressed batch stays as it is, so Kafka reads only the sizes of its keys and values
	irregular    bool            // see record.Iterator.IrregularFraming
	minTs, maxTs int64
	count        int64 // records checked so far
	errs         []RecordError
	badTime      bool // a record was rejected for its timestamp
}

// Result is a valid batch that still lacks its offsets, leader epoch and append time.
type Result struct {
	Batch        record.Batch
	Count        int64 // number of records
	MinTimestamp int64 // the smallest CreateTime
	MaxTimestamp int64 // the largest CreateTime, or -1
}

// checkFraming runs the checks that Kafka runs before it locks the log.
func (c *Validator) checkFraming(b []byte) (record.Batch, error) {
	batch, err := record.ParseBatch(b)
	if err != nil {
		return nil, c.corruptError(b)
	}
	if c.Origin == OriginRaft && batch.LeaderEpoch() != c.LeaderEpoch {
		return nil, Reject(ErrInvalidRecord, "Append from Raft leader did not set the batch epoch correctly, "+
			"expected %d but the batch has %d", c.LeaderEpoch, batch.LeaderEpoch())
	}
	if c.Origin == OriginClient && batch.BaseOffset() != 0 {
		return nil, Reject(ErrInvalidRecord,
			"The baseOffset of the record batch in the append to %s should be 0, but it is %d", c.Name, batch.BaseOffset())
	}
	if c.Origin != OriginRaft && len(batch) > int(c.Config.MaxMessageBytes) {
		return nil, Reject(ErrMessageTooLarge, "The record batch size in the append to %s is %d bytes "+
			"which exceeds the maximum configured value of %d).", c.Name, len(batch), c.Config.MaxMessageBytes)
	}
	if !batch.ValidCRC() {
		return nil, c.corruptError(b)
	}
	if !batch.Codec().Known() {
		return nil, Reject(ErrUndecodable, "Unknown compression type id: %d", int8(batch.Codec()))
	}
	return batch, nil
}

func (c *Validator) corruptError(b []byte) error {
	var crc uint32
	if len(b) >= toMagicBytes+4 {
		crc = binary.BigEndian.Uint32(b[toMagicBytes:])
	}
	return Reject(ErrCorruptMessage, "Record is corrupt (stored crc = %d) in topic partition %s.", crc, c.Name)
}

// checkHeader validates the header fields of a client's batch.
func (c *Validator) checkHeader(b record.Batch) error {
	if c.Origin != OriginClient {
		return nil
	}
	last := b.LastOffset()
	count := int64(b.Count())
	switch fromOffsets := int64(b.LastOffsetDelta()) + 1; {
	case fromOffsets <= 0:
		return Reject(ErrInvalidRecord, "Batch has an invalid offset range: [%d, %d] in topic partition %s",
			b.BaseOffset(), last, c.Name)
	case count <= 0:
		return Reject(ErrInvalidRecord, "Invalid reported count for record batch: %d in topic partition %s", count, c.Name)
	case fromOffsets != count:
		return Reject(ErrInvalidRecord,
			"Inconsistent batch offset range [%d, %d] and count of records %d in topic partition %s",
			b.BaseOffset(), last, count, c.Name)
	case b.IsControl():
		return Reject(ErrInvalidRecord, "Clients are not allowed to write control records in topic partition %s", c.Name)
	case b.ProducerID() >= 0 && b.BaseSequence() < 0:
		return Reject(ErrInvalidRecord,
			"Invalid sequence number %d in record batch with producerId %d in topic partition %s",
			b.BaseSequence(), b.ProducerID(), c.Name)
	}
	return nil
}

// Check validates a batch and converts it to the topic's codec. Every error is an *[Error].
func (c *Validator) Check(b []byte) (Result, error) {
	batch, err := c.checkFraming(b)
	if err != nil {
		return Result{}, err
	}
	if err := c.checkHeader(batch); err != nil {
		return Result{}, err
	}
	source := batch.Codec()
	target := c.Config.TargetCodec(source)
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
func (c *Validator) checkBody(batch record.Batch, target record.Codec) (_ Result, err error) {
	c.sizesOnly = c.inPlace && batch.Codec() != record.None
	c.count = 0
	c.minTs = math.MaxInt64
	c.maxTs = record.NoTimestamp
	if !c.inPlace {
		if c.rebuild = pool.Get[record.Builder](&builders); c.rebuild == nil {
			c.rebuild = new(record.Builder)
		}
		c.rebuild.Reset(record.BuilderOptions{
			Codec: target, Level: c.Config.CompressionLevel(target),
			ProducerID: batch.ProducerID(), ProducerEpoch: batch.ProducerEpoch(),
			BaseSequence: batch.BaseSequence(), Transactional: batch.IsTransactional(),
			LeaderEpoch: c.LeaderEpoch, MaxBytes: c.maxBatchBytes(),
		})
	}
	if err := c.checkRecords(batch); err != nil {
		return Result{}, err
	}
	if len(c.errs) > 0 {
		return Result{}, c.recordErrors()
	}
	if c.rebuild != nil {
		if batch, err = c.finishRebuild(); err != nil {
			return Result{}, err
		}
	}
	return Result{Batch: batch, Count: c.count, MinTimestamp: c.minTs, MaxTimestamp: c.maxTs}, nil
}

// builders holds the buffers for recompression.
var builders sync.Pool

// builderInputBytes is how much a record.Builder buffers before it compresses.
const builderInputBytes = 1 << 20

// Release makes the result of Check invalid.
func (c *Validator) Release() {
	if c.rebuild != nil {
		pool.PutWeak(&builders, c.rebuild)
	}
}

func (c *Validator) finishRebuild() (record.Batch, error) {
	b := c.rebuild.Bytes()
	if size := c.rebuild.BatchBytes(); b == nil && size > 0 {
		// The missing space is in Kafka's text too.
		return nil, Reject(ErrMessageTooLarge, "Message batch size is %d bytes in append topartition %s "+
			"which exceeds the maximum configured size of %d.", size, c.Name, c.Config.MaxMessageBytes)
	}
	return b, nil
}

// maxBatchBytes returns the size limit for a batch, or 0 for no limit.
func (c *Validator) maxBatchBytes() int {
	if c.Origin == OriginRaft {
		return 0
	}
	return max(int(c.Config.MaxMessageBytes), 1)
}

// acceptQuickly is the fast path for a valid batch that needs no rewriting: it avoids decoding each record. If it
// returns false, the full check decides.
func (c *Validator) acceptQuickly(b record.Batch) bool {
	if c.rebuild != nil {
		return false
	}
	s, ok := b.Survey()
	if !ok || s.MinTimestamp < 0 || s.NullKeys && c.Config.CleanupPolicy.Compact() {
		return false
	}
	if c.Config.MessageTimestampType == record.CreateTime &&
		(c.outOfRange(s.MinTimestamp) || c.outOfRange(s.MaxTimestamp)) {
		return false
	}
	c.count = int64(b.Count())
	c.minTs = s.MinTimestamp
	c.maxTs = s.MaxTimestamp
	return true
}

var iterators = sync.Pool{New: func() any { return new(record.Iterator) }}

// checkRecords reads and checks every record.
func (c *Validator) checkRecords(b record.Batch) error {
	if c.acceptQuickly(b) {
		return nil
	}
	decode := c.Decode
	decode.SkipKV = c.inPlace
	decode.Strict = true
	if b.Codec() != record.None {
		decode.MaxRecordBytes = c.Config.MaxDecompressedMessageBytes
	}
	if c.rebuild != nil {
		decode.Beside = builderInputBytes + int64(c.maxBatchBytes())
	}
	it := iterators.Get().(*record.Iterator)
	defer func() {
		it.Close()
		*it = record.Iterator{} // its last record would keep the request in memory
		iterators.Put(it)
	}()
	if err := it.Reset(b, decode); err != nil {
		return c.decodeError(err)
	}
	inOrder := true
	firstNegative := record.NoTimestamp // becomes the first timestamp below -1
	for it.Next() {
		r := it.Record()
		c.checkRecord(b, r)
		if firstNegative >= record.NoTimestamp {
			firstNegative = min(r.Timestamp, record.NoTimestamp)
		}
		inOrder = inOrder && r.Offset == c.count
		c.count++
		if c.rebuild != nil && len(c.errs) == 0 {
			if err := c.rebuild.Append(r.Timestamp, r.Key, r.Value, r.Headers); err != nil {
				return Reject(ErrUndecodable, "%v", err)
			}
		}
	}
	if err := it.Err(); err != nil {
		return c.decodeError(err)
	}
	c.irregular = it.IrregularFraming()
	if c.rebuild != nil && firstNegative < record.NoTimestamp && len(c.errs) == 0 {
		// Kafka's batch builder rejects negative timestamps, although a batch stored unchanged may have them.
		return Reject(ErrInvalidTimestamp, "Invalid negative timestamp %d", firstNegative)
	}
	if c.sizesOnly && !inOrder && len(c.errs) == 0 {
		// Kafka tries to rebuild such a batch and fails, because it has skipped the keys and values.
		return Reject(ErrUndecodable, "offsets in the compressed batch are not 0, 1, 2, … in topic partition %s", c.Name)
	}
	return nil
}

// decodeError returns the rejection for records that cannot be decoded, for data that does not decompress, and for data
// that decompresses to more than the limit.
func (c *Validator) decodeError(err error) error {
	var invalid *record.InvalidRecordError
	switch {
	case errors.As(err, &invalid):
		return Reject(ErrInvalidRecord, "%s", invalid.Reason)
	case errors.Is(err, record.ErrTooLarge):
		return c.decompressesTooLarge()
	}
	return Reject(ErrUndecodable, "%v", err)
}

// decompressesTooLarge rejects a batch that decompresses to more than the limit. Kafka has no such limit. The reason is
// ErrMessageTooLarge because Kafka's clients then split the batch.
func (c *Validator) decompressesTooLarge() error {
	bound := c.Decode.MaxBytes
	if bound <= 0 {
		bound = record.DefaultMaxBytes
	}
	return &Error{Reason: ErrMessageTooLarge, OnWire: true, Text: fmt.Sprintf("The record batch in the append to "+
		"%s decompresses to more than %d bytes or holds a record too large for tidemark.memory.bytes: "+
		"send fewer records in a batch, or smaller ones.",
		c.Name, bound)}
}

// checkRecord checks one record. A missing key takes precedence over a bad timestamp.
func (c *Validator) checkRecord(b record.Batch, r *record.Record) {
	if text, badTime := c.recordFault(b, r); text != "" {
		c.errs = append(c.errs, RecordError{BatchIndex: int32(c.count), Message: text})
		c.badTime = c.badTime || badTime
		return
	}
	c.minTs = min(c.minTs, r.Timestamp)
	c.maxTs = max(c.maxTs, r.Timestamp)
}

func (c *Validator) recordFault(b record.Batch, r *record.Record) (text string, badTime bool) {
	if c.Config.CleanupPolicy.Compact() && r.KeySize < 0 {
		return "Compacted topic cannot accept message without key in topic partition " + c.Name, false
	}
	if c.Config.MessageTimestampType == record.CreateTime && r.Timestamp != record.NoTimestamp {
		if c.outOfRange(r.Timestamp) {
			return fmt.Sprintf("Timestamp %d of message with offset %d is out of range. "+
				"The timestamp should be within [%d, %d]", r.Timestamp, r.Offset,
				c.NowMs-c.Config.MessageTimestampBeforeMaxMs, c.NowMs+c.Config.MessageTimestampAfterMaxMs), true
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
func (c *Validator) outOfRange(ts int64) bool {
	diff := c.NowMs - ts
	return diff > c.Config.MessageTimestampBeforeMaxMs || -diff > c.Config.MessageTimestampAfterMaxMs
}

// describe formats a record as Kafka does. For a compressed batch that is stored unchanged, Kafka reads only the sizes.
func (c *Validator) describe(r *record.Record) string {
	name := "DefaultRecord"
	keyLen := max(r.KeySize, 0)
	valueLen := max(r.ValueSize, 0)
	if c.sizesOnly {
		name = "PartialDefaultRecord"
		keyLen = r.KeySize
		valueLen = r.ValueSize
	}
	return fmt.Sprintf("%s(offset=%d, timestamp=%d, key=%d bytes, value=%d bytes)",
		name, r.Offset, r.Timestamp, keyLen, valueLen)
}

// recordErrors returns the error for a batch with invalid records.
func (c *Validator) recordErrors() error {
	e := &Error{Reason: ErrInvalidRecord, OnWire: true, RecordErrors: c.errs}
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
