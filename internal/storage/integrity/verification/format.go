package verification

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// File holds the seals of a partition's segments. Kafka ignores the file and leaves it in place.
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
// So does a [segment.Metadata], which a later seal or invalidation of its segment revokes. These three kinds of entries
// differ in size, and a reader skips any other size. An entry that holds only an inverted offset is for [CompactedTo].
//
// Only [Store.InvalidateDurably] syncs the file. If a power loss destroys a seal, the segment is checked again. If it
// destroys data of a segment, recovery replaces the seal.
const File = "tidemark.seals"

const (
	magic        = "TMSEALS\x01"
	frameSize    = 8
	txnSealSize  = 28
	dateSize     = 16
	offsetSize   = 8
	metadataSize = 49
	maxFileBytes = 256 << 20
)

// The flags of a metadata entry.
const (
	flagNoAborts = 1 << iota
	flagSealed
)

var crcTable = crc32.MakeTable(crc32.Castagnoli)

// content is a decoded [File].
type content struct {
	seals    map[int64][]byte           // encoded, by base offset
	dates    map[int64]int64            // time of the last full read in ms, by base offset; missing if unknown
	metadata map[int64]segment.Metadata // by base offset
	txns     segment.TxnSeal            // the last one
	end      int64                      // length of the valid part
	torn     bool                       // other bytes follow the valid part
	entries  int                        // number of entries in the valid part, including obsolete ones

	compactedTo int64
}

// Read returns the seals in a partition directory, by base offset. A missing or unrecognized file has no seals. Read
// does not check whether a seal still matches its segment. It returns only I/O errors.
func Read(fsys vfs.FS, dir string) (map[int64]segment.Seal, error) {
	file, err := readFile(fsys, filepath.Join(dir, File))
	if err != nil {
		return nil, err
	}
	return file.decodeSeals(), nil
}

// ReadAll is like [Read], but also returns the metadata of the segments, by base offset.
func ReadAll(fsys vfs.FS, dir string) (map[int64]segment.Seal, map[int64]segment.Metadata, error) {
	file, err := readFile(fsys, filepath.Join(dir, File))
	if err != nil {
		return nil, nil, err
	}
	return file.decodeSeals(), file.metadata, nil
}

// CompactedTo returns the offset below which Tidemark's cleaner may have replaced segments, or 0. The cleaner's own
// checkpoint is lower after an interruption, because it is written last.
func CompactedTo(fsys vfs.FS, dir string) (int64, error) {
	file, err := readFile(fsys, filepath.Join(dir, File))
	if err != nil {
		return 0, err
	}
	return file.compactedTo, nil
}

func (c *content) decodeSeals() map[int64]segment.Seal {
	all := make(map[int64]segment.Seal, len(c.seals))
	for base, body := range c.seals {
		if seal, err := segment.DecodeSeal(body); err == nil {
			all[base] = seal
		}
	}
	return all
}

func readFile(fsys vfs.FS, name string) (*content, error) {
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() > maxFileBytes {
		return decode(nil), nil
	}
	if err != nil {
		return nil, err
	}
	data, err := vfs.ReadFile(fsys, name)
	c := decode(data)
	c.torn = c.end < int64(len(data))
	return c, err
}

func decode(data []byte) *content {
	be := binary.BigEndian
	c := &content{seals: map[int64][]byte{}, dates: map[int64]int64{}, metadata: map[int64]segment.Metadata{}}
	if len(data) < len(magic) || string(data[:len(magic)]) != magic {
		return c
	}
	c.end = int64(len(magic))
	for rest := data[c.end:]; len(rest) >= frameSize; c.entries++ {
		size := int64(be.Uint32(rest))
		if size < 8 || size > int64(len(rest)-frameSize) {
			break
		}
		body := rest[frameSize : frameSize+size]
		if crc32.Checksum(body, crcTable) != be.Uint32(rest[4:]) {
			break
		}
		c.apply(body)
		rest = rest[frameSize+size:]
		c.end += frameSize + size
	}
	return c
}

