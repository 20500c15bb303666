package vfs

import "io/fs"

// FlipBit inverts one bit (0 to 7) of a file, as a faulty disk would: the modification time stays, and so does the
// change after a crash.
func (m *Mem) FlipBit(name string, pos int64, bit int) error {
	return m.corrupt(name, pos, func(d *memData) { d.own(pos / memPage)[pos%memPage] ^= 1 << bit })
}

// FailReads makes size bytes of a file unreadable, like a bad sector. Reading them fails with EIO until they are
// overwritten or truncated.
func (m *Mem) FailReads(name string, pos, size int64) error {
	return m.corrupt(name, pos, func(d *memData) {
		bad := byteRange{pos, min(pos+size, d.size)}
		d.unreadable = append(d.unreadable.without(bad), bad)
	})
}

// corrupt changes both the current and the synced contents of a file, where they include pos.
func (m *Mem) corrupt(name string, pos int64, change func(*memData)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.walk("corrupt", name)
	if err != nil {
		return err
	}
	if pos < 0 || pos >= n.data.size {
		return pathError("corrupt", name, fs.ErrInvalid)
	}
	change(&n.data)
	if pos < n.synced.size {
		change(&n.synced)
	}
	return nil
}

type byteRange struct{ start, end int64 }

// byteRanges is immutable, so that copies of a file can share it.
type byteRanges []byteRange

func (rs byteRanges) without(removed byteRange) (rest byteRanges) {
	for _, r := range rs {
		for _, part := range []byteRange{{r.start, min(r.end, removed.start)}, {max(r.start, removed.end), r.end}} {
			if part.start < part.end {
				rest = append(rest, part)
			}
		}
	}
	return rest
}

// distance returns the number of bytes between pos and the next range, or limit if that is less.
func (rs byteRanges) distance(pos int64, limit int) int {
	for _, r := range rs {
		if pos < r.end {
			limit = int(min(int64(limit), max(r.start-pos, 0)))
		}
	}
	return limit
}
