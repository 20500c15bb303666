package dumplog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/record"
)

const (
	classCorrupt      = "org.apache.kafka.common.errors.CorruptRecordException"
	magicEnd          = 17 // bytes up to and including the magic
	lengthPrefix      = 12 // leading bytes that an entry's length field does not count
	minRecordOverhead = 14
	positionOfLength  = 8
	bufferBytes       = 16 << 10
)

// logFile reads a .log file like Kafka's FileRecords: it follows the length of each entry and stops at the first
// incomplete one.
type logFile struct {
	name       string // file name for messages
	file       *os.File
	size       int64
	intactFrom int64 // a position from which the entries are readable up to the end; -1 if none is known

	buffer    []byte // the bytes from bufferPos on
	bufferPos int64
}

func openLog(name, shown string) (*logFile, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, fileFailure(shown, err)
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &logFile{name: shown, file: file, size: info.Size(), intactFrom: -1}, nil
}

func (l *logFile) close() { _ = l.file.Close() } // the file is read-only

// String describes the file as Kafka's FileRecords.toString does.
func (l *logFile) String() string {
	return fmt.Sprintf("FileRecords(size=%d, file=%s, start=0, end=2147483647)", l.size, l.name)
}

// sliceEnd returns the end of the slice of n bytes that starts at pos.
func (l *logFile) sliceEnd(pos, n int64) (int64, error) {
	switch {
	case pos < 0:
		return 0, cli.BadArgument("Invalid position: %d in read from %s", pos, l)
	case pos > l.size:
		return 0, cli.BadArgument("Slice from position %d exceeds end position of %s", pos, l)
	case n < 0:
		return 0, cli.BadArgument("Invalid size: %d in read from %s", n, l)
	case pos+n > math.MaxInt32 || pos+n > l.size:
		return l.size, nil
	}
	return pos + n, nil
}

// readAt reads up to bufferBytes through the buffer, so that small entries share a system call.
func (l *logFile) readAt(p []byte, pos int64) (int, error) {
	if pos < l.bufferPos || pos+int64(len(p)) > l.bufferPos+int64(len(l.buffer)) {
		buffer := slices.Grow(l.buffer[:0], bufferBytes)[:bufferBytes]
		n, err := l.file.ReadAt(buffer, pos)
		l.buffer, l.bufferPos = buffer[:n], pos
		if n < len(p) {
			return copy(p, l.buffer), err
		}
	}
	return copy(p, l.buffer[pos-l.bufferPos:]), nil
}

// logEntry is one entry of a log: a batch, or a message in format v0 or v1.
type logEntry struct {
	pos  int64
	head record.Header
}

// next reads the header of the entry at pos. ok is false at the end of the range or at an incomplete entry.
func (l *logFile) next(pos, end int64) (entry logEntry, ok bool, err error) {
	if pos >= end-magicEnd {
		return entry, false, nil
	}
	var buf [record.HeaderSize]byte
	n, err := l.readAt(buf[:min(record.HeaderSize, end-pos)], pos)
	if err != nil && !errors.Is(err, io.EOF) || n < magicEnd {
		return entry, false, cli.Fail("java.io.EOFException", "Failed to read `log header` from file channel `%s`", l.name)
	}
	size := int64(int32(binary.BigEndian.Uint32(buf[positionOfLength:])))
	if size < minRecordOverhead {
		return entry, false, cli.Fail(classCorrupt, "Found record size %d smaller than minimum record overhead (%d) in file "+
			"%s.", size, minRecordOverhead, l.name)
	}
	if pos > end-lengthPrefix-size {
		return entry, false, nil
	}
	head, err := record.ParseHeader(buf[:n])
	if err != nil {
		return entry, false, cli.Fail("org.apache.kafka.common.KafkaException", "%s", err)
	}
	return logEntry{pos, head}, true, nil
}

// bytes reads the whole entry, into buf when that is large enough.
func (l *logFile) bytes(e logEntry, buf []byte) ([]byte, error) {
	if cap(buf) < int(e.head.SizeBytes) {
		buf = make([]byte, e.head.SizeBytes)
	}
	buf = buf[:e.head.SizeBytes]
	read := l.readAt
	if len(buf) > bufferBytes {
		read = l.file.ReadAt
	}
	if _, err := read(buf, e.pos); err != nil {
		return nil, fmt.Errorf("read %s at %d: %w", l.name, e.pos, err)
	}
	return buf, nil
}

// findFrom returns the first entry from pos on that ends at or after an offset. As in Kafka, a corrupt entry anywhere
// after pos is an error.
func (l *logFile) findFrom(pos, offset int64) (entry logEntry, found bool, err error) {
	end, err := l.sliceEnd(pos, math.MaxInt32)
	if err != nil {
		return entry, false, err
	}
	if err := l.checkFrom(pos, end); err != nil {
		return entry, false, err
	}
	return l.scan(pos, end, func(e logEntry) bool { return e.head.LastOffset >= offset })
}

// checkFrom reads the entries from pos to end. Checking a time index calls it for every index entry, so it stops if an
// earlier check has passed through pos.
func (l *logFile) checkFrom(pos, end int64) (err error) {
	var e logEntry
	var found bool
	if 0 <= l.intactFrom && l.intactFrom <= pos {
		e, found, err = l.scan(l.intactFrom, end, func(e logEntry) bool { return e.pos >= pos })
	}
	if err == nil && (!found || e.pos != pos) {
		_, _, err = l.scan(pos, end, func(logEntry) bool { return false })
	}
	if err == nil {
		l.intactFrom = pos
	}
	return err
}

// scan returns the first entry between pos and end that matches.
func (l *logFile) scan(pos, end int64, matches func(logEntry) bool) (entry logEntry, found bool, err error) {
	for {
		if entry, found, err = l.next(pos, end); !found || matches(entry) {
			return entry, found, err
		}
		pos += int64(entry.head.SizeBytes)
	}
}
