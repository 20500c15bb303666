package api

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// A fetch with remote partitions reads twice, like one that waits. The first read finds out which partitions are
// remote. A goroutine then gets their records. The second read builds the answer, with fresh
// offsets and local records, and gives the bytes that a slow store has left unused to the other partitions.

// patienceWithRecords is the part of remote.fetch.max.wait.ms for which local records wait for remote ones. It is
// enough for what the cache has. The rest is downloaded meanwhile and comes with a later fetch.
const patienceWithRecords = 10

// remoteReadBytes limits one read, apart from its first batch. It bounds the memory of the readers, and lets a read
// that needs several fetches fit into the smallest cache.
const remoteReadBytes = 4 << 20

// remotePart is a partition of a fetch whose records are remote. It stays zero if they are not to be read.
type remotePart struct {
	partition *replica.Partition
	request   replica.ReadRequest
	left      int // of the answer's bytes, after the local partitions before this one
	records   replica.RemoteRecords
	err       error
}

// remoteReads are those of one fetch.
type remoteReads struct {
	parts []*remotePart
	began await.Signal // one of them has got a reader

	version  int16
	memory   record.Memory
	request  *protocol.Request
	arrived  int // bytes of records
	allotted int // the limits of the reads under way
}

// readRemote stands in for the records of a partition that Read has found remote. The first read of a fetch plans
// their download, and the second one returns what has arrived.
func (f *fetching) readRemote(w *wanted, r replica.ReadRequest, left int) (replica.RemoteRecords, error) {
	switch {
	case w.remote == nil:
		w.remote = new(remotePart)
		if f.waited || r.MaxBytes == 0 && !r.MinOneBatch || w.partition.RemoteThrottled() {
			break
		}
		if f.remote == nil {
			f.remote = &remoteReads{began: await.NewSignal(), version: f.c.version(), request: f.c.request}
		}
		w.remote.partition, w.remote.request, w.remote.left = w.partition, r, left
		f.remote.parts = append(f.remote.parts, w.remote)
	case w.remote.err != nil:
		return replica.RemoteRecords{}, w.remote.err
	default:
		return within(w.remote.records, r.MaxBytes, r.MinOneBatch), nil
	}
	return replica.RemoteRecords{}, nil
}

// within cuts records as a read with these limits would, because local partitions may have grown since the plan.
func within(r replica.RemoteRecords, maxBytes int, minOneBatch bool) replica.RemoteRecords {
	if len(r.Batches) <= maxBytes {
		return r
	}
	if h, err := record.ParseHeader(r.Batches); err == nil && !r.FirstBatchCut {
		first := int(h.SizeBytes)
		if minOneBatch {
			maxBytes = max(maxBytes, first)
		}
		r.FirstBatchCut = first > maxBytes
	}
	r.Batches = r.Batches[:maxBytes]
	return r
}

// fillRemote is fillRecords for records in memory. The fetch has reserved their room.
func (a *API) fillRemote(f *fetching, answer *protocol.FetchPartitionResponse, w *wanted, r replica.ReadRequest,
	left int) error {
	if f.c.version() >= boundedFetch {
		left = min(left, a.maxBufferedFetchBytes())
	}
	records, err := f.readRemote(w, r, left)
	if err != nil {
		return err
	}
	if r.Isolation == commitlog.ReadCommitted {
		answer.AbortedTransactions = abortedList(records.AbortedTxns)
	}
	switch version := f.c.version(); {
	case len(records.Batches) == 0 || records.FirstBatchCut:
	case w.in.MaxBytes < 0:
		return kerr.UnknownServerError
	case version < batchFetch:
		return a.fillConverted(f, answer, w, records.Batches)
	default:
		answer.Records, w.sizeBytes = protocol.BytesPart(records.Batches), len(records.Batches)
	}
	return nil
}

