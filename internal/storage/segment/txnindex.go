package segment

import (
	"errors"
	"slices"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// pendingTxns holds entries of the transaction index that did not fit on a full disk. They follow the entries in the
// file.
type pendingTxns struct {
	mu   locks.Mutex
	txns []index.AbortedTxn
}

// AppendAborted records an aborted transaction whose marker lies in this segment. The marker is already in the log, so
// a full disk is not an error: the entry stays in memory, visible to readers, and is written later.
func (s *Segment) AppendAborted(t index.AbortedTxn) error {
	defer s.flush.dirty.Store(true)
	s.setPresent(HasTxn)
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()
	s.pending.txns = append(s.pending.txns, t)
	err := s.writePendingLocked()
	if vfs.IsFull(err) {
		return nil
	}
	return err
}

func (s *Segment) writePendingTxns() error {
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()
	return s.writePendingLocked()
}

func (s *Segment) writePendingLocked() error {
	for len(s.pending.txns) > 0 {
		err := s.files().txns.Append(s.pending.txns[0])
		// If the index already ends with this entry, a rebuild found the marker in the log first.
		var order *index.OrderError
		if err != nil && !(errors.As(err, &order) && order.Got == order.Last) {
			return err
		}
		s.pending.txns = s.pending.txns[1:]
	}
	return nil
}

// CollectAborted returns the aborted transactions that end in this segment and overlap the offsets [from, to). If done
// is true, later segments have no more of them.
func (s *Segment) CollectAborted(from, to int64) (txns []index.AbortedTxn, done bool, err error) {
	return s.backend.collectAborted(from, to)
}

func (s localSegment) collectAborted(from, to int64) (txns []index.AbortedTxn, done bool, err error) {
	if !s.TxnsVerified() {
		if err := s.ensureTrust(txnsChecked); err != nil {
			return nil, false, err
		}
	}
	return s.readAborted(from, to)
}

// PeekAborted is like CollectAborted, but does not wait for the transaction index of a large segment to be compared
// with the log. If checked is false, the caller must confirm the result.
func (s *Segment) PeekAborted(from, to int64) (txns []index.AbortedTxn, done, checked bool, err error) {
	if s.TxnsReady() || !s.defersChecks() {
		txns, done, err = s.CollectAborted(from, to)
		return txns, done, true, err
	}
	if !s.trusts(endsChecked) && s.check.mu.TryLock() {
		err = s.trySeal()
		s.check.mu.Unlock()
		if err != nil {
			return nil, false, false, err
		}
	}
	checked = s.TxnsReady() // load this first: a concurrent rebuild does not fix entries already read
	if txns, done, err = s.readAborted(from, to); isBadIndex(err) {
		return nil, false, false, nil
	}
	return txns, done, checked || s.wroteTxnsFrom(from), err
}

// wroteTxnsFrom reports whether this process wrote all entries with markers from offset on, and a search finds them.
func (s *Segment) wroteTxnsFrom(offset int64) bool {
	if end := s.check.inheritedEnd.Load(); end == 0 || offset < end {
		return false
	}
	if !s.check.txnOrderValid.Load() && (!s.has(HasTxn) || s.files().txns.Check() == nil) {
		s.check.txnOrderValid.Store(true)
	}
	return s.check.txnOrderValid.Load()
}

func (s *Segment) readAborted(from, to int64) (txns []index.AbortedTxn, done bool, err error) {
	if !s.has(HasTxn) {
		return nil, false, nil
	}
	// Entries move from memory to the file, so reading the file first could miss one.
	s.pending.mu.Lock()
	pending := slices.Clone(s.pending.txns)
	s.pending.mu.Unlock()
	txns, done, err = s.files().txns.Collect(from, to)
	if err != nil || done {
		return txns, done, err
	}
	txns, done = collectPending(txns, pending, from, to)
	return txns, done, nil
}

// collectPending adds the pending entries to txns, by the rules of [index.TxnIndex.Collect].
func collectPending(txns, pending []index.AbortedTxn, from, to int64) (all []index.AbortedTxn, done bool) {
	for _, t := range pending {
		inFile := len(txns) > 0 && t.LastOffset <= txns[len(txns)-1].LastOffset
		if !inFile && t.LastOffset >= from && t.FirstOffset < to {
			txns = append(txns, t)
		}
		if t.Settles(to) {
			return txns, true
		}
	}
	return txns, false
}

// TxnsReady reports whether the transaction index was checked. If not, CollectAborted may have to read all headers.
func (s *Segment) TxnsReady() bool { return s.trusts(txnsChecked) || s.check.txnsSealed.Load() }

// SetOpenTxn caches a value for [Segment.OpenTxn]. The segment itself does not use it.
func (s *Segment) SetOpenTxn(first int64) { s.openTxn.Store(&first) }

// OpenTxn returns the first offset of the oldest transaction that was open at the start of the segment, or false before
// SetOpenTxn.
func (s *Segment) OpenTxn() (first int64, known bool) {
	if p := s.openTxn.Load(); p != nil {
		return *p, true
	}
	return 0, false
}
