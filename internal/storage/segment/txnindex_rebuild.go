package segment

import (
	"slices"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// rebuildTxns computes the transaction index from the log, and rewrites the file if it differs. Existing entries stay
// unless the log contradicts them, because their markers may have been lost to compaction or corruption. The caller
// holds check.mu.
func (s *Segment) rebuildTxns(reason string) error {
	if s.env.Aborted == nil {
		return nil
	}
	if s.disk.replaced.Load() {
		return errReplaced
	}
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	size, err := s.indexedSizeLocked()
	if err != nil {
		return err
	}
	have, corrupt, err := s.readTxns()
	if err != nil {
		return err
	}
	old := txnFilter{rest: s.plausibleTxns(have), lastMarker: map[int64]int64{}}
	replayed, err := s.env.Aborted(s, func(fn BatchFunc) error {
		return s.eachBatch(size, func(h record.Header, load func() ([]byte, error)) error {
			if err := old.batch(h, load); err != nil {
				return err
			}
			return fn(h, load)
		})
	})
	if err != nil {
		return err
	}
	want := mergeTxns(append(old.kept, slices.DeleteFunc(old.rest, old.spansMarker)...), replayed)
	if !corrupt && slices.Equal(have, want) {
		return nil
	}
	return s.writeTxns(want, reason)
}

// readTxns returns the readable entries of the transaction index, and whether the file is corrupt.
func (s *Segment) readTxns() (txns []index.AbortedTxn, corrupt bool, err error) {
	x := s.files().txns
	if txns, err = x.All(); isBadIndex(err) {
		return txns, true, nil
	} else if err != nil {
		return nil, false, err
	}
	if err = x.Check(); isBadIndex(err) {
		return txns, s.has(HasTxn), nil // a segment without aborts has no file
	}
	return txns, false, err
}

// distrustTxnFile keeps readers from relying on an unchecked transaction index while it is rewritten.
func (s *Segment) distrustTxnFile() {
	s.check.inheritedEnd.Store(0)
	s.check.txnsSealed.Store(false)
}

func (s *Segment) writeTxns(want []index.AbortedTxn, reason string) error {
	s.distrustTxnFile()
	s.env.Metrics.TxnIndexesRebuilt.Add(1)
	s.env.Logger.Warn("rebuilding the transaction index of a segment", "segment", s.LogName(), "reason", reason)
	defer s.flush.dirty.Store(true)
	txns := s.files().txns
	if err := txns.Reset(); err != nil {
		return err
	}
	for _, t := range want {
		s.setPresent(HasTxn)
		if err := txns.Append(t); err != nil {
			return err
		}
	}
	return nil
}

// eachBatch calls fn for every batch in the first size bytes, and continues if fn reports corruption. Unlike
// Batches it uses no index, so it can run during a check.
func (s *Segment) eachBatch(size int64, fn BatchFunc) error {
	sc := s.scan(0, size, scanOptions{checksums: true, gaps: true, noIndex: true, mayBeTorn: true})
	defer sc.close()
	for sc.next() {
		if err := batchlog.IgnoreCorruption(fn(sc.Header(), sc.Batch)); err != nil {
			return err
		}
	}
	return sc.ioErr()
}

// plausibleTxns drops entries that contradict themselves, and stops at the first entry that is out of order.
func (s *Segment) plausibleTxns(txns []index.AbortedTxn) []index.AbortedTxn {
	var out []index.AbortedTxn
	last := s.base - 1
	for _, t := range txns {
		if t.LastOffset <= last {
			break
		}
		if !t.Plausible() || t.ProducerID < 0 {
			continue
		}
		out, last = append(out, t), t.LastOffset
	}
	return out
}

// txnFilter drops an entry if the batch at its offset is not an abort marker of its producer, or if an earlier
// marker has ended its transaction.
type txnFilter struct {
	kept, rest []index.AbortedTxn
	lastMarker map[int64]int64 // offsets by producer id
}

func (k *txnFilter) spansMarker(t index.AbortedTxn) bool {
	marker, found := k.lastMarker[t.ProducerID]
	return found && t.FirstOffset <= marker
}

func (k *txnFilter) batch(h record.Header, load func() ([]byte, error)) error {
	for len(k.rest) > 0 && k.rest[0].LastOffset <= h.LastOffset {
		t := k.rest[0]
		k.rest = k.rest[1:]
		if t.LastOffset >= h.BaseOffset {
			aborts, err := IsAbort(h, load)
			if err != nil {
				return err
			}
			if !aborts || t.ProducerID != h.ProducerID {
				continue
			}
		}
		if !k.spansMarker(t) {
			k.kept = append(k.kept, t)
		}
	}
	if h.IsControl() {
		k.lastMarker[h.ProducerID] = h.LastOffset
	}
	return nil
}

// mergeTxns merges two lists that are sorted by LastOffset. If their entries for a marker do not match, b wins.
func mergeTxns(a, b []index.AbortedTxn) []index.AbortedTxn {
	var out []index.AbortedTxn
	for len(a) > 0 || len(b) > 0 {
		if len(b) == 0 || len(a) > 0 && a[0].LastOffset < b[0].LastOffset {
			out, a = append(out, a[0]), a[1:]
			continue
		}
		if len(a) > 0 && a[0].LastOffset == b[0].LastOffset {
			if a[0].Matches(b[0]) {
				b = b[1:]
				continue
			}
			a = a[1:]
		}
		out, b = append(out, b[0]), b[1:]
	}
	return out
}
