package quorum

import (
	"context"
	"sync"
)

// watched is a value whose changes goroutines can wait for.
type watched[T any] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{} // closed by the next set; may be nil
}

func (w *watched[T]) get() T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.value
}

func (w *watched[T]) set(value T) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changed != nil {
		close(w.changed)
	}
	w.value, w.changed = value, nil
}

// await returns the first value that is good, or the cause of the context's end.
func (w *watched[T]) await(ctx context.Context, good func(T) bool) (T, error) {
	for {
		w.mu.Lock()
		if w.changed == nil {
			w.changed = make(chan struct{})
		}
		value, changed := w.value, w.changed
		w.mu.Unlock()
		if good(value) {
			return value, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return value, context.Cause(ctx)
		}
	}
}