// fetchRemote waits for the remote partitions of a fetch, and answers. As in Kafka, the time of the request does not
// limit that wait. ready says that the other partitions have something to tell already.
func (a *API) fetchRemote(f *fetching, ready bool) {
	settings := a.Replicas.TierSettings()
	f.remote.memory = a.Memory
	others := make(chan bool, 1) // gets whether the wait for them has expired
	f.request.MinBytes = max(f.request.MinBytes, 1)
	var parked replica.Parked
	if ready {
		f.waited = true
		f.c.waits(a.Clock())
		others <- false
	} else {
		parked = a.parkFetch(f, settings.FetchWait, func(expired bool) { others <- expired })
	}
	go func() {
		waiting := f.remote.await(f.c.ctx, settings, others)
		if waiting && !ready {
			parked.Expire()
			select {
			case <-others:
			case <-f.c.ctx.Done():
			}
		}
		if f.c.ctx.Err() == nil {
			f.inMemory = int64(f.remote.arrived)
			a.readAgain(f)
		}
	}()
}

// await runs the reads until they are done, the time is over, or the other partitions have waited long enough. It
// reports whether others is still to be received from.
func (r *remoteReads) await(ctx context.Context, s replica.TierSettings, others <-chan bool) (waiting bool) {
	ctx, cancel := context.WithTimeout(ctx, s.FetchWait)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.run(ctx, s.Readers)
	}()
	defer func() {
		cancel()
		<-done
	}()
	var began await.Signal
	var patience <-chan time.Time
	for running := done; others != nil || running != nil; {
		select {
		case <-running:
			if running = nil; r.hasNews() { // otherwise the client would only ask again at once
				return others != nil
			}
		case expired := <-others:
			if others, began = nil, r.began; expired {
				return false
			}
		case <-began: // not earlier, or a long queue would let these partitions never have their turn
			began, patience = nil, time.After(s.FetchWait/patienceWithRecords)
		case <-patience:
			return false
		case <-ctx.Done():
			return others != nil
		}
	}
	return false
}

// run begins the reads in the order of the request. It leaves most of them out of the broker's queue, so that a fetch
// of many partitions does not fill it.
func (r *remoteReads) run(ctx context.Context, atOnce int) {
	done, running := make(chan *remotePart), 0
	for _, p := range r.parts {
		for ; running > 0 && (running >= atOnce || r.arrived+r.allotted >= p.left); running-- {
			r.settle(<-done)
		}
		if ctx.Err() == nil && r.allot(p) {
			running++
			go func() {
				p.records, p.err = r.read(ctx, p)
				done <- p
			}()
		}
	}
	for ; running > 0; running-- {
		r.settle(<-done)
	}
}

// read downloads records. For a client before v4, it continues until they hold a message; see readMessages.
func (r *remoteReads) read(ctx context.Context, p *remotePart) (replica.RemoteRecords, error) {
	for request := p.request; ; {
		records, err := p.partition.ReadRemote(ctx, request, r.began.Raise)
		if err != nil || r.version >= batchFetch {
			return records, err
		}
		from := request.Offset
		records.Batches, request.Offset = skipToMessages(records.Batches, from, r.memory)
		if len(records.Batches) > 0 || request.Offset == from {
			return records, nil
		}
	}
}

// allot limits a read to what the other ones leave of the answer, and reports whether there is room for it.
func (r *remoteReads) allot(p *remotePart) bool {
	q, taken := &p.request, r.arrived+r.allotted
	q.MaxBytes = min(q.MaxBytes, p.left-taken, remoteReadBytes)
	q.MinOneBatch = q.MinOneBatch && (r.arrived == 0 || r.version < boundedFetch)
	if q.MaxBytes <= 0 && (taken > 0 || !q.MinOneBatch) {
		return false
	}
	r.allotted += q.MaxBytes
	return true
}

// settle takes the result of a read. If time, readers or memory were short, the partition gets neither records nor an
// error. Only records that have arrived count in the server's budget, so that a hanging store takes none of it.
func (r *remoteReads) settle(p *remotePart) {
	if errors.Is(p.err, replica.ErrRemoteLate) || errors.Is(p.err, replica.ErrReadersBusy) {
		p.err = nil
	}
	r.allotted -= p.request.MaxBytes
	if bytes := len(p.records.Batches); bytes > 0 && r.request.Reserve(int64(r.arrived+bytes)) {
		r.arrived += bytes
	} else {
		p.records = replica.RemoteRecords{}
	}
}

// hasNews must be called after run.
func (r *remoteReads) hasNews() bool {
	for _, p := range r.parts {
		if p.err != nil || len(p.records.Batches) > 0 {
			return true
		}
	}
	return false
}
