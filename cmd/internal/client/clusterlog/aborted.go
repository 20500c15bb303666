package clusterlog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// AbortFilter finds the aborted batches of one fetch response. The response lists every aborted transaction that
// overlaps it, so no state carries over to the next one, and a reader may jump over transaction markers.
type AbortFilter struct {
	pending  []kmsg.FetchResponseTopicPartitionAbortedTransaction // by first offset
	aborting map[int64]bool                                       // by producer id
}

// NewAbortFilter returns the filter for the aborted transactions of a response, which it sorts.
func NewAbortFilter(aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) *AbortFilter {
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	return &AbortFilter{aborted, map[int64]bool{}}
}

// Aborted reports whether a batch holds aborted records. It must be called for each batch, in order.
func (f *AbortFilter) Aborted(h *record.Header) bool {
	for ; len(f.pending) > 0 && f.pending[0].FirstOffset <= h.LastOffset; f.pending = f.pending[1:] {
		f.aborting[f.pending[0].ProducerID] = true
	}
	if h.IsControl() {
		delete(f.aborting, h.ProducerID)
	}
	return h.IsTransactional() && f.aborting[h.ProducerID]
}

// fetchWithAborts is like fetch, but also lists the aborted transactions if the query asks for them. A broker lists
// them only for read_committed, which ends at the last stable offset.
//
// For such a fetch, Kafka may open the transaction index of every later segment, also in object storage. So a scan
// switches to it only at the first transaction. A range from Tidemark's indexes uses it from the start.
func (s *stream) fetchWithAborts(q fetchQuery, indexed bool) (fetched, error) {
	if s.query.Aborted == nil || q.committed {
		return s.fetch(q)
	}
	if !indexed && q.offset < s.info.Stable && !s.transactional.Load() {
		if f, err := s.fetch(q); err != nil || !hasTransaction(f.RecordBatches) {
			return f, err
		}
		s.transactional.Store(true)
	}
	q.committed = true
	if q.offset < s.info.Stable {
		if f, err := s.fetch(q); err != nil || len(f.RecordBatches) > 0 || s.info.Stable == s.info.End {
			return f, err
		}
	}
	q.committed = false
	return s.fetch(q)
}

// hasTransaction reads only the headers, so that a scan computes each checksum once.
func hasTransaction(batches []byte) bool {
	for {
		h, _, rest, err := record.NextEntry(batches)
		if err != nil || h.IsTransactional() {
			return err == nil
		}
		batches = rest
	}
}

// markersAhead holds the transaction markers between the position of a stream and the offset next.
type markersAhead struct {
	next       int64
	byProducer map[int64][]txnMarker // in log order
}

type txnMarker struct {
	offset int64
	aborts bool
}

// endsInAbort is for a transactional batch past the last stable offset, where the broker lists no aborts. It looks for
// the producer's next marker, first in the rest of the response and then up to the end of the snapshot. The calls must
// be in log order.
func (s *stream) endsInAbort(h *record.Header, rest []byte) (bool, error) {
	m := &s.markers
	if m.next <= h.LastOffset {
		*m = markersAhead{next: h.NextOffset(), byProducer: map[int64][]txnMarker{}}
	}
	for size := int64(minFetchBytes); ; {
		markers := m.byProducer[h.ProducerID]
		for len(markers) > 0 && markers[0].offset < h.BaseOffset {
			markers = markers[1:]
		}
		m.byProducer[h.ProducerID] = markers
		if len(markers) > 0 || m.next >= s.info.End {
			return len(markers) > 0 && markers[0].aborts, nil
		}
		from, needsFetch := m.next, rest == nil
		if needsFetch {
			f, err := s.fetch(fetchQuery{offset: from, readEnd: s.info.End, maxBytes: size, mayGrow: true})
			if err != nil || len(f.RecordBatches) == 0 {
				return false, err
			}
			rest, size = f.RecordBatches, min(4*size, usualMaxBatchBytes)
		}
		if err := m.add(rest); err != nil {
			return false, err
		}
		if needsFetch && m.next == from {
			return false, fmt.Errorf("cannot find the end of a transaction: no valid batch at offset %d", from)
		}
		rest = nil
	}
}

// add takes the markers from the batches that follow those so far. It verifies only the checksums of markers, so that a
// corrupt data batch does not end the read.
func (m *markersAhead) add(batches []byte) error {
	for {
		h, batch, rest, err := record.NextEntry(batches)
		if err != nil {
			return nil // the next fetch begins with this batch
		}
		if h.IsControl() && h.BaseOffset >= m.next {
			if !record.ValidCRC(batch) {
				return fmt.Errorf("the transaction marker at offset %d: %w", h.BaseOffset, kerr.CorruptMessage)
			}
			aborts, _ := segment.IsAbort(h, func() ([]byte, error) { return batch, nil })
			m.byProducer[h.ProducerID] = append(m.byProducer[h.ProducerID], txnMarker{h.BaseOffset, aborts})
		}
		m.next, batches = max(m.next, h.NextOffset()), rest
	}
}

// isAborted reports whether an accepted batch of a response is aborted, given the verdict of its [AbortFilter].
func (s *stream) isAborted(h *record.Header, listed bool, rest []byte) (bool, error) {
	if listed || s.query.Aborted == nil || s.query.Committed || !h.IsTransactional() || h.IsControl() ||
		h.BaseOffset < s.info.Stable {
		return listed, nil
	}
	return s.endsInAbort(h, rest)
}
