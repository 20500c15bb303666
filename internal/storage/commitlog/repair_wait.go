package commitlog

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/record"
)

// ErrRestoring means that a read needs the outcome of a transaction, and a repair has yet to correct the transaction
// indexes. The caller should retry, even if the partition has no other replica.
var ErrRestoring = fmt.Errorf("%w: the log is being restored", ErrCorruptMessage)

// PendingRepair returns the first corrupt range with an offset at or after from, if other replicas may yet restore it.
func (r *Reader) PendingRepair(from int64) (CorruptRange, bool) {
	if r.HasPeers() && r.env.Corruptions() > 0 {
		for _, c := range r.CorruptRanges() {
			if max(c.From, from) < c.To {
				return c, true
			}
		}
	}
	return CorruptRange{}, false
}

// checkOutcomesKnown fails if a transaction with records in the offsets [from, to) of segment i is still open at
// corruption that awaits repair. Its marker may be there, and an index that was rebuilt without the marker gives it the
// outcome of the producer's next transaction.
//
// For example, a producer aborts one transaction and commits the next. If the abort marker is corrupt, the two look
// like one committed transaction, and a consumer would get the aborted records.
func (r *Reader) checkOutcomesKnown(v *logView, i int, from, to int64) error {
	if from < v.restoringBelow {
		return ErrRestoring
	}
	corrupt, found := r.PendingRepair(from)
	if !found {
		return nil
	}
	open := map[int64]bool{}
	track := func(h record.Header, _ func() ([]byte, error)) error {
		switch {
		case len(open) == 0 && h.BaseOffset >= min(to, corrupt.From):
			return errStop
		case h.BaseOffset >= corrupt.From:
			return wrapCorruption(corrupt.Err)
		case h.IsControl():
			delete(open, h.ProducerID)
		case h.IsTransactional() && h.Count > 0 && h.BaseOffset < to:
			open[h.ProducerID] = true
		}
		return nil
	}
	for ; i < len(v.segments); i++ {
		s := v.segments[i]
		if !r.acquire(v, s) {
			return errGone
		}
		end, err := v.endOf(i)
		if err == nil {
			err = s.Batches(max(from, s.BaseOffset()), end, track)
		}
		s.Release()
		if errors.Is(err, errStop) {
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRemoteOutcomesKnown is like checkOutcomesKnown for a part of a remote segment, whose markers may be in a local
// one. It goes by the producer snapshot at the start of the corrupt segment, so it downloads nothing.
func (r *Reader) checkRemoteOutcomesKnown(v *logView, from int64, part *readPart) error {
	if from < v.restoringBelow {
		return ErrRestoring
	}
	corrupt, found := r.PendingRepair(from)
	if !found || !part.verified.Transactional {
		return nil
	}
	s := v.segments[max(logview.Floor(v.segments, corrupt.Segment), 0)]
	if r.oldestOpenTxn(s) < part.verified.Next {
		return ErrRestoring
	}
	return nil
}
