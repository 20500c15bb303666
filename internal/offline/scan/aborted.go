package scan

import (
	"sync"

	"tidemark/record"
)

// AbortedBatches is a set of batches of aborted transactions. The zero value is empty, and safe for concurrent use.
type AbortedBatches struct{ baseOffsets sync.Map }

// Add adds the batch with a base offset. It does nothing on a nil set.
func (a *AbortedBatches) Add(baseOffset int64) {
	if a != nil {
		a.baseOffsets.Store(baseOffset, true)
	}
}

// Contains reports whether a batch was added.
func (a *AbortedBatches) Contains(h *record.Header) bool {
	_, found := a.baseOffsets.Load(h.BaseOffset)
	return found
}
