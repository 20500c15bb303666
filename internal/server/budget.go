package server

import (
	"container/list"
	"context"
	"sync"
)

// budget limits the request bytes that all connections hold together. It grants whole reservations in the order of
// arrival. If nothing else is held, it also grants a reservation above the limit, because a frame of any permitted size
// must get through.
type budget struct {
	limit int64 // 0 or less: no limit
	// onWait, if set, is called when a reservation begins to wait, and its result when the wait ends.
	onWait func() (ended func())
	exempt int64 // reservations up to this size are not counted

	mu      sync.Mutex
	used    int64
	waiting list.List // of *reservation
}

type reservation struct {
	n       int64
	granted chan struct{}
}

// acquire waits until n bytes may be held. If ctx ends first, it returns the error of ctx.
func (b *budget) acquire(ctx context.Context, n int64) error {
	if n <= b.exempt {
		return nil
	}
	b.mu.Lock()
	if b.waiting.Len() == 0 && b.fits(n) {
		b.used += n
		b.mu.Unlock()
		return nil
	}
	c := &reservation{n: n, granted: make(chan struct{})}
	e := b.waiting.PushBack(c)
	b.mu.Unlock()
	if b.onWait != nil {
		defer b.onWait()()
	}
	select {
	case <-c.granted:
		return nil
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-c.granted: // granted just as ctx ended
		b.put(n)
	default:
		b.waiting.Remove(e)
		b.grant()
	}
	return ctx.Err()
}

// release gives n bytes back.
func (b *budget) release(n int64) {
	if n <= b.exempt {
		return
	}
	b.mu.Lock()
	b.put(n)
	b.mu.Unlock()
}

func (b *budget) put(n int64) {
	b.used -= n
	b.grant()
}

func (b *budget) fits(n int64) bool {
	return b.limit <= 0 || b.used == 0 || b.used+n <= b.limit
}

// grant serves the waiting reservations in order.
func (b *budget) grant() {
	for e := b.waiting.Front(); e != nil; e = b.waiting.Front() {
		c := e.Value.(*reservation)
		if !b.fits(c.n) {
			return
		}
		b.used += c.n
		close(c.granted)
		b.waiting.Remove(e)
	}
}