// apply adds one entry of the file to the content. See [File] for how the kinds of entries are told apart.
func (c *content) apply(entry []byte) {
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[8*i:])) }
	switch base := field(0); {
	case base >= 0: // a seal, or an invalidation, which is stored like one but does not decode
		c.seals[base] = entry
		delete(c.metadata, base)
	case len(entry) == offsetSize:
		c.compactedTo = max(c.compactedTo, ^base)
	case len(entry) == dateSize:
		c.dates[^base] = field(1)
	case len(entry) == txnSealSize:
		c.txns = segment.TxnSeal{
			BaseOffset: ^base, EndOffset: field(1), SizeBytes: field(2), Sum: binary.BigEndian.Uint32(entry[24:]),
		}
	case len(entry) == metadataSize:
		flags := entry[metadataSize-1]
		m := segment.Metadata{
			SizeBytes: field(1), ModifiedNs: field(2), NoAborts: flags&flagNoAborts != 0, Sealed: flags&flagSealed != 0,
		}
		m.Largest.Timestamp = field(3)
		m.Largest.Offset = field(4)
		m.NextBase = field(5)
		c.metadata[^base] = m
	}
}

// keepOnly drops the entries of all other segments.
func (c *content) keepOnly(segments []*segment.Segment) {
	gone := func(base int64) bool {
		i := logview.Floor(segments, base)
		return i < 0 || segments[i].BaseOffset() != base
	}
	maps.DeleteFunc(c.seals, func(base int64, _ []byte) bool { return gone(base) })
	maps.DeleteFunc(c.metadata, func(base int64, _ segment.Metadata) bool { return gone(base) })
	maps.DeleteFunc(c.dates, func(base, _ int64) bool { return gone(base) })
}

// encode returns a file without obsolete entries, and without those of other segments.
func (c *content) encode(segments []*segment.Segment) (data []byte, entries int) {
	data = []byte(magic)
	if c.compactedTo > 0 {
		data = appendFrame(data, encodeCompactedTo(c.compactedTo))
		entries++
	}
	for _, seg := range segments {
		base := seg.BaseOffset()
		if seal, ok := c.seals[base]; ok {
			data = appendFrame(data, seal)
			entries++
			if date, ok := c.dates[base]; ok {
				data = appendFrame(data, encodeDate(base, date))
				entries++
			}
		}
		if m, ok := c.metadata[base]; ok {
			data = appendFrame(data, encodeMetadata(base, m))
			entries++
		}
	}
	return data, entries
}

// Encode returns a [File] with the seal and the metadata of each segment.
func Encode(seals []segment.Seal, metadata []segment.Metadata) []byte {
	data := []byte(magic)
	for i, seal := range seals {
		data = appendFrame(appendFrame(data, seal.AppendTo(nil)), encodeMetadata(seal.BaseOffset, metadata[i]))
	}
	return data
}

// EncodeWithoutSeals returns a [File] that holds only the offset for [CompactedTo].
func EncodeWithoutSeals(compactedTo int64) []byte {
	return appendFrame([]byte(magic), encodeCompactedTo(compactedTo))
}

func appendFrame(dst, body []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(body)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(body, crcTable))
	return append(dst, body...)
}

func encodeInvalidation(base int64) []byte { return encodeInts(base) }

func encodeCompactedTo(offset int64) []byte { return encodeInts(^offset) }

func encodeDate(base, ms int64) []byte { return encodeInts(^base, ms) }

func encodeTxnSeal(seal segment.TxnSeal) []byte {
	return binary.BigEndian.AppendUint32(encodeInts(^seal.BaseOffset, seal.EndOffset, seal.SizeBytes), seal.Sum)
}

func encodeMetadata(base int64, m segment.Metadata) []byte {
	var flags byte
	if m.NoAborts {
		flags |= flagNoAborts
	}
	if m.Sealed {
		flags |= flagSealed
	}
	return append(encodeInts(^base, m.SizeBytes, m.ModifiedNs, m.Largest.Timestamp, m.Largest.Offset, m.NextBase), flags)
}

func encodeInts(values ...int64) (body []byte) {
	for _, n := range values {
		body = binary.BigEndian.AppendUint64(body, uint64(n))
	}
	return body
}
