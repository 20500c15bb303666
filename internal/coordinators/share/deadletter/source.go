package deadletter

import (
	"bytes"
	"errors"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// errSourceMoved says that another leader has to copy the records.
var errSourceMoved = errors.New("this broker no longer has the log of the records")

// original is what a letter copies of a record.
type original struct {
	key, value []byte
	found      bool
}

// source reads the records to copy, and keeps those of one batch.
type source struct {
	log   *replica.Partition
	image func() *metadata.Image
	// maxBytes limits a record, and all records of a compressed batch together, as in Kafka.
	maxBytes int
	last     int64 // no higher offset is asked for

	from, to int64 // records holds what there is at the offsets from the one to before the other
	records  map[int64]original
}

// at returns the record at an offset. It is not found if it is gone, damaged or too large.
//
// Errors: errSourceMoved.
func (s *source) at(offset int64) (original, error) {
	if offset < s.from || offset >= s.to {
		s.from, s.to, s.records = offset, offset+1, nil
		if s.load(offset) != nil && s.moved() {
			return original{}, errSourceMoved
		}
	}
	return s.records[offset], nil
}

// moved reports whether the partition still exists, but has no log here.
func (s *source) moved() bool {
	_, err := s.log.Log()
	return err != nil && s.image().TopicByID(s.log.TopicID) != nil
}

// load reads the first batch that ends at or after an offset. Its records were handed out, so they are committed, even
// if this broker no longer leads or its high watermark has not caught up after an election.
func (s *source) load(offset int64) error {
	slice, err := s.log.ReadToEnd(offset, 1)
	if err != nil {
		return err
	}
	defer slice.Release()
	data, err := slice.Bytes()
	if err != nil {
		return err
	}
	h, entry, _, err := record.NextEntry(data)
	if err != nil {
		return err
	}
	if s.to = max(s.to, h.NextOffset()); !record.ValidCRC(entry) { // a copy would get a valid checksum
		return nil
	}
	var o record.IterOptions
	if h.Codec() != record.None {
		o.MaxBytes = int64(max(s.maxBytes, 1))
	}
	it, err := record.NewIterator(entry, o)
	if err != nil {
		return err
	}
	records := map[int64]original{}
	for it.Next() {
		r := it.Record()
		size := recordBytes(r.Offset-h.BaseOffset, r.Timestamp-h.BaseTimestamp, r.Key, r.Value, r.Headers)
		if offset <= r.Offset && r.Offset <= s.last && size <= s.maxBytes {
			records[r.Offset] = original{bytes.Clone(r.Key), bytes.Clone(r.Value), true}
		}
	}
	if it.Err() == nil {
		s.records = records
	}
	return it.Err()
}
