package clusterlog

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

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
