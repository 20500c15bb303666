package monitor

import (
	"context"
	"slices"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// unreadRecord is the state of the search for the first record that a group has not read.
type unreadRecord struct {
	offset    int64 // of the record if found is set; otherwise the search continues here
	found     bool
	timestamp int64
}

// headerPrecisionMs is the span of timestamps up to which a batch's header stands for all its records.
const headerPrecisionMs = 1000

// NextUnread returns the first record in [from, end) that a consumer gets. If there is none, offset is at least end.
// After an error, offset is where the search stopped.
func NextUnread(ctx context.Context, log *commitlog.Reader, from, end int64, m record.Memory) (offset, timestamp int64,
	err error) {
	r := unreadRecord{offset: from}
	for !r.found && r.offset < end && err == nil {
		if err = ctx.Err(); err == nil {
			r, err = readUnread(log, r.offset, end, m)
		}
	}
	if !r.found {
		return r.offset, -1, err
	}
	return r.offset, r.timestamp, nil
}

// readUnread looks at the batch that holds offset. It skips markers and aborted records: a consumer that has read
// everything often commits the offset of a marker, and its lag in seconds would grow for ever.
func readUnread(log *commitlog.Reader, offset, hw int64, m record.Memory) (unreadRecord, error) {
	s, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: hw,
		Isolation: commitlog.ReadCommitted})
	if err != nil {
		return unreadRecord{offset: offset}, err
	}
	defer s.Release()
	if s.SizeBytes == 0 {
		return unreadRecord{offset: hw}, nil
	}
	h, err := readHeader(&s)
	switch {
	case err != nil:
		return unreadRecord{offset: offset}, err
	case h.IsControl() || h.Count == 0 || isAborted(h, s.AbortedTxns):
		return unreadRecord{offset: h.NextOffset()}, nil
	case h.TimestampType() == record.LogAppendTime:
		return unreadRecord{max(offset, h.BaseOffset), true, h.MaxTimestamp}, nil
	case h.Count > 0 && !h.HasDeleteHorizon() && h.MaxTimestamp-h.BaseTimestamp <= headerPrecisionMs:
		return unreadRecord{max(offset, h.BaseOffset), true, h.BaseTimestamp}, nil
	}
	return decodeUnread(&s, offset, m)
}

func readHeader(s *commitlog.Slice) (record.Header, error) {
	head := make([]byte, min(s.SizeBytes, record.HeaderSize))
	if n, err := s.File.ReadAt(head, s.Pos); n < len(head) {
		return record.Header{}, err
	}
	return record.ParseHeader(head)
}

func isAborted(h record.Header, aborted []index.AbortedTxn) bool {
	return h.IsTransactional() && slices.ContainsFunc(aborted, func(t index.AbortedTxn) bool {
		return t.ProducerID == h.ProducerID && t.FirstOffset <= h.LastOffset && h.LastOffset <= t.LastOffset
	})
}

func decodeUnread(s *commitlog.Slice, offset int64, m record.Memory) (unreadRecord, error) {
	batch, err := s.Bytes()
	if err != nil {
		return unreadRecord{offset: offset}, err
	}
	it, err := record.NewIterator(batch, record.IterOptions{SkipKV: true, Memory: m})
	if err != nil {
		return unreadRecord{offset: offset}, err
	}
	defer it.Close()
	next := it.Header().NextOffset()
	for it.Next() {
		if r := it.Record(); r.Offset >= offset {
			return unreadRecord{r.Offset, true, r.Timestamp}, nil
		}
	}
	return unreadRecord{offset: next}, it.Err()
}
