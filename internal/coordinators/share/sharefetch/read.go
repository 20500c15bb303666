package sharefetch

import (
	"errors"
	"sync"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

func (f *Fetch) readRequest(offset int64, maxBytes int) replica.ReadRequest {
	r := replica.ReadRequest{Offset: offset, LeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch,
		MaxBytes: maxBytes, Replica: replica.Consumer}
	if f.Config.ReadCommitted {
		r.Isolation = commitlog.ReadCommitted
	}
	return r
}

// offer reports whether the share partition can hand out records, and how many bytes of them the log has, up to
// maxBytes. With maxBytes 0, any positive result only means "some".
func (p *partition) offer(f *Fetch, maxBytes int) (open bool, bytes int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dropped != nil || p.machine == nil {
		return false, 0, p.dropped
	}
	offset, open := p.machine.Next(rules(&f.Config))
	if !open {
		return false, 0, nil
	}
	bytes, err = p.log.Readable(f.readRequest(offset, maxBytes), maxBytes > 0)
	if outside := outOfRange(err); outside != nil && offset > outside.End {
		return true, 0, nil // the group waits until the log has grown that far
	}
	return true, bytes, err
}

func outOfRange(err error) *commitlog.OffsetOutOfRangeError {
	if err == nil {
		return nil
	}
	var outside *commitlog.OffsetOutOfRangeError
	errors.As(err, &outside)
	return outside
}

// acquire reads the log and locks records for the member of a fetch. It reports whether the log had anything to say,
// even if no record came of it.
func (p *partition) acquire(f *Fetch, out *Part, d share.Demand, maxBytes int, minOneBatch bool) (found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := rules(&f.Config)
	offset, open := p.machine.Next(c)
	if !open || p.dropped != nil || f.Session.closed.Load() { // Close would miss these records
		return false
	}
	request := f.readRequest(offset, maxBytes)
	request.MinOneBatch = minOneBatch
	result, err := p.log.Read(request)
	if outside := outOfRange(err); outside != nil {
		p.machine.DropBelow(outside.Start)
		return offset < outside.Start
	}
	if out.Err = err; err != nil || result.Slice.SizeBytes == 0 {
		return err != nil
	}
	s := scans.Get().(*scan)
	defer s.recycle()
	s.begin(&result.Slice)
	out.Acquired = p.machine.Acquire(d, &share.Read{Offset: offset, Next: s.next}, c, p.m.nowMs())
	if len(out.Acquired) == 0 {
		if len(s.places) == 0 && !result.Slice.FirstBatchCut {
			out.Err = s.Err()
		}
		result.Slice.Release()
		return true
	}
	p.arm()
	s.narrow(&result.Slice, out.Acquired[0].First, out.Acquired[len(out.Acquired)-1].Last)
	out.Records = result.Slice
	return true
}

// scan reads the headers of the whole batches in a slice.
type scan struct {
	record.Scanner
	aborted []index.AbortedTxn
	places  []place
}

// place is where a batch lies in its file.
type place struct{ baseOffset, pos, end int64 }

// scans keeps the read buffers.
var scans = sync.Pool{New: func() any { return new(scan) }}

func (s *scan) begin(slice *commitlog.Slice) {
	s.Reset(slice.File, slice.Pos, slice.Pos+int64(slice.SizeBytes))
	s.aborted, s.places = slice.AbortedTxns, s.places[:0]
}

func (s *scan) recycle() {
	s.begin(&commitlog.Slice{})
	scans.Put(s)
}

func (s *scan) next() (share.Batch, bool) {
	if !s.Next() {
		return share.Batch{}, false
	}
	h := s.Header()
	s.places = append(s.places, place{h.BaseOffset, s.Pos(), s.End()})
	b := share.Batch{First: h.BaseOffset, Last: h.LastOffset}
	for i := 0; i < len(s.aborted) && h.IsTransactional() && !b.Aborted; i++ {
		t := &s.aborted[i] // its last offset is that of the marker, which the member gets like any other
		b.Aborted = t.ProducerID == h.ProducerID && t.FirstOffset <= b.Last && b.Last < t.LastOffset
	}
	return b, true
}

// narrow cuts the slice down to the batches that hold the offsets from first to last.
func (s *scan) narrow(slice *commitlog.Slice, first, last int64) {
	from, to := s.places[0].pos, s.places[0].end
	for _, b := range s.places {
		if b.baseOffset <= first {
			from = b.pos
		}
		if b.baseOffset <= last {
			to = b.end
		}
	}
	slice.Pos, slice.SizeBytes = from, int(to-from)
}
