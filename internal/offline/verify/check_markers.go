package verify

import (
	"fmt"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
)

// markerCheck compares a transaction index with the abort markers and records of its segment. It finds less than a
// replay of the producers, but it is also valid for a compacted log: the cleaner keeps an entry only together with its
// marker, and keeps both as long as aborted records remain. Records below the log start offset need no entry.
type markerCheck struct {
	at    int             // the next index entry
	first map[int64]int64 // first offset of each producer's open transaction in this segment
	found []Finding
}

func (m *markerCheck) batch(x *producerCheck, c *segmentCheck, h record.Header, entry []byte) {
	if h.Magic < 2 || !h.HasProducerID() || !h.IsTransactional() {
		return
	}
	if !h.IsControl() {
		if _, known := m.first[h.ProducerID]; !known && h.Count > 0 && h.LastOffset >= c.logStart {
			if m.first == nil {
				m.first = make(map[int64]int64)
			}
			m.first[h.ProducerID] = h.BaseOffset
		}
		return
	}
	if b, err := producerstate.BatchOf(h, entry); err == nil && b.Marker != nil && b.Marker.Abort {
		m.abort(x, c, h)
	}
	delete(m.first, h.ProducerID)
}

// firstOf returns the first offset of a producer's open transaction, or the fallback if it has none.
func (m *markerCheck) firstOf(producerID, fallback int64) int64 {
	if first, open := m.first[producerID]; open {
		return first
	}
	return fallback
}

// firstOpen returns the first offset of the oldest open transaction, but at most limit.
func (m *markerCheck) firstOpen(limit int64) int64 {
	for _, first := range m.first {
		limit = min(limit, first)
	}
	return limit
}

// abort looks for the entry of an abort marker.
func (m *markerCheck) abort(x *producerCheck, c *segmentCheck, h record.Header) {
	m.reportUnmatched(x, c, h.BaseOffset)
	first, hasRecords := m.first[h.ProducerID]
	if m.at == len(x.file) || x.file[m.at].LastOffset > h.BaseOffset {
		if hasRecords {
			m.add(x, c, TxnMissing, first, fmt.Sprintf("missing transaction index entry for the abort of producer %d at "+
				"offset %d (records from %d)",
				h.ProducerID, h.BaseOffset, first), showsAborted)
		}
		return
	}
	switch t := x.file[m.at]; {
	case t.ProducerID != h.ProducerID:
		m.add(x, c, TxnEntryWrong, t.LastOffset,
			fmt.Sprintf("invalid transaction index entry: entry %d is %s, but the abort marker there belongs to producer %d",
				m.at, txnText(t), h.ProducerID),
			filtersOthers)
	case hasRecords && t.FirstOffset > first:
		m.add(x, c, TxnEntryWrong, t.LastOffset,
			fmt.Sprintf("invalid transaction index entry: entry %d is %s, but the aborted records begin at %d", m.at,
				txnText(t), first), showsAborted)
	}
	m.at++
}

// reportUnmatched reports the remaining entries that end before offset, because no marker matched them.
func (m *markerCheck) reportUnmatched(x *producerCheck, c *segmentCheck, offset int64) {
	for ; m.at < len(x.file) && x.file[m.at].LastOffset < offset; m.at++ {
		if t := x.file[m.at]; !c.lostBatchAt(t.LastOffset) {
			m.add(x, c, TxnEntryWrong, t.LastOffset,
				"invalid transaction index entry "+txnText(t)+": the log has no such abort marker", hidesRecords)
		}
	}
}

func (m *markerCheck) add(x *producerCheck, c *segmentCheck, k Kind, offset int64, what, breaks string) {
	if len(m.found) < 100 {
		m.found = append(m.found, x.finding(c, m.at, k, offset, what, breaks))
	}
}

// finish adds the findings to the segment's report.
func (m *markerCheck) finish(x *producerCheck, c *segmentCheck) {
	end := c.report.next
	if !c.mayGrow() {
		end = int64(1<<63 - 1)
	}
	m.reportUnmatched(x, c, end)
	for _, f := range m.found {
		c.finds.add(f)
	}
}
