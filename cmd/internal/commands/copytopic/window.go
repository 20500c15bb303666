package copytopic

import (
	"bytes"
	"context"
	"fmt"
	"sync"
)

// batchList collects consecutive batches of a partition.
type batchList struct {
	batches []batch
	spans   spans
}

// add copies a batch that is reused as the source stores it, because its data is valid only during the call.
func (l *batchList) add(b batch, stored *arena) {
	if b.offsets == nil {
		b.data = stored.clone(b.data)
	}
	l.batches = append(l.batches, b)
	l.spans = l.spans.add(b.span)
}

// full reports whether the list has to be written now. savesSpans means that its spans must fit into a checkpoint.
func (l *batchList) full(savesSpans bool) bool {
	return len(l.batches) == maxWindowBatches || savesSpans && len(l.spans) == maxSpans
}

// window holds the batches of a partition that are written together.
type window struct {
	writer    *writer
	partition *partition

	batchList
	bytes  int64
	stored arena // holds the data of the batches that are reused
	err    error // of the last write
}

// add appends a batch, and writes the window once it is full. It skips the first batches if the target already has
// their records from an earlier run.
func (win *window) add(ctx context.Context, b batch) error {
	p := win.partition
	if len(win.batches) == 0 && p.ahead >= b.records {
		p.ahead -= b.records
		p.Next = b.end
		return ctx.Err()
	}
	win.batchList.add(b, &win.stored)
	win.bytes += int64(len(b.data))
	if win.full() {
		return win.flush(ctx)
	}
	return nil
}

// full reports whether the window has to be written now. Without idempotence, it holds only one batch, because the
// broker would accept the next even if that one failed.
func (win *window) full() bool {
	w := win.writer
	return !win.partition.Producer.idempotent() || win.bytes >= w.windowBytes() || win.batchList.full(!w.sharesProducer)
}

func (win *window) flush(ctx context.Context) error {
	switch w := win.writer; {
	case len(win.batches) == 0 || win.err != nil:
	case w.stopping.Load():
		win.err = errStopped
	default:
		win.err = w.write(ctx, win.partition, win.batches)
		if win.err != nil {
			win.err = fmt.Errorf("write the record from offset %d: %w", win.partition.Next, win.err)
		} else {
			win.err = w.afterWrite(win.partition)
		}
	}
	win.batches, win.spans = win.batches[:0], win.spans[:0]
	win.stored.release()
	win.bytes = 0
	return win.err
}

const chunkBytes = 256 << 10

var chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// arena copies batches into reused memory. The zero value is empty.
type arena struct {
	used []*[chunkBytes]byte
	free []byte // the rest of the last chunk
}

func (a *arena) clone(data []byte) []byte {
	if len(data) > chunkBytes/4 { // it could leave much of a chunk unused
		return bytes.Clone(data)
	}
	if len(data) > len(a.free) {
		chunk := chunks.Get().(*[chunkBytes]byte)
		a.used = append(a.used, chunk)
		a.free = chunk[:]
	}
	clone := a.free[:copy(a.free, data)]
	a.free = a.free[len(data):]
	return clone
}

// release makes all clones invalid.
func (a *arena) release() {
	for _, chunk := range a.used {
		chunks.Put(chunk)
	}
	*a = arena{}
}
