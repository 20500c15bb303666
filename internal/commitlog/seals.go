package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"

	"tidemark/internal/segment"
	"tidemark/vfs"
)

// SealsFile holds the seals of a partition's segments. Kafka passes over a file of this name and keeps it.
const SealsFile = "tidemark.seals"

const (
	sealsMagic      = "TMSEALS\x01"
	sealFrameSize   = 8
	sealDateSize    = 16
	maxSealsBytes   = 256 << 20
	maxStrayEntries = 64
)

var crcTable = crc32.MakeTable(crc32.Castagnoli)

// seals is the file of seals: appended to, read once when the first segment asks, written anew when most of it is of
// segments that are gone.
//
//	 0           8
//	+-----------+-------+-----------+------+-------+-----------+------+ …
//	| "TMSEALS" | size  | crc-32c   | seal | size  | crc-32c   | date | …
//	| 1         | int32 | of seal   |      | 16    | of date   |      |
//	+-----------+-------+-----------+------+-------+-----------+------+ …
//
// The last seal of a segment counts, and its last date. Reading ends at the first bytes that are neither.
//
// A date is the inverted base offset of a segment (^base, so it is negative) and when all of the segment was last
// read, in ms; both int64. The first release writes no dates and passes over them: to it they are seals of segments
// that are not there. Eight bytes that are a base offset alone say that the segment has no seal any more.
//
// The file is not synced: a seal that a power loss takes is made again, and one of a segment whose data was lost is not
// asked for, since recovery makes a new one.
type seals struct {
	log *Reader

	mu     sync.Mutex
	loaded bool
	unread map[int64][]byte // encoded, of segments that did not ask yet
	dates  map[int64]int64  // by base offset; none: never, as far as is known
	end    int64            // of the file
	n      int              // seals and dates in it
}

// sealsFile is what the file holds.
type sealsFile struct {
	seals map[int64][]byte // encoded, by base offset
	dates map[int64]int64
	end   int64 // where what can be read ends
	n     int
}

// of gives the seal of a segment, once.
func (s *seals) take(base int64) (segment.Seal, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		s.log.o.Logger.Warn("seals cannot be read", "error", err)
		return segment.Seal{}, false
	}
	data, ok := s.unread[base]
	if !ok {
		return segment.Seal{}, false
	}
	delete(s.unread, base)
	seal, err := segment.DecodeSeal(data)
	return seal, err == nil
}

// load reads the file at the first use. The caller holds mu.
func (s *seals) load() error {
	if s.loaded {
		return nil
	}
	data, err := readBounded(s.log.o.FS, s.log.path(SealsFile))
	if err != nil {
		return err
	}
	file := decodeSeals(data)
	s.loaded, s.end, s.n = true, file.end, file.n
	s.unread, s.dates = make(map[int64][]byte), make(map[int64]int64)
	for _, one := range s.log.currentSegments() {
		base := one.BaseOffset()
		if seal, ok := file.seals[base]; ok {
			s.unread[base] = seal
		}
		if date, ok := file.dates[base]; ok {
			s.dates[base] = date
		}
	}
	return nil
}

// forget starts over without a file.
func (s *seals) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loaded, s.unread, s.dates, s.end, s.n = true, nil, make(map[int64]int64), 0, 0
}

// date is when all of a sealed segment was last read, in ms; 0 when that is not known.
func (s *seals) date(base int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dates[base]
}

