package record

import (
	"cmp"
	"errors"
	"fmt"
	"io"
)

// A Scanner's read-ahead starts small, for lookups that need one or two headers, and doubles while entries are close
// together.
const (
	minReadAhead = 1 << 10
	maxReadAhead = 64 << 10

	// Up to smallEntryBytes, copying an entry costs less than a separate read of the next header.
	smallEntryBytes = 4 << 10
	// A scan that has read longScanBytes is no lookup from an index entry, and is likely to continue.
	longScanBytes = 16 << 10

	// maxIdleScanBytes is the largest buffer that Close keeps. The read-ahead alone never needs more.
	maxIdleScanBytes = 2 * maxReadAhead

	// DefaultMaxBatch is the default for Scanner.MaxBatchBytes.
	DefaultMaxBatch = 1 << 30
)

// Scanner walks the entries of a file in order. It reads only their headers, with a read-ahead of at most 64 KiB;
// [Scanner.Batch] also loads the body. Call [Scanner.Reset] before using the zero value.
type Scanner struct {
	// File is the file name to put in a CorruptError.
	File string
	// MaxBatchBytes is the largest entry that Batch loads; DefaultMaxBatch if 0.
	MaxBatchBytes int

	r        io.ReaderAt
	pos, end int64 // position of the current entry, and end of the range to scan
	next     int64 // position of the next entry
	header   Header
	err      error

	buf     []byte // file contents starting at bufPos
	bufPos  int64
	ahead   int   // the current read-ahead, in bytes
	scanned int64 // bytes read since Reset
}

// NewScanner returns a Scanner over the bytes [pos, end) of r, with pos at the
// start of an entry.
func NewScanner(r io.ReaderAt, pos, end int64) *Scanner {
	s := new(Scanner)
	s.Reset(r, pos, end)
	return s
}

// Reset starts over with another file or part, keeping the buffer.
func (s *Scanner) Reset(r io.ReaderAt, pos, end int64) {
	*s = Scanner{
		File: s.File, MaxBatchBytes: s.MaxBatchBytes,
		r: r, pos: pos, next: pos, end: end,
		buf: s.buf[:0], ahead: minReadAhead,
	}
}

// Next advances to the next entry and reports whether there is one. It returns false at the end, at corruption, or if a
// read fails. Use [Scanner.Err] to distinguish these cases.
func (s *Scanner) Next() bool {
	if s.err != nil || s.next >= s.end {
		return false
	}
	s.pos = s.next
	p, err := s.load(s.pos, HeaderSize)
	if err != nil {
		s.err = err
		return false
	}
	s.header, err = ParseHeader(p)
	if err != nil {
		s.err = s.corruption(err, len(p))
		return false
	}
	if s.pos+int64(s.header.SizeBytes) > s.end {
		s.err = s.incomplete(s.header.BaseOffset, fmt.Sprintf("entry of %d bytes has only %d",
			s.header.SizeBytes, s.end-s.pos))
		return false
	}
	s.next = s.pos + int64(s.header.SizeBytes)
	return true
}

// Prefetch reads the next n bytes at once, for a caller that knows how far it will scan. It invalidates loaded bytes as
// Next does, and its errors come from the reader.
func (s *Scanner) Prefetch(n int) error {
	_, err := s.load(s.next, n)
	return err
}

// Following returns the bytes after the current entry that are in the buffer. After a small entry, it reads on until
// they include a header, if the range has one. It invalidates loaded bytes as Next does, and its errors come from the
// reader.
func (s *Scanner) Following() ([]byte, error) {
	if size := s.next - s.pos; size <= smallEntryBytes {
		if _, err := s.load(s.pos, int(size)+HeaderSize); err != nil {
			return nil, err
		}
	}
	if skip := s.next - s.bufPos; skip >= 0 && skip < int64(len(s.buf)) {
		return s.buf[skip:], nil
	}
	return nil, nil
}

// Skip moves past the first n bytes of [Scanner.Following], which must be whole entries. There is no current entry
// until the next call of Next.
func (s *Scanner) Skip(n int) {
	s.next += int64(n)
	s.pos = s.next
}

// Header returns the header of the current entry.
func (s *Scanner) Header() Header { return s.header }

// Pos returns the position of the current entry, or of the corruption at which Next
// stopped.
func (s *Scanner) Pos() int64 { return s.pos }

// End returns the position after the last entry that Next accepted. A log with a corrupt tail would be truncated there.
func (s *Scanner) End() int64 { return s.next }

// Batch loads the current entry, including its header. The bytes are valid until the next call of Next or Reset.
// Besides the reader's errors, it returns a *CorruptError if the file is shorter than the scanned range, and an error
// that wraps ErrTooLarge if the entry exceeds MaxBatchBytes.
func (s *Scanner) Batch() ([]byte, error) {
	n := int(s.header.SizeBytes)
	limit := cmp.Or(s.MaxBatchBytes, DefaultMaxBatch)
	if n > limit {
		return nil, fmt.Errorf("load entry of %d bytes at byte %d of %s: %w", n, s.pos, s.File, ErrTooLarge)
	}
	p, err := s.load(s.pos, n)
	if err != nil {
		return nil, err
	}
	if len(p) < n {
		return nil, s.truncatedAt(s.pos + int64(len(p)))
	}
	return p[:n:n], nil
}

