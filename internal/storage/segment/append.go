package segment

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/summary"
	"tidemark/record"
)

// writerState is the state of appends. There is only one writer at a time, but any reader may start a rebuild of the
// indexes, and holds mu meanwhile to keep the writer out.
type writerState struct {
	mu locks.Mutex // guards appendPoint and all writes to the offset and time index
	appendPoint

	// Only the writer uses these fields, so they need no lock.
	createdMs    int64
	firstTs      int64 // largest timestamp of the first batch, if firstTsKnown
	firstTsKnown bool
	preallocated bool // the .log file may be longer than its batches
}

// appendPoint is the end of the indexed part of an active segment. Between Write and Index, the log extends beyond it.
type appendPoint struct {
	indexedTo  int64 // position after the last indexed batch
	nextOffset int64 // lowest offset that the next batch may have
	sinceEntry int64 // bytes since the last index entry
}

// Batch describes a written batch for the indexes.
type Batch struct {
	summary.Batch
	MaxTimestamp int64 // ms, as in the header
	SizeBytes    int64
}

// BatchOf describes the batch with the header h at the position pos. A caller that has read the records should set
// Smallest.
func BatchOf(h record.Header, pos int64) Batch {
	return Batch{Batch: summary.BatchOf(h, pos), MaxTimestamp: h.MaxTimestamp, SizeBytes: int64(h.SizeBytes)}
}

// Activate prepares an opened segment for appends, and extends its index files to their full size. next is the log end
// offset.
//
// As in Kafka, the count of bytes since the last index entry starts at 0 after a restart.
func (s *Segment) Activate(next int64) error {
	if _, err := s.LargestTimestamp(); err != nil {
		return err
	}
	size, err := s.Size()
	if err != nil {
		return err
	}
	s.check.inheritedSize.Store(size)
	s.check.inheritedEnd.Store(next)
	s.writer.indexedTo, s.writer.nextOffset = size, next
	s.active.Store(true)
	s.setVerifiedFrom(size)
	defer s.flush.dirty.Store(true)
	f := s.files()
	// A log that has lost its last records reuses their offsets, so drop their entries. A corrupt index can be ignored,
	// because it is rebuilt before its first use.
	if s.has(HasTxn) {
		if err := f.txns.Truncate(next); err != nil && !isBadIndex(err) {
			return err
		}
	}
	if err := f.offsets.Grow(); err != nil {
		return err
	}
	s.setPresent(HasIndex | HasTime)
	return f.times.Grow()
}

// Write appends whole batches and returns their position. firstTs is the MaxTimestamp of the first one. The caller then
// calls [Segment.Index] for the batches. After an error the end of the file is undefined, and nothing more may be
// written unless [Segment.Undo] succeeds.
func (s *Segment) Write(batches []byte, firstTs int64) (pos int64, err error) {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	pos, err = s.Size()
	if err != nil {
		return 0, err
	}
	if pos+int64(len(batches)) > math.MaxInt32 {
		return 0, fmt.Errorf("append to segment %020d: %d bytes at position %d exceed 2 GiB",
			s.base, len(batches), pos)
	}
	f := s.files()
	if err := s.makeOffsetIndex(f); err != nil {
		return 0, err
	}
	s.summary.beginChange(s, pos)
	defer s.flush.dirty.Store(true)
	if _, err := f.log.WriteAt(batches, pos); err != nil {
		return 0, err
	}
	if pos == 0 {
		s.writer.firstTs, s.writer.firstTsKnown = firstTs, true
	}
	s.fresh.noteAppend(pos, s.env.Clock())
	s.size.Store(pos + int64(len(batches)))
	return pos, nil
}

func (s *Segment) makeOffsetIndex(f *files) error {
	if s.has(HasIndex) {
		return nil
	}
	if err := f.offsets.Grow(); err != nil {
		return err
	}
	s.setPresent(HasIndex)
	return nil
}

// Index accounts for written batches. For each, it raises the largest timestamp and, if more than the index interval
// was written since the last entry, adds an entry to both indexes. The entries of one call share their writes. If an
// index fills up, Index still accounts for all batches, and returns index.ErrFull.
//
// The entries are the same as Kafka's. The offset index gets the last offset of the batch and its start, and the first
// batch of a segment never has an entry. The time index gets the largest timestamp so far and the last offset of the
// first batch with that timestamp.
func (s *Segment) Index(batches ...Batch) (err error) {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	defer s.flush.dirty.Store(true)
	s.fresh.noteBatches(batches)
	for _, b := range batches {
		if err = cmp.Or(s.indexBatch(b), err); err != nil && !errors.Is(err, index.ErrFull) {
			break
		}
	}
	return cmp.Or(s.files().writeBuffered(), err)
}

func (f *files) writeBuffered() error {
	return cmp.Or(f.offsets.WriteBuffered(), f.times.WriteBuffered())
}

func (s *Segment) indexBatch(b Batch) error {
	s.writer.indexedTo, s.writer.nextOffset = b.Pos+b.SizeBytes, b.LastOffset+1
	s.summary.extend(b)
	largest := s.raiseLargest(b)
	if s.writer.sinceEntry > s.cfg.IndexIntervalBytes {
		f := s.files()
		if err := f.offsets.Buffer(b.LastOffset, b.Pos); err != nil {
			return err
		}
		if _, err := f.times.Buffer(largest.Timestamp, largest.Offset, false); err != nil {
			return err
		}
		s.writer.sinceEntry = 0
	}
	s.writer.sinceEntry += b.SizeBytes
	return nil
}

// writtenEnd returns the position and the offset after the last batch of an active segment.
func (s *Segment) writtenEnd() (pos, offset int64) {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	return s.writer.indexedTo, s.writer.nextOffset
}

// indexedSizeLocked returns the length of the log that a rebuild must cover. It leaves out batches between Write and
// Index, because the writer is about to index them. The caller holds writer.mu.
func (s *Segment) indexedSizeLocked() (int64, error) {
	if s.active.Load() {
		return s.writer.indexedTo, nil
	}
	return s.Size()
}

// Finish makes an active segment inactive. It writes the largest timestamp as the closing entry of the time index, and
// trims all files to their content. It does nothing to an inactive segment.
func (s *Segment) Finish() error {
	if !s.active.Load() {
		return nil
	}
	largest, err := s.largestEntry()
	if err != nil {
		return err
	}
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	defer s.flush.dirty.Store(true)
	f := s.files()
	if err := s.makeOffsetIndex(f); err != nil { // Kafka leaves one even for an empty segment
		return err
	}
	if err := s.writePendingTxns(); err != nil {
		return err
	}
	if s.CanHold(largest.Offset) {
		if _, err := f.times.Append(largest.Timestamp, largest.Offset, true); err != nil {
			return err
		}
	}
	if err := s.trimIndexes(f); err != nil {
		return err
	}
	if err := s.trimLog(f); err != nil {
		return err
	}
	s.fresh.forgetBatches(0)
	s.active.Store(false)
	return nil
}

func (s *Segment) trimIndexes(f *files) error {
	if s.has(HasIndex) {
		if err := f.offsets.Trim(); err != nil {
			return err
		}
	}
	return f.times.Trim()
}

func (s *Segment) trimLog(f *files) error {
	if !s.writer.preallocated {
		return nil
	}
	size, err := s.Size()
	if err != nil {
		return err
	}
	if err := f.log.Truncate(size); err != nil {
		return err
	}
	s.writer.preallocated = false
	return nil
}
