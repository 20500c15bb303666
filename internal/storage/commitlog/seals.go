package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// SealsFile holds the seals (verification records) of a partition's segments. Kafka ignores the file and leaves it in
// place.
const SealsFile = "tidemark.seals"

const (
	sealsMagic      = "TMSEALS\x01"
	sealFrameSize   = 8
	txnSealSize     = 28
	sealDateSize    = 16
	maxSealsBytes   = 256 << 20
	maxStrayEntries = 64
)

var crcTable = crc32.MakeTable(crc32.Castagnoli)

// sealStore manages [SealsFile]. The file is read once, when the first segment needs its seal. New entries are
// appended, and the file is rewritten when most of its entries are obsolete.
//
//	 0           8
//	+-----------+-------+-----------+------+-------+-----------+------+ …
//	| "TMSEALS" | size  | crc-32c   | seal | size  | crc-32c   | date | …
//	| 1         | int32 | of seal   |      | 16    | of date   |      |
//	+-----------+-------+-----------+------+-------+-----------+------+ …
//
// For each segment, the last seal and the last date entry win. Reading stops at the first invalid entry.
//
// A date entry consists of two int64 values: the inverted base offset (^base, which is negative) and the time of the
// last full read in ms. The first release does not support date entries and skips them as seals of unknown segments. An
// entry that holds only a base offset invalidates the seal of that segment. A [segment.TxnSeal] also begins with ^base.
//
// The file is not synced. If a power loss destroys a seal, the segment is checked again. If it destroys data of a
// segment, recovery replaces the seal.
type sealStore struct {
	log *Reader

	mu     locks.Mutex
	loaded bool
	unread map[int64][]byte // encoded seals that their segments have not taken yet
	dates  map[int64]int64  // time of the last full read in ms, by base offset; missing if unknown
	end    int64            // length of the valid part of the file
	n      int              // entries in the file
	txns   segment.TxnSeal
}

// sealsFile is the decoded content of the file.
type sealsFile struct {
	seals map[int64][]byte // encoded, by base offset
	dates map[int64]int64
	end   int64 // length of the valid part
	n     int
	txns  segment.TxnSeal // the last one
}

// take returns the seal of a segment and drops it from memory, because the segment keeps its own state from then on.
func (s *sealStore) take(base int64) (segment.Seal, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		s.log.o.Logger.Warn("cannot read the verification records", "error", err)
		return segment.Seal{}, false
	}
	data, ok := s.unread[base]
	if !ok {
		return segment.Seal{}, false
	}
	delete(s.unread, base)
	seal, err := segment.DecodeSeal(data)
	seal.TxnsUnchecked = seal.TxnsUnchecked && s.log.mayBeCompactedBelowStart(base)
	return seal, err == nil
}

// mayBeCompactedBelowStart reports whether the cleaner may have rewritten a segment that had deleted records. The first
// segment always counts, because the cleanup policy may have changed or be unknown.
func (r *Reader) mayBeCompactedBelowStart(base int64) bool {
	segments := r.currentSegments()
	return r.cfg.Load().CleanupPolicy.Compact() || len(segments) > 0 && base == segments[0].BaseOffset()
}

// load reads the file at the first use. The caller holds mu.
func (s *sealStore) load() error {
	if s.loaded {
		return nil
	}
	data, err := readBounded(s.log.o.FS, s.log.path(SealsFile))
	if err != nil {
		return err
	}
	file := decodeSeals(data)
	s.loaded, s.end, s.n, s.txns = true, file.end, file.n, file.txns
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

// forget resets the state when the file is known not to exist.
func (s *sealStore) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loaded, s.unread, s.dates, s.end, s.n = true, nil, make(map[int64]int64), 0, 0
}

// date returns when a sealed segment was last read in full, in ms, or 0 if that is unknown.
func (s *sealStore) date(base int64) int64 {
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

// ReadSeals returns the seals in a partition directory, by base offset. A missing or unrecognized file has no seals.
// ReadSeals does not check whether a seal still matches its segment. It returns only I/O errors.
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
		} else if size == txnSealSize {
			f.txns = segment.TxnSeal{BaseOffset: ^base, EndOffset: int64(be.Uint64(body[8:])),
				SizeBytes: int64(be.Uint64(body[16:])), Sum: be.Uint32(body[24:])}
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

// put stores a seal and the time of the check. A failure may leave a partial entry, which the next write overwrites.
func (s *sealStore) put(seal segment.Seal, now int64) error {
	data := appendFrame(nil, seal.AppendTo(nil))
	return s.append(seal.BaseOffset, appendDate(data, seal.BaseOffset, now), 2, now)
}

// lastTxnSeal implements segment.Env.TxnSeal.
func (s *sealStore) lastTxnSeal() segment.TxnSeal {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.load() // without the seal, the index is checked
	return s.txns
}

// sealActiveTxns saves the next run from searching the active segment for the marker of a long transaction.
func (l *Log) sealActiveTxns() {
	v := l.view.Load()
	if l.env.TxnSeal == nil || v.endPos <= longTxnBytes {
		return
	}
	seal, ok := v.active().TxnSeal(v.end)
	if !ok {
		return
	}
	var body []byte
	for _, n := range []int64{^seal.BaseOffset, seal.EndOffset, seal.SizeBytes} {
		body = binary.BigEndian.AppendUint64(body, uint64(n))
	}
	body = binary.BigEndian.AppendUint32(body, seal.Sum)
	_ = l.seals.append(seal.BaseOffset, appendFrame(nil, body), 1, 0) // without the seal, the index is checked
}

// invalidate revokes the seal of a segment.
func (s *sealStore) invalidate(base, now int64) error {
	return s.append(base, appendFrame(nil, binary.BigEndian.AppendUint64(nil, uint64(base))), 1, now)
}

// invalidateFrom revokes the seals of the segments from base on, which a truncation has removed or reopened.
func (s *sealStore) invalidateFrom(base, now int64) error {
	stored, err := ReadSeals(s.log.o.FS, s.log.Dir())
	for _, one := range slices.Sorted(maps.Keys(stored)) {
		if one >= base && err == nil {
			err = s.invalidate(one, now)
		}
	}
	return err
}

// append writes data, which holds n entries for one segment, to the end of the file.
func (s *sealStore) append(base int64, data []byte, n int, date int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return err
	}
	delete(s.unread, base)
	s.dates[base] = date // if the write fails, the old date applies again after a restart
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

// rewrite drops superseded entries and the entries of deleted segments.
func (s *sealStore) rewrite() error {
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
