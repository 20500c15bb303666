package segment

import (
	"errors"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"

	"tidemark/internal/base/locks"
)

const (
	stableChunkBytes = 64 << 10
	// maxHeldChunks limits the memory in which a process keeps verified bytes until they are sent, to 32 MiB.
	maxHeldChunks = 512
)

type chunkBuffer [stableChunkBytes]byte

var (
	chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}
	heldChunks   atomic.Int64

	errUnstable = errors.New("the log has changed on disk since it was verified")
)

// StableReader reads a range of a log, and either returns the same bytes every time or fails. What was verified through
// it can therefore be sent later, however slow the receiver is.
//
// It keeps the chunks that it has read in memory, up to maxHeldChunks. Of any other chunk it keeps a checksum, and
// compares that when it reads the chunk again. Reads outside the range go directly to the log.
type StableReader struct {
	log      io.ReaderAt
	from, to int64

	mu      locks.Mutex
	hold    bool // chunks may stay in memory
	chunks  []stableChunk
	last    *stableChunk // the only chunk that is in memory without being held, or nil
	changed bool
}

type stableChunk struct {
	buffer *chunkBuffer // nil if the chunk is not in memory
	size   int32
	sum    uint32
	summed bool
}

func newStableReader(log io.ReaderAt, from, to int64, hold bool) *StableReader {
	n := (to - from + stableChunkBytes - 1) / stableChunkBytes
	return &StableReader{log: log, from: from, to: to, hold: hold, chunks: make([]stableChunk, n)}
}

// ReadAt implements io.ReaderAt.
func (r *StableReader) ReadAt(p []byte, pos int64) (n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n < len(p) {
		at := pos + int64(n)
		if at < r.from || at >= r.to {
			got, err := r.log.ReadAt(p[n:], at)
			return n + got, err
		}
		i, skip := r.locate(at)
		if err := r.load(i); err != nil {
			return n, err
		}
		c := &r.chunks[i]
		if skip >= c.size {
			return n, io.EOF
		}
		n += copy(p[n:], c.buffer[skip:c.size])
	}
	if pos+int64(n) == r.to {
		r.dropLast()
	}
	return n, nil
}

func (r *StableReader) locate(pos int64) (chunk int64, skip int32) {
	return (pos - r.from) / stableChunkBytes, int32((pos - r.from) % stableChunkBytes)
}

func (r *StableReader) load(i int64) error {
	c := &r.chunks[i]
	if c.buffer != nil {
		return nil
	}
	r.dropLast()
	buffer, pos := chunkBuffers.Get().(*chunkBuffer), r.from+i*stableChunkBytes
	n, err := r.log.ReadAt(buffer[:min(stableChunkBytes, r.to-pos)], pos)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if r.hold && !c.summed && heldChunks.Load() < maxHeldChunks {
		heldChunks.Add(1)
		c.buffer, c.size = buffer, int32(n)
		return nil
	}
	sum := crc32.Checksum(buffer[:n], castagnoli)
	if c.summed && sum != c.sum {
		r.changed = true
		return errUnstable
	}
	*c, r.last = stableChunk{buffer: buffer, size: int32(n), sum: sum, summed: true}, c
	return nil
}

func (r *StableReader) dropLast() {
	if r.last != nil {
		chunkBuffers.Put(r.last.buffer)
		r.last.buffer, r.last = nil, nil
	}
}

// Buffered returns some of the bytes from pos on without a copy, or none if they are not held in memory. pos must be in
// the range. The bytes are valid until Release.
func (r *StableReader) Buffered(pos int64) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, skip := r.locate(pos)
	if c := &r.chunks[i]; !c.summed && skip < c.size {
		return c.buffer[skip:c.size]
	}
	return nil
}

// Changed reports whether a read has failed because the bytes on disk have changed.
func (r *StableReader) Changed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Release frees the memory. It does nothing to a nil reader.
func (r *StableReader) Release() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropLast()
	r.hold = false
	for i, c := range r.chunks {
		if c.buffer != nil {
			chunkBuffers.Put(c.buffer)
			heldChunks.Add(-1)
			r.chunks[i] = stableChunk{}
		}
	}
}
