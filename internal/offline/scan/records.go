package scan

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// A Part collects what the caller wants from a run of consecutive records. Several parts are filled at the same time,
// each by one goroutine.
type Part interface {
	// Batch is called at the start of each batch, and reports whether to decode it. Its arguments stay valid during the
	// calls of Add for its records. If a batch continues in a second part, Batch is called on that part too, with again
	// set.
	Batch(h *record.Header, entry []byte, again bool) bool
	// Add receives a record of the range, which is valid only during the call. It returns the approximate number of bytes
	// by which the part grew.
	Add(r *record.Record) (bytes int)
}

const (
	// readAheadBytes limits the chunks that are read but not yet delivered.
	readAheadBytes = 32 << 20
	// chunksPerWorker keeps a worker busy while the caller waits for the chunk of another.
	chunksPerWorker = 3
	// A part is handed over once it has grown to partBytes. A chunk has at most two parts that wait for the caller.
	partBytes = 512 << 10
)

// Records adds the records of the range to parts created by newPart, on all cores. The take callback receives the parts
// in log order. It runs on the caller's goroutine, as does o.OnCorruption. The log must not be used
// concurrently. Errors come from the log or from a callback.
func Records[P Part](log Log, o Options, newPart func() P, take func(P) error) error {
	b := o.filter(log)
	o.stopped = make(chan struct{})
	takeOrStop := func(part P) (err error) {
		if err = take(part); err != nil {
			close(o.stopped)
		}
		return err
	}
	return decodeChunks(b, o, newPart, takeOrStop, func(emit func(*chunk) error) error {
		return readChunks(log, b, o, emit)
	})
}

// decodeChunks runs the read function on its own goroutine, and decodes the emitted chunks in parallel.
func decodeChunks[P Part](b filter.Filter, o Options, newPart func() P, take func(P) error,
	read func(emit func(*chunk) error) error) error {
	workers := runtime.GOMAXPROCS(0)
	p := &pipeline[P]{filter: b, newPart: newPart, readAhead: semaphore.NewWeighted(readAheadBytes),
		todo: make(chan *job[P], workers*chunksPerWorker), ordered: make(chan *job[P], workers*chunksPerWorker)}
	var running sync.WaitGroup
	defer running.Wait()
	var readErr error
	running.Go(func() {
		readErr = read(p.submit)
		close(p.todo)
		close(p.ordered)
	})
	for range workers {
		running.Go(p.work)
	}
	if err := p.deliver(take, o.report); err != nil {
		return ignoreStop(err)
	}
	return readErr
}

type pipeline[P Part] struct {
	filter        filter.Filter
	newPart       func() P
	readAhead     *semaphore.Weighted
	todo, ordered chan *job[P] // every job is sent to both; workers read todo, the caller reads ordered
	stopped       atomic.Bool
}

// A job is the decoding of one chunk.
type job[P Part] struct {
	chunk   *chunk
	weight  int64
	results chan result[P] // closed after the last result
	turn    chan struct{}  // closed once the caller has taken the results of all earlier jobs
}

// result is a part and the corruption after it, which may be nil.
type result[P Part] struct {
	part       P
	corruption error
}

func (p *pipeline[P]) submit(c *chunk) error {
	j := &job[P]{chunk: c, weight: min(int64(cap(c.data)), readAheadBytes), results: make(chan result[P], 1),
		turn: make(chan struct{})}
	_ = p.readAhead.Acquire(context.Background(), j.weight) // fails only if the context is canceled
	p.ordered <- j
	p.todo <- j
	if p.stopped.Load() {
		return ErrStop
	}
	return nil
}

// deliver passes on the results until a callback fails. It then discards the rest, so that no goroutine stays blocked.
func (p *pipeline[P]) deliver(take func(P) error, report func(corruption error) error) (err error) {
	for j := range p.ordered {
		close(j.turn)
		for r := range j.results {
			if err != nil {
				continue
			}
			if err = take(r.part); err == nil {
				err = report(r.corruption)
			}
			p.stopped.Store(err != nil)
		}
		p.readAhead.Release(j.weight)
	}
	return err
}
