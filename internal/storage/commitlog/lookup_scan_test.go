package commitlog

import (
	"bytes"
	"hash/maphash"
	"io"
	"math"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// scannedLog is what a plain scan of the .log files finds, without any index: the truth about a log.
type scannedLog struct {
	segments []scannedSegment
	decoded  map[[2]int64]*scannedRecords // by base offset and checksum; kept from scan to scan
	buffer   bytes.Buffer
}

type scannedSegment struct {
	base, size  int64
	hash        uint64         // of the file
	batches     []scannedBatch // the good ones
	corruptions int            // runs of other bytes
	// beforeOlderMagic is the size of the good batches that are followed by what passes for a message of magic 0 or 1.
	beforeOlderMagic int64
}

type scannedBatch struct {
	pos, size, base, last int64
	*scannedRecords
}

type scannedRecords struct {
	rows              []row // without values
	smallest, largest int64
	marker            bool
	producerID        int64
}

var scanSeed = maphash.MakeSeed()

// scan reads all files, and parses those whose content has changed.
func (l *scannedLog) scan(fsys vfs.FS) error {
	entries, err := fsys.ReadDir(testDir)
	if err != nil {
		return err
	}
	previous := l.segments
	l.segments = nil
	for _, e := range entries {
		base, kind, ok := layout.ParseFile(e.Name())
		if !ok || kind != layout.Log || e.Name() != layout.FileName(base, kind) {
			continue
		}
		data, err := l.readFile(fsys, filepath.Join(testDir, e.Name()))
		if err != nil {
			return err
		}
		hash := maphash.Bytes(scanSeed, data)
		if i := slices.IndexFunc(previous, func(s scannedSegment) bool { return s.base == base && s.hash == hash }); i >= 0 {
			l.segments = append(l.segments, previous[i])
			continue
		}
		s, err := l.scanSegment(base, data)
		if err != nil {
			return err
		}
		s.hash = hash
		l.segments = append(l.segments, s)
	}
	return nil
}

// readFile returns bytes that are valid until the next call.
func (l *scannedLog) readFile(fsys vfs.FS, name string) ([]byte, error) {
	file, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	l.buffer.Reset()
	_, err = l.buffer.ReadFrom(io.NewSectionReader(file, 0, math.MaxInt64))
	return l.buffer.Bytes(), err
}

func (l *scannedLog) scanSegment(base int64, data []byte) (scannedSegment, error) {
	const magicAt = 16
	s := scannedSegment{base: base, size: int64(len(data))}
	next, inCorruption := base, false
	for pos := 0; pos < len(data); pos++ {
		if pos+record.HeaderSize <= len(data) && data[pos+magicAt] == 2 {
			if h, entry, _, err := record.NextEntry(data[pos:]); err == nil && h.BaseOffset >= next && record.ValidCRC(entry) {
				records, err := l.decode(h, entry)
				if err != nil {
					return s, err
				}
				s.batches = append(s.batches, scannedBatch{int64(pos), int64(len(entry)), h.BaseOffset, h.LastOffset, records})
				if following, _, _, err := record.NextEntry(data[pos+len(entry):]); err == nil && following.Magic < 2 {
					s.beforeOlderMagic += int64(len(entry))
				}
				pos, next, inCorruption = pos+len(entry)-1, h.NextOffset(), false
				continue
			}
		}
		if !inCorruption && data[pos] != 0 { // zeros alone are preallocated space
			s.corruptions, inCorruption = s.corruptions+1, true
		}
	}
	return s, nil
}

func (l *scannedLog) decode(h record.Header, entry []byte) (*scannedRecords, error) {
	key := [2]int64{h.BaseOffset, int64(h.CRC)}
	if r := l.decoded[key]; r != nil {
		return r, nil
	}
	rows, err := decodeRows(entry, 0)
	r := &scannedRecords{rows: rows, smallest: math.MaxInt64, largest: math.MinInt64, marker: h.IsControl(),
		producerID: h.ProducerID}
	for i := range rows {
		rows[i].value = ""
		r.smallest, r.largest = min(r.smallest, rows[i].ts), max(r.largest, rows[i].ts)
	}
	if l.decoded == nil {
		l.decoded = make(map[[2]int64]*scannedRecords)
	}
	l.decoded[key] = r
	return r, err
}

// scannedMatch is a record with the segment and the size of its batch.
type scannedMatch struct {
	row
	segment, batchBytes int64
}

// first returns the first record from an offset on whose timestamp is at least ts.
func (l *scannedLog) first(ts, from int64) (scannedMatch, bool) {
	for _, s := range l.segments {
		for _, b := range s.batches {
			if b.largest < ts || b.last < from {
				continue
			}
			if i := slices.IndexFunc(b.rows, func(r row) bool { return r.ts >= ts && r.offset >= from }); i >= 0 {
				return scannedMatch{b.rows[i], s.base, b.size}, true
			}
		}
	}
	return scannedMatch{}, false
}

// largest returns the largest timestamp of the batches that begin below an offset.
func (l *scannedLog) largest(below int64) int64 {
	largest := record.NoTimestamp
	for _, s := range l.segments {
		for _, b := range s.batches {
			if b.base < below {
				largest = max(largest, b.largest)
			}
		}
	}
	return largest
}

// largestFrom is like largest, but leaves out the records below start.
func (l *scannedLog) largestFrom(start, below int64) int64 {
	largest := record.NoTimestamp
	for _, s := range l.segments {
		for _, b := range s.batches {
			if start <= b.base && b.base < below {
				largest = max(largest, b.largest)
			}
		}
	}
	for { // the batch that holds start may have a newer record
		r, ok := l.first(largest+1, start)
		if !ok || r.offset >= below {
			return largest
		}
		largest = r.ts
	}
}

// cutBatchBytes returns the size of the batch that has offsets both below and from start on, or 0.
func (l *scannedLog) cutBatchBytes(start int64) int64 {
	for _, s := range l.segments {
		for _, b := range s.batches {
			if b.base < start && start <= b.last {
				return b.size
			}
		}
	}
	return 0
}

// segmentOf returns the base offset of the segment that an offset belongs to.
func (l *scannedLog) segmentOf(offset int64) (base int64) {
	for _, s := range l.segments {
		if s.base <= offset {
			base = s.base
		}
	}
	return base
}

// isSmall reports whether a segment is too small for a summary.
func (l *scannedLog) isSmall(base int64) bool {
	small := func(s scannedSegment) bool { return s.base == base && s.size <= boundLogBytes }
	return slices.ContainsFunc(l.segments, small)
}

// endsEmptyTransaction reports whether segment i has a marker of a producer that has no records before it.
func (l *scannedLog) endsEmptyTransaction(i int) bool {
	wrote := map[int64]bool{}
	for k, s := range l.segments[:i+1] {
		for _, b := range s.batches {
			if k == i && b.marker && !wrote[b.producerID] {
				return true
			}
			wrote[b.producerID] = true
		}
	}
	return false
}
