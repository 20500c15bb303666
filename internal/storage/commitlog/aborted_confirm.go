package commitlog

import (
	"errors"
	"maps"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// longTxnBytes is how far past its range a read searches for markers before it tries the shortcuts in confirmIn, which
// have a higher fixed cost.
const longTxnBytes = 256 << 10

var errUnconfirmed = errors.New("the aborted transactions must come from checked indexes")

// confirmAborted reports whether txns, which come from unchecked indexes, are right for the offsets [from, to) of
// segment i. It reads the batch headers from there until the transactions of that range have ended.
//
// The list is right if every abort marker that ends one of those transactions has an entry that covers its records, and
// no entry covers a transaction that was committed or is still open.
func (r *Reader) confirmAborted(v *logView, i int, from, to int64, txns []index.AbortedTxn) bool {
	c := abortCheck{to: to, listed: map[int64][]index.AbortedTxn{}, open: map[int64]int64{}}
	for _, t := range txns {
		earlier := c.listed[t.ProducerID]
		if len(earlier) > 0 && t.FirstOffset <= earlier[len(earlier)-1].LastOffset {
			return false // the transactions of one producer cannot overlap
		}
		c.listed[t.ProducerID] = append(earlier, t)
	}
	for ; i < len(v.segments); i++ {
		s := v.segments[i]
		end, err := v.endOf(i)
		if err != nil || !r.acquire(v, s) {
			return false
		}
		err = r.confirmIn(v, s, max(from, s.BaseOffset()), end, &c)
		s.Release()
		if s.Corrupt() { // the scan may have skipped a marker
			return false
		}
		if err != nil {
			return errors.Is(err, errStop)
		}
	}
	// The log has ended, so these transactions are still open and must not be listed as aborted.
	for producer := range c.open {
		if len(c.listed[producer]) > 0 {
			return false
		}
	}
	return true
}

// errStop ends an iteration over batches early.
var errStop = errors.New("stop iteration")

// confirmIn passes the batches of s to c. It returns errStop once the list is confirmed.
//
// If the markers are more than longTxnBytes away, it tries two shortcuts. A transaction that the list calls aborted is
// confirmed by reading just the marker that its entry names. For the others, it returns errUnconfirmed if the index of
// s is verified, because the caller can then use that index without a scan.
func (r *Reader) confirmIn(v *logView, s *segment.Segment, from, end int64, c *abortCheck) error {
	triedShortcuts := false
	return s.Batches(from, end, func(h record.Header, load func() ([]byte, error)) error {
		if err := c.batch(h, load); err != nil || triedShortcuts || c.bytesAhead <= longTxnBytes {
			return err
		}
		triedShortcuts = true
		maps.DeleteFunc(c.open, func(producer, first int64) bool {
			listed := c.listed[producer]
			return len(listed) > 0 && listed[0].FirstOffset <= first && r.hasAbortMarker(v, listed[0])
		})
		switch {
		case len(c.open) == 0:
			return errStop
		case s.TxnsVerified():
			return errUnconfirmed
		}
		// Only the marker can show that the index has not lost an entry, so this read must go on. The background check
		// saves later reads the scan.
		s.BuildLater()
		return nil
	})
}

// hasAbortMarker reports whether the log has the marker of t.
func (r *Reader) hasAbortMarker(v *logView, t index.AbortedTxn) bool {
	data, _, err := r.readToCopy(v, t.LastOffset, 1)
	if err != nil {
		return false
	}
	h, err := record.ParseHeader(data)
	if err != nil || h.LastOffset != t.LastOffset || h.ProducerID != t.ProducerID {
		return false
	}
	aborts, err := segment.IsAbort(h, func() ([]byte, error) { return data, nil })
	return aborts && err == nil
}

// abortCheck compares a list of aborted transactions with the markers in the log.
type abortCheck struct {
	to         int64                        // the offset after the range that the list must describe
	listed     map[int64][]index.AbortedTxn // by producer id: the entries whose markers have not been seen
	open       map[int64]int64              // by producer id: the last offset of the first batch since its marker
	bytesAhead int64                        // size of the batches seen at or after to
}

// batch takes the next batch of the log. It returns errStop once all transactions of the range have ended, and
// errUnconfirmed if a marker contradicts the list.
func (c *abortCheck) batch(h record.Header, load func() ([]byte, error)) error {
	if len(c.open) > 0 && segment.IsCorruptMarker(h, load) { // its producer id may be wrong too
		return errUnconfirmed
	}
	first, open := c.open[h.ProducerID]
	if h.BaseOffset >= c.to {
		c.bytesAhead += int64(h.SizeBytes)
		if len(c.open) == 0 {
			return errStop
		}
		if !open {
			return nil // this transaction has no records in the range
		}
	}
	if !h.IsControl() {
		if h.IsTransactional() && h.Count > 0 && !open {
			c.open[h.ProducerID] = h.LastOffset
		}
		return nil
	}
	aborts, err := segment.IsAbort(h, load)
	if err != nil {
		return err
	}
	delete(c.open, h.ProducerID)
	listed := c.listed[h.ProducerID]
	if len(listed) == 0 || listed[0].FirstOffset > h.LastOffset {
		if aborts && open {
			return errUnconfirmed // the list lacks this abort
		}
		return nil
	}
	// The entry began before this marker, so it must end here with an abort, and include the first batch that was seen.
	if t := listed[0]; !aborts || t.LastOffset != h.LastOffset || open && t.FirstOffset > first {
		return errUnconfirmed
	}
	c.listed[h.ProducerID] = listed[1:]
	return nil
}