func readBounded(fsys vfs.FS, name string) ([]byte, error) {
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() > maxSealsBytes {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return vfs.ReadFile(fsys, name)
}

// ReadSeals reads the seals of a partition's folder, by the base offsets of their segments; none where there is no
// file, or one that is no seals'. Whether a seal still fits its segment it does not say. Errors are the disk's.
func ReadSeals(fsys vfs.FS, dir string) (map[int64]segment.Seal, error) {
	data, err := readBounded(fsys, filepath.Join(dir, SealsFile))
	if err != nil {
		return nil, err
	}
	file := decodeSeals(data)
	seals := make(map[int64]segment.Seal, len(file.seals))
	for base, body := range file.seals {
		if seal, err := segment.DecodeSeal(body); err == nil {
			seals[base] = seal
		}
	}
	return seals, nil
}

func decodeSeals(data []byte) sealsFile {
	be := binary.BigEndian
	f := sealsFile{seals: make(map[int64][]byte), dates: make(map[int64]int64)}
	if len(data) < len(sealsMagic) || string(data[:len(sealsMagic)]) != sealsMagic {
		return f
	}
	f.end = int64(len(sealsMagic))
	for rest := data[f.end:]; len(rest) >= sealFrameSize; f.n++ {
		size := int64(be.Uint32(rest))
		if size < 8 || size > int64(len(rest)-sealFrameSize) {
			break
		}
		body := rest[sealFrameSize : sealFrameSize+size]
		if crc32.Checksum(body, crcTable) != be.Uint32(rest[4:]) {
			break
		}
		if base := int64(be.Uint64(body)); base >= 0 {
			f.seals[base] = body
		} else if size == sealDateSize {
			f.dates[^base] = int64(be.Uint64(body[8:]))
		}
		rest = rest[sealFrameSize+size:]
		f.end += sealFrameSize + size
	}
	return f
}

// appendFrame appends a seal or a date.
func appendFrame(dst, body []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(body)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(body, crcTable))
	return append(dst, body...)
}

func appendDate(dst []byte, base, ms int64) []byte {
	body := binary.BigEndian.AppendUint64(nil, uint64(^base))
	return appendFrame(dst, binary.BigEndian.AppendUint64(body, uint64(ms)))
}

// put stores a seal, with the time at which all of the segment was read. An error leaves the file as it was, or with
// a part of this at its end, which is overwritten later.
func (s *seals) put(seal segment.Seal, now int64) error {
	data := appendFrame(nil, seal.AppendTo(nil))
	return s.append(seal.BaseOffset, appendDate(data, seal.BaseOffset, now), 2, now)
}

// void takes back the seal of a segment.
func (s *seals) void(base, now int64) error {
	return s.append(base, appendFrame(nil, binary.BigEndian.AppendUint64(nil, uint64(base))), 1, now)
}

// append adds n seals and dates of a segment to the file.
func (s *seals) append(base int64, data []byte, n int, date int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return err
	}
	delete(s.unread, base)
	s.dates[base] = date // if it cannot be stored, the next start has the old one
	if s.n > 4*len(s.log.currentSegments())+maxStrayEntries {
		if err := s.rewrite(); err != nil {
			return err
		}
	}
	if s.end == 0 {
		data = append([]byte(sealsMagic), data...)
	}
	f, err := s.log.o.FS.OpenFile(s.log.path(SealsFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, s.end)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	s.end += int64(len(data))
	s.n += n
	return nil
}

// rewrite drops what is of segments that are gone, and what does not count any more.
func (s *seals) rewrite() error {
	name := s.log.path(SealsFile)
	data, err := readBounded(s.log.o.FS, name)
	if err != nil {
		return err
	}
	file := decodeSeals(data)
	out, n := []byte(sealsMagic), 0
	dates := make(map[int64]int64)
	for _, one := range s.log.currentSegments() {
		base := one.BaseOffset()
		if date, ok := s.dates[base]; ok {
			dates[base] = date
		}
		if seal, ok := file.seals[base]; ok && len(out) < math.MaxInt32 {
			out, n = appendFrame(out, seal), n+1
			if date, ok := file.dates[base]; ok {
				out, n = appendDate(out, base, date), n+1
			}
		}
	}
	if err := vfs.WriteFileAtomic(s.log.o.FS, name, out); err != nil {
		return err
	}
	s.end, s.n, s.dates = int64(len(out)), n, dates
	return nil
}
