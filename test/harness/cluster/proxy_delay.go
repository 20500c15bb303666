package cluster

import (
	"io"
	"slices"
	"sync"
	"time"
)

// delayedWriter delivers each write after a latency. It does not wait for the delivery, so that the latency does not
// limit the bandwidth. Only one goroutine may use it.
type delayedWriter struct {
	dst     io.WriteCloser
	latency func() time.Duration

	queue      chan delayedWrite // nil until a write is delayed
	delivering sync.WaitGroup
}

type delayedWrite struct {
	data []byte
	due  time.Time
}

func (w *delayedWriter) Write(p []byte) (int, error) {
	latency := w.latency()
	if w.queue == nil {
		if latency == 0 {
			return w.dst.Write(p)
		}
		w.queue = make(chan delayedWrite, 128)
		w.delivering.Go(w.deliver)
	}
	w.queue <- delayedWrite{slices.Clone(p), time.Now().Add(latency)}
	return len(p), nil
}

func (w *delayedWriter) deliver() {
	for next := range w.queue {
		time.Sleep(time.Until(next.due))
		_, _ = w.dst.Write(next.data) // the proxy notices a broken connection when it reads from it
	}
}

// Close delivers the remaining writes first.
func (w *delayedWriter) Close() error {
	if w.queue != nil {
		close(w.queue)
		w.delivering.Wait()
	}
	return w.dst.Close()
}
