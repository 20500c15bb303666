package clusterlog

import (
	"errors"
	"math"
	"sync"

	"tidemark/internal/offline/scan"
)

const (
	// readAheadBytes limits what the streams that have started early may ask for.
	readAheadBytes = 64 << 20
	// overdraftBytes is room for batches that are larger than a stream asked for.
	overdraftBytes = 16 << 20
	maxWindow      = readAheadBytes / minFetchBytes
)

// readAhead detects a caller that runs the same query on one partition after another, and starts the streams of the
// following partitions early. A stream is used only if its query turns out to be right. A caller whose queries
// differ can announce them instead.
type readAhead struct {
	partitions []*Partition
	offsets    int64 // of all partitions, when they were opened

	mu             sync.Mutex
	pattern        query   // the last query, with open ends where it reached the ends of its log
	position       int     // of the last partition that was read
	window         int     // how many partitions to start early; grows while the pattern holds
	bytesPerOffset float64 // fetched by the last read
	reserved       int64
}

// Announce implements [scan.Source].
func (p *Partition) Announce(q scan.Query) { p.announce(query{Query: q}) }

func (p *Partition) announce(q query) {
	p.readAhead.mu.Lock()
	defer p.readAhead.mu.Unlock()
	p.announced = &q
}

func (p *Partition) endFor(q scan.Query) int64 { return p.current.Load().ReadableEnd(q.Committed) }

func (a *readAhead) predict(p *Partition) query {
	if p.announced != nil {
		return *p.announced
	}
	q := a.pattern
	q.From, q.To = max(q.From, p.Info().Start), min(q.To, p.endFor(q.Query))
	return q
}

func sameQuery(a, b query) bool {
	return a.From == b.From && a.To == b.To && a.Committed == b.Committed && sameFilter(a.Query, b.Query) &&
		a.ContinueTo == b.ContinueTo && a.Contiguous == b.Contiguous && a.readOptions == b.readOptions &&
		(a.Aborted == nil) == (b.Aborted == nil)
}

// claim returns a running stream for a query.
func (a *readAhead) claim(p *Partition, q query) *stream {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.discardUnless(p, q, q.Usage)
	s := a.detach(p)
	if s == nil {
		s = p.newStream(q, 0)
		defer p.cluster.running.Go(s.run)
	}
	close(s.claimed)
	if p.cluster.readers.Load() == 1 {
		a.startEarly(p, q)
	}
	p.announced = nil
	return s
}

// startEarly updates the pattern and starts streams early.
func (a *readAhead) startEarly(p *Partition, q query) {
	for _, skipped := range a.partitions[min(a.position, p.position):p.position] {
		a.discardUnless(skipped, query{}, q.Usage)
	}
	if p.announced != nil {
		a.pattern, a.window = query{}, maxWindow
	} else if p.position > a.position && sameQuery(q, a.predict(p)) {
		a.window = min(8*max(a.window, 1), maxWindow)
	} else {
		if a.pattern, a.window = q, 0; q.From == p.Info().Start {
			a.pattern.From = 0
		}
		if q.To == p.endFor(q.Query) {
			a.pattern.To = math.MaxInt64
		}
	}
	a.position = p.position
	following := a.partitions[p.position+1:]
	for _, next := range following[:min(len(following), a.window)] {
		predicted := a.predict(next)
		if a.discardUnless(next, predicted, q.Usage); next.early != nil || predicted.From >= predicted.To {
			continue
		}
		const margin = 1.25
		expected := margin * a.bytesPerOffset * float64(predicted.To-predicted.From)
		allowance := int64(min(minFetchBytes+expected, maxFetchBytes))
		if a.reserved+allowance > readAheadBytes {
			return
		}
		next.early, a.reserved = next.newStream(predicted, allowance), a.reserved+allowance
		p.cluster.running.Go(next.early.run)
	}
}

// discardUnless stops the early stream of a partition if it has another query.
func (a *readAhead) discardUnless(p *Partition, q query, usage *scan.Usage) {
	if p.early != nil && !sameQuery(p.early.query, q) {
		a.detach(p).stop(usage)
	}
}

// detach returns the early stream of a partition, or nil, and releases its memory.
func (a *readAhead) detach(p *Partition) (s *stream) {
	if s, p.early = p.early, nil; s != nil {
		a.reserved -= s.reserved
	}
	return s
}

// overdraw reports whether a stream may keep more bytes than its allowance.
func (a *readAhead) overdraw(s *stream, bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.early != s { // claimed or discarded
		return true
	}
	if a.reserved+bytes > readAheadBytes+overdraftBytes {
		return false
	}
	s.reserved, a.reserved = s.reserved+bytes, a.reserved+bytes
	return true
}

// learn sizes later streams by one that has ended. After a timeout, it starts as many as possible, so that those with
// the same problem, such as an outage of object storage, wait at the same time.
func (a *readAhead) learn(s *stream, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.bytesPerOffset = 0
	if err == nil {
		a.bytesPerOffset = float64(s.usage.LogBytes.Load()) / float64(s.query.To-s.query.From)
	} else if errors.Is(err, ErrTimeout) {
		a.window = maxWindow
	}
}
