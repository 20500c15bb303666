package record

// Memory is a budget of bytes for decompression; see [IterOptions]. Implementations must be safe for concurrent use.
//
// If a Memory also has a method Most() int64, that limits the size of a record assembled from several pieces. A larger
// record gives ErrTooLarge.
type Memory interface {
	// Acquire waits until n bytes are free and takes them. A request for more than the budget gets the whole budget.
	Acquire(n int64)
	// Release releases n bytes.
	Release(n int64)
}

const (
	// minMemory is acquired for every body, to cover small buffers such as those for data that spans two pieces.
	minMemory = 64 << 10
	// ordinaryRecord is the largest record that can be assembled from pieces without acquiring more memory.
	ordinaryRecord = 1 << 20
)

// DecompressorBytes returns the memory that decompressing the batch needs for the codec's state and buffers. It reads
// only the headers of frames and blocks.
func (b Batch) DecompressorBytes() int64 {
	f := footprintOf(b.Codec(), b.Body(), false)
	return f.state + f.piece
}

// footprint holds the upper bounds that follow from the headers of a body's frames and blocks. It may be zero for an
// invalid body, whose error the decompressor reports.
type footprint struct {
	state   int64 // memory of the decompressor itself
	piece   int64 // size of one piece of output
	content int64 // size of all pieces together
}

func footprintOf(c Codec, body []byte, stopsEarly bool) footprint {
	switch c {
	case Gzip:
		return footprint{state: gzipState, piece: gzipPiece, content: gzipMaxRatio * int64(len(body))}
	case Snappy:
		return snappyFootprint(body)
	case LZ4:
		return lz4Footprint(body)
	case Zstd:
		return zstdFootprint(body, stopsEarly)
	}
	return footprint{}
}

// acquireMemory acquires memory for the decompressor and for a record of the given size. It holds no memory while it
// waits, so that two iterators cannot deadlock.
func (w *window) acquireMemory(room int64) error {
	w.room = room
	if w.memory == nil {
		return nil
	}
	if m, ok := w.memory.(interface{ Most() int64 }); ok && room > m.Most() {
		return ErrTooLarge
	}
	bytes := w.state + pooledSize(w.pieceSize) + pooledSize(max(room, minMemory))
	w.releaseMemory()
	w.memory.Acquire(bytes)
	w.held = bytes
	return nil
}

func (w *window) releaseMemory() {
	if w.held > 0 {
		w.memory.Release(w.held)
		w.held = 0
	}
}