// Reserve waits until m has memory for the current entry, so that the caller can load it with [Scanner.Batch]. The
// release invalidates the loaded bytes. Until then, the caller must not reserve more from m. If it also decompresses,
// [IterOptions.Memory] must be another budget.
//
// An entry of up to 64 KiB fits into the read-ahead and takes nothing from m. m may be nil.
func (s *Scanner) Reserve(m Memory) (release func()) {
	n := int64(s.header.SizeBytes)
	if m == nil || n <= maxReadAhead {
		return func() {}
	}
	size := pooledSize(n)
	m.Acquire(size)
	own := s.buf
	var lent *buffer
	if n <= maxPooledBytes { // a larger length may be corrupt, so fill grows the buffer in steps
		lent = newBuffer(n)
		s.buf = append(lent.b[:0], own...)
	}
	return func() {
		s.buf = own[:0]
		lent.free()
		m.Release(size)
	}
}

// Close forgets the file, and frees the buffer if a large entry has grown it. Call it before keeping an idle Scanner.
func (s *Scanner) Close() {
	s.Reset(nil, 0, 0)
	if cap(s.buf) > maxIdleScanBytes {
		s.buf = nil
	}
}

// truncatedAt returns the error for a file that ends inside the current entry.
func (s *Scanner) truncatedAt(end int64) error {
	return s.incomplete(s.header.BaseOffset, fmt.Sprintf("entry of %d bytes has only %d", s.header.SizeBytes, end-s.pos))
}

// RawHeader returns the first HeaderSize bytes of the current entry, or the whole entry if it is shorter. The bytes are
// valid until the scanner is used again. Errors come from the reader.
func (s *Scanner) RawHeader() ([]byte, error) {
	n := min(HeaderSize, int(s.header.SizeBytes))
	p, err := s.load(s.pos, n)
	if err == nil && len(p) < n {
		err = s.truncatedAt(s.pos + int64(len(p)))
	}
	if err != nil {
		return nil, err
	}
	return p[:n], nil
}

// ValidCRC reads the current entry in pieces, whatever its size, and reports
// whether its checksum is right.
func (s *Scanner) ValidCRC() (bool, error) {
	at := s.pos + int64(s.header.crcStart())
	end := s.pos + int64(s.header.SizeBytes)
	if s.header.SizeBytes <= maxReadAhead { // keeps the header in the buffer, so that Batch needs no second read
		if _, err := s.load(s.pos, int(s.header.SizeBytes)); err != nil {
			return false, err
		}
	}
	crc := uint32(0)
	for at < end {
		p, err := s.load(at, int(min(end-at, maxReadAhead)))
		if err != nil {
			return false, err
		}
		if len(p) == 0 {
			return false, nil
		}
		p = p[:min(int64(len(p)), end-at)]
		crc = s.header.addCRC(crc, p)
		at += int64(len(p))
	}
	return crc == s.header.CRC, nil
}

// Err returns nil at the end of the range, a *CorruptError for corruption, or the reader's error.
func (s *Scanner) Err() error { return s.err }

// BytesRead returns the number of bytes read from the file since Reset.
func (s *Scanner) BytesRead() int64 { return s.scanned }

// load returns at least n bytes starting at pos, or all remaining bytes if there are fewer. They alias the buffer.
//
// It also adapts the read-ahead. That doubles if a read continues the buffer, or if a long scan meets small entries. It
// halves if the scan jumps over a large entry, or has only just begun. The pieces of one large entry do not raise it,
// because a lookup ends with that entry.
func (s *Scanner) load(pos int64, n int) ([]byte, error) {
	n = int(min(int64(n), s.end-pos))
	if skip := pos - s.bufPos; skip >= 0 && skip <= int64(len(s.buf)) {
		if int64(len(s.buf))-skip >= int64(n) {
			return s.buf[skip:], nil
		}
		if skip < int64(len(s.buf)) && s.header.SizeBytes <= maxReadAhead { // entries lie close together
			s.ahead = min(2*s.ahead, maxReadAhead)
		}
		s.buf = s.buf[:copy(s.buf, s.buf[skip:])]
	} else {
		if s.scanned >= longScanBytes && s.header.SizeBytes <= smallEntryBytes {
			s.ahead = min(2*s.ahead, maxReadAhead)
		} else {
			s.ahead = max(s.ahead/2, minReadAhead)
		}
		s.buf = s.buf[:0]
	}
	s.bufPos = pos
	err := s.fill(n) // changes s.buf
	return s.buf, err
}

// fill reads until the buffer holds n bytes. It grows the buffer in steps, so that the allocation is bounded by the
// actual size of the file.
func (s *Scanner) fill(n int) error {
	for want := max(n, s.ahead); len(s.buf) < n; {
		at := s.bufPos + int64(len(s.buf))
		step := int(min(int64(want-len(s.buf)), s.end-at, int64(max(len(s.buf), maxReadAhead))))
		have := len(s.buf)
		s.buf = grow(s.buf, have+step)
		got, err := s.r.ReadAt(s.buf[have:have+step], at)
		s.buf = s.buf[:have+got]
		s.scanned += int64(got)
		if err == io.EOF || (err == nil && got == 0) {
			return nil // the file is shorter than expected; the caller checks the length
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func grow(b []byte, n int) []byte {
	if n <= cap(b) {
		return b[:n]
	}
	return append(b[:cap(b)], make([]byte, n-cap(b))...)[:n]
}

func (s *Scanner) corruption(err error, have int) error {
	if errors.Is(err, ErrShort) {
		return s.incomplete(-1, fmt.Sprintf("header has only %d bytes", have))
	}
	if c, ok := errors.AsType[*CorruptError](err); ok {
		c.File = s.File
		c.Pos = s.pos
	}
	return err
}

func (s *Scanner) incomplete(offset int64, reason string) error {
	return &CorruptError{File: s.File, Pos: s.pos, Offset: offset, Reason: reason, Incomplete: true}
}
