package commitlog

import (
	"errors"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// longTxnBytes is how far a read may search for markers before the transaction indexes are worth a background check.
const longTxnBytes = 1 << 20

var errAbortsDiffer = errors.New("the transaction index does not match the markers")

// confirmAborted reports whether txns, which come from unchecked indexes, are right for the offsets [from, to) of
// segment i. It reads the batch headers from there until the transactions of that range have ended.
func (r *Reader) confirmAborted(v *logView, i int, from, to int64, txns []index.AbortedTxn) bool {
	c := abortCheck{to: to, listed: map[int64][]index.AbortedTxn{}, open: map[int64]int64{}}
	for _, t := range txns {
		earlier := c.listed[t.ProducerID]
		if len(earlier) > 0 && t.FirstOffset <= earlier[len(earlier)-1].LastOffset {
			return false
		}
		c.listed[t.ProducerID] = append(earlier, t)
	}
	for ; i < len(v.segments); i++ {
		s := v.segments[i]
		end, err := v.endOf(i)
		if err != nil || !r.acquire(v, s) {
			return false
		}
		err = s.Batches(max(from, s.BaseOffset()), end, c.batch)
		s.Release()
		if c.bytesAhead > longTxnBytes && !s.TxnsReady() {
			s.BuildLater()
		}
		if err != nil {
			return errors.Is(err, errStop)
		}
	}
	for producer := range c.open {
		if len(c.listed[producer]) > 0 {
			return false
		}
	}
	return true
}

// abortCheck compares a list of aborted transactions with the markers in the log.
type abortCheck struct {
	to         int64
	listed     map[int64][]index.AbortedTxn // by producer id: the entries whose markers have not been seen
	open       map[int64]int64              // by producer id: the last offset of the first batch since its marker
	bytesAhead int64                        // size of the batches seen at or after to
}

func (c *abortCheck) batch(h record.Header, load func() ([]byte, error)) error {
	first, open := c.open[h.ProducerID]
	if h.BaseOffset >= c.to {
		if c.bytesAhead += int64(h.SizeBytes); len(c.open) == 0 {
			return errStop
		}
		if !open {
			return nil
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
			return errAbortsDiffer
		}
		return nil
	}
	if t := listed[0]; !aborts || t.LastOffset != h.LastOffset || open && t.FirstOffset > first {
		return errAbortsDiffer
	}
	c.listed[h.ProducerID] = listed[1:]
	return nil
}
