package segment

import (
	"cmp"
	"fmt"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
)

// RecoveryResult is the result of [Segment.Recover].
type RecoveryResult struct {
	NextOffset int64 // offset after the last good batch, or the base offset if there is none
	SizeBytes  int64 // position after the last good batch
	TailBytes  int64 // length of the rest of the file
	Corruption error // the *record.CorruptError that stopped the scan before the end of the file, or nil
}

// BatchFunc is a callback that receives the batches of a segment in order. load returns the bytes of the batch, which
// are valid during the call.
type BatchFunc func(h record.Header, load func() ([]byte, error)) error

// Recover reads every batch after an unclean shutdown, and rebuilds the offset and time index. It empties the
// transaction index, which fn must fill again. limit is the base offset of the next segment, or 0 if there is none.
// The segment must have no readers yet, so the indexes are rewritten in place, which also works on a full disk.
// A segment from [OpenReadOnly] builds them in memory instead, and leaves all three to [Recovering.StoreRecovered].
//
// If strict is true, Recover verifies checksums and gaps, and skips corruption that is followed by good batches.
// Otherwise it stops at the first bad header. If fn returns a *record.CorruptError, the batch counts as corrupt. Any
// other error ends the recovery.
//
// Recover does not change the log, because the handling of a bad tail depends on the later segments. The caller chooses
// between [Recovering.TruncateTail] and [Recovering.KeepTail].
func (s *Segment) Recover(strict bool, limit int64, fn BatchFunc) (RecoveryResult, error) {
	return s.recoverWith(strict, limit, nil, fn)
}

func (s *Segment) recoverWith(strict bool, limit int64, w *batchRewriter, fn BatchFunc) (RecoveryResult, error) {
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	r, err := s.recoverLocked(strict, limit, w, fn)
	if err != nil {
		return r, fmt.Errorf("recover segment %020d: %w", s.base, err)
	}
	return r, nil
}

func (s *Segment) recoverLocked(strict bool, limit int64, w *batchRewriter, fn BatchFunc) (RecoveryResult, error) {
	r := RecoveryResult{NextOffset: s.base}
	f := s.files()
	size, err := f.log.Size()
	if err != nil {
		return r, err
	}
	s.size.Store(size)
	defer s.flush.dirty.Store(true)
	b, unstored, err := s.startRecovery()
	if err != nil {
		return r, err
	}
	if strict { // only a strict scan visits all good batches, which the timestamp summary needs
		b.summary = summary.New(s.base)
	}
	o := scanOptions{checksums: strict, gaps: strict, skipCorruption: strict, noIndex: true, mayBeTorn: true}
	s.limit.Store(limit)
	sc := s.scan(0, size, o)
	defer sc.close()
	load := sc.Batch // a method value allocates
	for sc.next() {
		if err := w.add(sc.Header(), sc.Pos()); err != nil {
			return r, err
		}
		if err := s.recoverBatch(&sc, &r, b, fn(sc.Header(), load)); err != nil {
			return r, err
		}
	}
	if err := sc.ioErr(); err != nil {
		return r, err
	}
	r.Corruption = sc.Err()
	r.TailBytes = size - r.SizeBytes
	if err := b.write(true); err != nil {
		return r, err
	}
	s.publishIndexes(b, unstored)
	s.setTxnTrust(compared)
	if strict {
		s.setVerified()
		s.summary.set(b.summary)
	}
	return r, nil
}

// startRecovery returns a builder with empty indexes, and which of them are not in the segment's files.
func (s *Segment) startRecovery() (b *indexBuilder, unstored PresentFiles, err error) {
	f := s.files()
	if !s.names.is(namesReadOnly) {
		b = s.newBuilder(f.offsets, f.times)
		return b, 0, cmp.Or(b.reset(), s.resetTxns())
	}
	b = s.newBuilder(memoryIndexes(s.base, s.cfg.MaxIndexBytes))
	s.publishIndexes(b, HasIndex|HasTime) // the check of a leader epoch must not use the entries on disk
	f.offsets.Retire(errSuperseded)
	f.times.Retire(errSuperseded)
	return b, HasIndex | HasTime, b.reset()
}

// recoverBatch indexes or rejects the scanner's batch, for which the BatchFunc has returned err.
func (s *Segment) recoverBatch(sc *scanner, r *RecoveryResult, b *indexBuilder, err error) error {
	if corrupt := batchlog.AsCorruption(err); corrupt != nil {
		sc.Reject(corrupt.Reason)
		return nil
	}
	if err != nil {
		return err
	}
	if err := b.add(BatchOf(sc.Header(), sc.Pos())); err != nil {
		return err
	}
	r.NextOffset = sc.Header().NextOffset()
	r.SizeBytes = sc.Pos() + int64(sc.Header().SizeBytes)
	return nil
}

// KeepTail records the bytes after the last good batch as corruption instead of truncating them.
func (s Recovering) KeepTail(tail Corruption) { s.recordCorruption(tail) }

// truncateTail shortens the log to size bytes, which must be the end of a batch. The indexes must have no entries past
// that point.
func (s *Segment) truncateTail(size int64) error {
	defer s.nextGeneration()
	s.summary.beginChange(s, size)
	s.KeyIndexFile().remove()
	defer s.flush.dirty.Store(true)
	if err := s.files().log.Truncate(size); err != nil {
		return fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	s.size.Store(size)
	s.dropCorruption(size)
	s.summary.truncate(s, size)
	return nil
}
