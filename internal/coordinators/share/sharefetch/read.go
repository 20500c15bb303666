package sharefetch

import (
	"errors"
	"io"
	"sync"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Unlike in Kafka, delivery with read_committed continues after an aborted transaction that has
// share.partition.max.record.locks records or more. Kafka counts those records as in flight, and can stop delivering
// from the partition.

func (f *Fetch) readRequest(offset int64, maxBytes int) replica.ReadRequest {
	r := replica.ReadRequest{Offset: offset, LeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch,
		MaxBytes: maxBytes, Replica: replica.Consumer, Partitions: len(f.parts)}
	if f.Config.ReadCommitted {
		r.Isolation = commitlog.ReadCommitted
	}
	return r
}

// maxPrefetchBytes is small, because a fetch usually reaches its limit on records long before its limit on bytes.
const maxPrefetchBytes = 1 << 20

// prefetch loads the partitions that an attempt has yet to read, in parallel.
func (f *Fetch) prefetch(rest []PartitionResult, partitionBytes, left int) {
	var reads replica.Prefetch
	for i := range rest {
		if part := &rest[i]; part.open {
			if offset, _, open, _ := part.shared.position(f); open {
				reads.Add(part.Log, f.readRequest(offset, partitionBytes))
			}
		}
	}
	reads.Run(min(left, maxPrefetchBytes), left == f.MaxBytes)
}

// position returns the offset to read next and the end of the records in flight. If open is false, the share partition
// cannot deliver records now.
func (p *partition) position(f *Fetch) (offset, end int64, open bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dropped != nil || p.machine == nil {
		return 0, 0, false, p.dropped
	}
	offset, open = p.machine.Next(shareConfig(&f.Config))
	return offset, p.machine.End(), open, nil
}

// offer reports whether the share partition can deliver records, and how many bytes are readable, up to maxBytes.
func (p *partition) offer(f *Fetch, maxBytes int, mode replica.SizeMode, sizes *commitlog.SizeCache,
) (open bool, bytes int64, err error) {
	offset, _, open, err := p.position(f)
	if !open {
		return false, 0, err
	}
	bytes, err = p.log.ReadableBytes(f.readRequest(offset, maxBytes), mode, sizes)
	if outside := outOfRange(err); outside != nil && offset > outside.End {
		return true, 0, nil // wait until the log reaches offset
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.awaitsBuffer(offset) {
		bytes = 0
	}
	return true, bytes, err
}

func outOfRange(err error) *commitlog.OffsetOutOfRangeError {
	outside, _ := errors.AsType[*commitlog.OffsetOutOfRangeError](err)
	return outside
}

// acquire reads the log and locks records for the member of a fetch. It reports whether the read had any result, even
// if no record was acquired.
//
// The log is read without mu, so the next offset can change meanwhile. In that case, acquire reads again.
func (p *partition) acquire(f *Fetch, out *PartitionResult, wanted share.AcquireRequest, maxBytes int, minOneBatch bool,
) (found bool) {
	p.acquireMu.Lock()
	defer p.acquireMu.Unlock()
	scanner := scans.Get().(*batchScanner)
	defer scanner.recycle()
	for {
		offset, end, open, err := p.position(f)
		if !open {
			out.Err = err
			return err != nil
		}
		read := logRead{request: f.readRequest(offset, maxBytes), batches: scanner}
		maxRecords := min(wanted.MaxRecords, shareConfig(&f.Config).MaxInFlight)
		read.request.MinOneBatch = minOneBatch
		read.request.MaxOffsets = max(end-offset, 0) + maxRecords
		read.ReadResult, read.err = p.log.Read(read.request)
		if read.Slice.SizeBytes > 0 {
			scanner.begin(read.Slice.File, read.Slice.Pos, read.Slice.SizeBytes, read.Slice.AbortedTxns)
			scanner.scan(end, maxRecords)
		}
		found, outdated := p.acquireFrom(&read, f, out, wanted)
		read.Slice.Release()
		if !outdated {
			return found
		}
	}
}

// logRead is everything that an acquisition needs from the disk.
type logRead struct {
	request replica.ReadRequest
	replica.ReadResult
	err     error
	batches *batchScanner
}

// acquireFrom moves the slice of the read to out if it acquires records. A read is outdated if the next offset has
// changed, for example because a member has released records.
func (p *partition) acquireFrom(read *logRead, f *Fetch, out *PartitionResult, wanted share.AcquireRequest,
) (found, outdated bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dropped != nil {
		out.Err = p.dropped
		return true, false
	}
	c := shareConfig(&f.Config)
	offset, open := p.machine.Next(c)
	if !open || f.Session.closed.Load() { // a closed session would never release the records
		return false, false
	}
	if offset != read.request.Offset {
		return false, true
	}
	if outside := outOfRange(read.err); outside != nil {
		p.machine.DropBelow(outside.Start)
		return offset < outside.Start, false
	}
	if errors.Is(read.err, commitlog.ErrRemote) {
		return p.acquireRemote(out, wanted, c, read.request), false
	}
	out.Err = read.err
	if read.err != nil || read.Slice.SizeBytes == 0 {
		return read.err != nil, false
	}
	scanner := read.batches
	out.Acquired = p.machine.Acquire(wanted, &share.BatchReader{Offset: offset, Next: scanner.next}, c, p.m.nowMs())
	if len(out.Acquired) == 0 {
		if len(scanner.positions) == 0 && !read.Slice.FirstBatchIncomplete {
			out.Err = scanner.Err()
		}
		return true, false
	}
	p.armLockTimer()
	from, to := scanner.span(out.Acquired)
	out.Records = read.Slice
	read.Slice = commitlog.Slice{}
	out.Records.Pos = from
	out.Records.SizeBytes = int(to - from)
	return true, false
}

// batchScanner collects the headers of the complete batches in a range of the log.
type batchScanner struct {
	record.Scanner
	aborted   []index.AbortedTxn
	positions []batchPosition
	taken     int // the number of batches that next has returned
}

// batchPosition is the position of a batch in its file.
type batchPosition struct {
	share.Batch
	pos, end int64
}

// scans pools scanners to reuse their read buffers.
var scans = sync.Pool{New: func() any { return new(batchScanner) }}

func (s *batchScanner) begin(file io.ReaderAt, pos int64, size int, aborted []index.AbortedTxn) {
	s.Reset(file, pos, pos+int64(size))
	s.aborted = aborted
	s.positions = s.positions[:0]
	s.taken = 0
}

func (s *batchScanner) recycle() {
	s.begin(nil, 0, 0, nil)
	scans.Put(s)
}

// scan reads the headers that an acquisition can need: those below end, and those of maxRecords more offsets.
func (s *batchScanner) scan(end, maxRecords int64) {
	for s.Next() {
		h := s.Header()
		b := share.Batch{First: h.BaseOffset, Last: h.LastOffset, Aborted: commitlog.IsAborted(&h, s.aborted)}
		s.positions = append(s.positions, batchPosition{b, s.Pos(), s.End()})
		if h.NextOffset()-max(end, s.positions[0].First) >= maxRecords {
			return
		}
	}
}

// next iterates over the result of scan.
func (s *batchScanner) next() (share.Batch, bool) {
	if s.taken == len(s.positions) {
		return share.Batch{}, false
	}
	s.taken++
	return s.positions[s.taken-1].Batch, true
}

// span returns the byte range of the batches that contain the acquired records.
func (s *batchScanner) span(acquired []share.Range) (from, to int64) {
	first, last := acquired[0].First, acquired[len(acquired)-1].Last
	from = s.positions[0].pos
	to = s.positions[0].end
	for _, b := range s.positions {
		if b.First <= first {
			from = b.pos
		}
		if b.First <= last {
			to = b.end
		}
	}
	return from, to
}
