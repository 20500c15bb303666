package protocol

import (
	"tidemark/vfs"
)

// Part is a piece of a response body: bytes in memory or a range of a file. The
// zero Part is empty.
type Part struct {
	Bytes []byte
	// If File is set, the part consists of its N bytes from Pos on, and Bytes is ignored. The range must stay readable
	// until the response is released.
	File   vfs.File
	Pos, N int64
}

// BytesPart returns a part in memory. b is aliased until the response was released.
func BytesPart(b []byte) Part { return Part{Bytes: b} }

// FilePart returns a part for the n bytes of f that start at pos.
func FilePart(f vfs.File, pos, n int64) Part { return Part{File: f, Pos: pos, N: n} }

// SizeBytes returns the number of bytes the part adds to a frame.
func (p Part) SizeBytes() int64 {
	if p.File != nil {
		return p.N
	}
	return int64(len(p.Bytes))
}

// Parts is a response body in order.
type Parts []Part

// SizeBytes returns the number of bytes of all parts.
func (p Parts) SizeBytes() (n int64) {
	for i := range p {
		n += p[i].SizeBytes()
	}
	return n
}

// MemoryBytes returns the number of bytes that are in memory and not in files.
func (p Parts) MemoryBytes() (n int64) {
	for i := range p {
		if p[i].File == nil {
			n += int64(len(p[i].Bytes))
		}
	}
	return n
}
