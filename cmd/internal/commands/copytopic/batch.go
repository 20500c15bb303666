package copytopic

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

// Upper bounds for the bytes that frame a record and a header.
const recordOverhead, headerOverhead = 36, 10

// MaxSize returns an upper bound for the bytes of a record in an uncompressed batch.
func MaxSize(r *record.Record) int {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// sourceRecord is a fetched record that has not been written yet.
type sourceRecord struct {
	record.Record
	codec record.Codec
	size  int    // upper bound of the uncompressed size
	batch []byte // the source batch, if it is compressed, has only this record and can be resent
}

func newSourceRecord(r *record.Record, b fetchedBatch) sourceRecord {
	s := sourceRecord{codec: b.Codec(), size: MaxSize(r), Record: record.Record{
		Offset: r.Offset, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}}
	for _, h := range r.Headers {
		s.Headers = append(s.Headers, record.RecordHeader{Key: bytes.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	if b.Magic == 2 && s.codec != record.None && b.LastOffsetDelta() == 0 && b.TimestampType() == record.CreateTime {
		s.batch = bytes.Clone(b.data)
	}
	return s
}

// encode builds a batch with the codec that the records had in the source. A record larger than maxBytes is accepted
// only if it compresses well, so encode reuses its source batch if possible, or else compresses at the highest level.
func encode(b *record.Builder, records []sourceRecord, p producer, maxBytes int) ([]byte, error) {
	o := record.DefaultBuilderOptions()
	o.ProducerID, o.ProducerEpoch, o.BaseSequence = p.ID, p.Epoch, p.Sequence
	if len(records) == 1 && records[0].size > maxBytes {
		if records[0].batch != nil {
			return withProducer(records[0].batch, p)
		}
		o.Level = math.MaxInt8 // each codec clamps it
	}
	for _, r := range records {
		o.Codec = cmp.Or(o.Codec, r.codec)
	}
	b.Reset(o)
	for _, r := range records {
		if err := b.Append(r.Timestamp, r.Key, r.Value, r.Headers); err != nil {
			return nil, err
		}
	}
	return bytes.Clone(b.Bytes()), nil // the client may still read a request after its timeout
}

// withProducer returns a stored batch as p would send it outside a transaction.
func withProducer(stored record.Batch, p producer) ([]byte, error) {
	const crcEnd = 21 // the checksum covers the bytes after it
	var b kmsg.RecordBatch
	if err := b.ReadFrom(stored); err != nil {
		return nil, err
	}
	b.FirstOffset, b.PartitionLeaderEpoch, b.Attributes = 0, record.NoLeaderEpoch, int16(stored.Codec())
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = p.ID, p.Epoch, p.Sequence
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil), nil
}
