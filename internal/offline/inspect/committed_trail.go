package inspect

import (
	"fmt"
	"maps"
	"math"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// openTxns holds the first offset of each open transaction, by producer.
type openTxns map[int64]int64

// holds reports whether the transaction of a batch is among them.
func (o openTxns) holds(h record.Header) bool {
	first, open := o[h.ProducerID]
	return open && first <= h.BaseOffset
}

func (o openTxns) oldest() int64 {
	oldest := int64(math.MaxInt64)
	for _, first := range o {
		oldest = min(oldest, first)
	}
	return oldest
}

// txnTrail follows the transactions of a log from one offset on. It reads only as far as the questions need, and these
// must come in the order of the log.
type txnTrail struct {
	start     int64
	inherited openTxns // open at start
	batches   *rawlog.Cursor
	warn      func(text string)

	asked   int64 // the offset of the latest question
	next    int64 // the offset after the batches that were read; math.MaxInt64 at the log end
	open    openTxns
	oldest  int64                  // of open
	aborted map[int64][]abortedRun // by producer, ascending; only those that may still be asked for
}

type abortedRun struct{ first, marker int64 }

func newTxnTrail(batches *rawlog.Cursor, start int64, inherited openTxns, warn func(string)) *txnTrail {
	t := &txnTrail{start: start, inherited: inherited, batches: batches, warn: warn,
		next: start, open: openTxns{}, oldest: inherited.oldest(), aborted: map[int64][]abortedRun{}}
	maps.Copy(t.open, inherited)
	batches.Damaged = func(damage error) {
		if t.oldest <= t.asked {
			warn(fmt.Sprintf("%v; if it held the marker of a transaction, the producer's next marker decides", damage))
		}
	}
	return t
}

func (t *txnTrail) close() {
	if t != nil {
		t.batches.Close()
	}
}

// shortWay is the number of offsets that a trail reads rather than ask the index for a way past them.
const shortWay = 256

// skipTo forgets the transactions so far and goes on at an offset, if that is far ahead.
func (t *txnTrail) skipTo(offset int64) {
	if offset-t.next <= shortWay {
		return
	}
	t.batches.SkipTo(offset)
	t.next, t.open, t.oldest = offset, openTxns{}, math.MaxInt64
	clear(t.aborted)
}

// stableAt reports whether every transaction that began at or before an offset has ended.
func (t *txnTrail) stableAt(offset int64) (bool, error) {
	err := t.readWhile(offset, func() bool { return min(t.next, t.oldest) <= offset })
	return t.oldest > offset, err
}

// outcome reads up to the marker that ends the transaction of a batch.
func (t *txnTrail) outcome(h record.Header) (visibility, error) {
	err := t.readWhile(h.BaseOffset, func() bool { return t.next <= h.BaseOffset || t.open.holds(h) })
	if err != nil || t.open.holds(h) {
		return batchUnstable, err
	}
	runs := t.aborted[h.ProducerID]
	for len(runs) > 0 && runs[0].marker < h.BaseOffset {
		runs = runs[1:]
	}
	if len(runs) == 0 {
		delete(t.aborted, h.ProducerID)
		return batchShown, nil
	}
	if t.aborted[h.ProducerID] = runs; runs[0].first <= h.BaseOffset {
		return batchHidden, nil
	}
	return batchShown, nil
}

func (t *txnTrail) readWhile(asked int64, undecided func() bool) error {
	for t.asked = asked; t.next != math.MaxInt64 && undecided(); {
		found, err := t.batches.Next()
		if err != nil {
			return err
		}
		if !found {
			t.next = math.MaxInt64
		} else if err := t.add(t.batches.Header(), t.batches.Batch); err != nil {
			return err
		}
	}
	return nil
}

func (t *txnTrail) add(h record.Header, load func() ([]byte, error)) error {
	t.next = h.NextOffset()
	first, open := t.open[h.ProducerID]
	switch {
	case h.Magic < 2 || !h.HasProducerID():
	case h.IsControl() && open:
		return t.end(first, h, load)
	case h.IsTransactional() && !h.IsControl() && !open:
		t.open[h.ProducerID], t.oldest = h.BaseOffset, min(t.oldest, h.BaseOffset)
	}
	return nil
}

// end applies a marker. A marker that cannot be read counts as an abort, so that nothing uncommitted is shown.
func (t *txnTrail) end(first int64, h record.Header, load func() ([]byte, error)) error {
	entry, err := load()
	if err != nil && !rawlog.IsDamage(err) {
		return err
	}
	b, err := commitlog.ProducerBatch(h, entry)
	damaged := err != nil || !record.ValidCRC(entry)
	if !damaged && b.Marker == nil {
		return nil // compaction has emptied it
	}
	if damaged && t.asked < h.BaseOffset {
		t.warn(fmt.Sprintf("the marker at offset %d is damaged, so the transaction of producer %d before it is left out",
			h.BaseOffset, h.ProducerID))
	}
	if (damaged || b.Marker.Abort) && t.asked < h.BaseOffset {
		t.aborted[h.ProducerID] = append(t.aborted[h.ProducerID], abortedRun{first, h.BaseOffset})
	}
	if delete(t.open, h.ProducerID); first == t.oldest {
		t.oldest = t.open.oldest()
	}
	return nil
}
