// Package blockdev puts a real file system on a disk that can lose power, fail writes, or count and delay reads.
//
// The disk is an image in memory, which FUSE presents as the backing file of a loop device. It records the kernel's
// writes and flushes, so one run of a workload yields the disk's contents after a power loss at any time of that run.
// Mounting needs Linux, root, /dev/fuse and a free loop device.
package blockdev

import (
	"bytes"
	"maps"
	"slices"
	"time"
)

const blockSize = 4096

var zeros [blockSize]byte

// image maps block numbers to their contents, and omits blocks of zeros. Blocks are immutable, so clones share them.
type image map[int64][]byte

func (m image) read(p []byte, position int64) {
	for len(p) > 0 {
		block, ok := m[position/blockSize]
		if !ok {
			block = zeros[:]
		}
		n := copy(p, block[position%blockSize:])
		p, position = p[n:], position+int64(n)
	}
}

// write takes ownership of p.
func (m image) write(p []byte, position int64) {
	for len(p) > 0 {
		number, start := position/blockSize, int(position%blockSize)
		n := min(len(p), blockSize-start)
		block := p[:n]
		if n < blockSize {
			block = make([]byte, blockSize)
			copy(block, m[number])
			copy(block[start:], p[:n])
		}
		if bytes.Equal(block, zeros[:]) {
			delete(m, number)
		} else {
			m[number] = block
		}
		p, position = p[n:], position+int64(n)
	}
}

type write struct {
	completed time.Time
	position  int64
	data      []byte
}

// Recording holds the initial contents of a disk, and the writes and flushes that followed.
type Recording struct {
	// Flushes lists the times at which the disk completed a flush of its volatile cache, in order.
	Flushes []time.Time

	initial image
	writes  []write
}

// imageAt returns the contents after a power loss just before the given time. It calls survives for each write that
// was completed but not yet flushed.
func (r *Recording) imageAt(cut time.Time, survives func() bool) image {
	var lastFlush time.Time
	if n, _ := slices.BinarySearchFunc(r.Flushes, cut, time.Time.Compare); n > 0 {
		lastFlush = r.Flushes[n-1]
	}
	m := maps.Clone(r.initial)
	for _, w := range r.writes {
		if !w.completed.Before(cut) {
			break
		}
		if !w.completed.After(lastFlush) || survives() {
			m.write(w.data, w.position)
		}
	}
	return m
}
