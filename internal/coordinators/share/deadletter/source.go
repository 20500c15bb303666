package deadletter

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// errSourceMoved means that another leader has to copy the records.
var errSourceMoved = errors.New("this broker no longer has the log of the records")

// errSourceRemote means that remote storage or a repair has not delivered the records to copy. Another attempt may get
// them.
var errSourceRemote = fmt.Errorf("the records to copy are remote or await repair: %w", kerr.KafkaStorageError)

// sourceRecord holds the parts of a source record that are copied into its DLQ record.
type sourceRecord struct {
	key, value []byte
	found      bool
}

// source reads the records to copy, and caches one batch of them.
type source struct {
	log   *replica.Partition
	image func() *metadata.Image
	// maxBytes limits a record, and all records of a compressed batch together, as in Kafka.
	maxBytes int
	last     int64 // highest offset that will be requested

	from, to int64 // records covers the offsets in [from, to)
	records  map[int64]sourceRecord
}

// at returns the record at an offset. Its found field is false if the record is deleted, corrupt or too large.
//
// Errors: errSourceMoved, errSourceRemote.
func (s *source) at(ctx context.Context, offset int64) (sourceRecord, error) {
	if offset < s.from || offset >= s.to {
		s.from = offset
		s.to = offset + 1
		s.records = nil
		switch err := s.load(ctx, offset); {
		case err != nil && s.moved():
			return sourceRecord{}, errSourceMoved
		case errors.Is(err, errSourceRemote):
			return sourceRecord{}, err
		}
	}
	return s.records[offset], nil
}

// moved reports whether the partition still exists, but has no log here.
func (s *source) moved() bool {
	_, err := s.log.Log()
	return err != nil && s.image().TopicByID(s.log.TopicID) != nil
}

// load caches the records of the first batch that ends at or after an offset. Its records were delivered, so they are
// committed, even if this broker no longer leads or its high watermark has not caught up after an election.
func (s *source) load(ctx context.Context, offset int64) error {
	slice, err := s.log.ReadToEnd(offset, 1)
	switch {
	case errors.Is(err, commitlog.ErrRemote):
		data, err := s.readRemote(ctx, offset)
		if err != nil {
			return err
		}
		return s.decode(data, offset)
	case errors.Is(err, commitlog.ErrTierUnknown), errors.Is(err, replica.ErrAwaitingRepair):
		return errSourceRemote
	case err != nil:
		return err
	}
	defer slice.Release()
	log, err := s.log.Log()
	if err != nil {
		return err
	}
	batches := record.NewScanner(slice.File, slice.Pos, slice.Pos+int64(slice.SizeBytes))
	if !batches.Next() {
		return batches.Err()
	}
	defer batches.Reserve(log.BatchMemory())()
	data, err := batches.Batch()
	if err != nil {
		return err
	}
	return s.decode(data, offset)
}

// readRemote reads from remote storage. It waits only briefly, because it holds one of the batchesPerLeader slots. The
// download continues in the background.
func (s *source) readRemote(ctx context.Context, offset int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.log.TierSettings().FetchWait)
	defer cancel()
	records, err := s.log.ReadToEndRemote(ctx, offset, 1)
	gone := errors.As(err, new(*commitlog.OffsetOutOfRangeError)) || errors.Is(err, commitlog.ErrCorruptMessage)
	if err != nil && !gone {
		err = errSourceRemote
	}
	return records.Batches, err
}

// decode caches the records of the first batch in data, from an offset on.
func (s *source) decode(data []byte, offset int64) error {
	h, entry, _, err := record.NextEntry(data)
	if err != nil {
		return err
	}
	s.to = max(s.to, h.NextOffset())
	if !record.ValidCRC(entry) { // copying would hide the corruption
		return nil
	}
	var o record.IterOptions
	if h.Codec() != record.None {
		o.MaxBytes = int64(max(s.maxBytes, 1))
	}
	records := map[int64]sourceRecord{}
	for r, err := range batchlog.Records(entry, o) {
		if err != nil {
			return err
		}
		size := recordBytes(r.Offset-h.BaseOffset, r.Timestamp-h.BaseTimestamp, r.Key, r.Value, r.Headers)
		if offset <= r.Offset && r.Offset <= s.last && size <= s.maxBytes {
			records[r.Offset] = sourceRecord{bytes.Clone(r.Key), bytes.Clone(r.Value), true}
		}
	}
	s.records = records
	return nil
}
