package clusterlog

import (
	"context"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
)

// A stream runs one query on its own goroutine. It is claimed once a Read takes its results.
type stream struct {
	session
	cancel  context.CancelFunc
	query   query // its callbacks and its usage are not used
	claimed chan struct{}
	results chan result // unbuffered; closed after err is set
	err     error

	reserved int64 // of the read-ahead memory; guarded by readAhead.mu

	// These fields belong to the goroutine.
	next           int64    // all offsets before it were read or excluded
	end            int64    // of the current pass
	batchEnd       int64    // of the last batch that was accepted, which may be past end
	gaps           gaps     // of the current pass
	bytesPerOffset float64  // in the last response
	remoteRanges   bool     // the leader's last ranges may be in object storage
	held           []result // not sent yet
	allowance      int64    // the bytes that the stream may still fetch before it is claimed
	fetchBytes     int64    // the size of the next fetch afterwards
	markers        markersAhead
}

type result struct {
	batches  []byte
	aborted  []int64 // base offsets in batches
	next     int64
	omission *omission
	info     *snapshot // set if the stream continues past the previous one
}

type omission struct {
	target.Omission
	cause error
}

func (x *omission) asError() error { return x.cause }

func (p *Partition) newStream(q query, allowance int64) *stream {
	s := &stream{session: p.newSession(), query: q, claimed: make(chan struct{}), results: make(chan result),
		reserved: allowance, next: q.From, end: q.To, allowance: allowance, fetchBytes: max(allowance, minFetchBytes)}
	s.readOptions = q.readOptions
	s.ctx, s.cancel = context.WithCancel(s.ctx)
	return s
}

func (s *stream) run() {
	if err := s.searchAndContinue(); err != nil {
		s.err = &ReadError{Offset: s.next, Err: err}
	}
	s.flush()
	if s.ctx.Err() != nil { // results may have been dropped
		s.err = s.ctx.Err()
	}
	close(s.results)
}

// stop ends the stream and adds what it has read to total.
func (s *stream) stop(total *scan.Usage) {
	s.cancel()
	total.Add(s.usage)
}

func (s *stream) isClaimed() bool {
	select {
	case <-s.claimed:
		return true
	default:
		return false
	}
}

// advance moves the stream to r.next and passes on the result. It waits for the reader, unless the stream may read
// further ahead.
func (s *stream) advance(r result) {
	s.next = min(max(s.next, r.next), s.end)
	r.next = s.next
	s.held = append(s.held, r)
	if s.isClaimed() || s.allowance < usualBatchBytes {
		s.flush()
	}
}

func (s *stream) flush() {
	for _, r := range s.held {
		select {
		case s.results <- r:
		case <-s.ctx.Done():
		}
	}
	s.held = nil
}
