package clusterlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
)

// Partition is the log of a partition, up to its high watermark at the time of [Cluster.Open]. That end moves only
// because of compaction during a read, and in [Cluster.Follow].
type Partition struct {
	cluster   *Cluster
	name      kafka.TopicPartition
	readAhead *readAhead
	position  int // in readAhead.partitions

	current atomic.Pointer[snapshot]
	failure atomic.Pointer[error] // if set, only resumable reads send requests

	transactional atomic.Bool // a scan has seen a transaction
	sawGap        atomic.Bool // a scan has seen an offset without a record
	mayMissGaps   atomic.Bool // a scan has used the leader's indexes, or could not count the records of a batch

	// These fields are guarded by readAhead.mu.
	early     *stream // started before its Read
	announced *query  // of the next Read
}

// readOptions are the settings of a read that do not select records.
type readOptions struct {
	// resumable means that the caller tries again after a failure. The read then gives up early during an outage, so that
	// other partitions can continue, and neither marks the partition as failed nor reports the rest as omitted.
	resumable bool
}

// A query describes one read.
type query struct {
	scan.Query
	readOptions
}

// Info implements [scan.Source].
func (p *Partition) Info() scan.Info { return p.current.Load().Info }

// Err returns the reason why the partition could not be opened, or nil.
func (p *Partition) Err() error { return p.Info().Err }

func (p *Partition) target() target.Target { return target.InCluster(p.name, p) }

func (p *Partition) newSession() session { return p.sessionWith(new(scan.Usage)) }

func (p *Partition) sessionWith(usage *scan.Usage) session {
	return session{Partition: p, info: p.current.Load(), ctx: p.cluster.ctx, usage: usage}
}

func (p *Partition) fail(err error) error {
	p.failure.Store(&err)
	return err
}

// ReadError is the failure of a read that has passed on everything before Offset.
type ReadError struct {
	Offset int64
	Err    error
	// SizeErr says why [Partition.ReadAll] could not confirm a possible gap by the size of the log. It is nil if the
	// leader gives this user no size.
	SizeErr error
}

func (e *ReadError) Error() string { return fmt.Sprintf("cannot read offset %d: %v", e.Offset, e.Err) }
func (e *ReadError) Unwrap() error { return e.Err }

// Read implements [scan.Source]. It adds the offsets that it skips or cannot read to [Cluster.Omissions].
func (p *Partition) Read(q scan.Query, emit func(batches []byte) error) error {
	return p.readOrOmit(query{Query: q}, emit)
}

func (p *Partition) readOrOmit(q query, emit func([]byte) error) error {
	err := p.read(q, emit, func(x *omission) error {
		p.cluster.omit(x.Omission)
		return nil
	})
	switch failed, ok := errors.AsType[*ReadError](err); {
	case !ok:
	case errors.Is(err, ErrPossibleGap) && failed.Offset < q.To:
		p.omitPossibleGap(failed.Offset, q.To)
		q.Progress(q.To - failed.Offset)
		return nil
	case !q.resumable:
		p.omitUnread(failed.Offset, q.To)
	}
	return err
}

// ReadAll is like [Partition.Read], but returns a [ReadError] instead of omitting anything. Before it returns
// [ErrPossibleGap], it tries to confirm the gap by reading the local log again.
func (p *Partition) ReadAll(q scan.Query, emit func(batches []byte) error) error {
	err := p.read(query{Query: q}, emit, (*omission).asError)
	failed, ok := errors.AsType[*ReadError](err)
	if !ok || !errors.Is(err, ErrPossibleGap) {
		return err
	}
	if ok, failed.SizeErr = p.sessionWith(q.Usage).checkGapBySize(failed.Offset); !ok {
		return err
	}
	p.reportTrailingGap(failed.Offset, p.endFor(q))
	q.Progress(max(q.To-failed.Offset, 0))
	return nil
}

// omitUnread reports the offsets [from, to), or all later ones if that range is empty.
func (p *Partition) omitUnread(from, to int64) {
	x := p.target().OmitOffsets(target.Unreadable, from, to, "offsets %d to %d were not read", from, to-1)
	if to <= from {
		x = p.target().OmitOffsets(target.Unreadable, from, -1, "the offsets from %d on were not read", from)
	}
	p.cluster.omit(x)
}

// read passes the batches of a query's stream to emit, and its omissions to omit. An error of either ends the read.
func (p *Partition) read(q query, emit func([]byte) error, omit func(*omission) error) (err error) {
	p.cluster.readers.Add(1)
	defer p.cluster.readers.Add(-1)
	s := p.readAhead.claim(p, q)
	defer func() {
		s.stop(q.Usage)
		p.readAhead.learn(s, err)
	}()
	for done := q.From; ; {
		select {
		case <-q.Stopped:
			return scan.ErrStop
		case r, ok := <-s.results:
			if !ok {
				return s.err
			}
			if r.info != nil {
				p.current.Store(r.info)
			}
			for _, offset := range r.aborted {
				q.Aborted.Add(offset)
			}
			if err := emit(r.batches); err != nil {
				return err
			}
			if r.omission != nil {
				if err := omit(r.omission); err != nil {
					return &ReadError{Offset: done, Err: err}
				}
			}
			q.Progress(min(r.next, q.To) - min(done, q.To))
			done = r.next
		}
	}
}
