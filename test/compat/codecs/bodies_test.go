package codecs

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"tidemark/record"
	"tidemark/test/harness/must"
)

// bodies holds compressed forms of the same records by name. The one named "ordinary" is what a library writes.
type bodies map[string][]byte

// bodiesOf has a function for each codec. Its input ends with zeroRun bytes of zero, so a match is easy to place.
var bodiesOf = map[record.Codec]func(plain []byte) bodies{
	record.Gzip: gzipBodies, record.Snappy: snappyBodies, record.LZ4: lz4Bodies, record.Zstd: zstdBodies,
}

const zeroRun = 40

var (
	le = binary.LittleEndian
	// skippableFrame is valid in both lz4 and zstd.
	skippableFrame = []byte{0x50, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 'h', 'i'}
)

func join(parts ...[]byte) []byte { return slices.Concat(parts...) }

// flip inverts bits in a copy of b. A negative position counts from the end.
func flip(b []byte, at int, bits byte) []byte {
	b = slices.Clone(b)
	b[(at+len(b))%len(b)] ^= bits
	return b
}

func compressWith[W io.WriteCloser](newWriter func(io.Writer) W, plain []byte) []byte {
	var out bytes.Buffer
	w := newWriter(&out)
	must.Value(w.Write(plain))
	must.Value(0, w.Close())
	return out.Bytes()
}

// withCommonCases adds the cases that apply to every codec.
func (b bodies) withCommonCases(plain []byte, compress func([]byte) []byte) bodies {
	ordinary, half := compress(plain), len(plain)/2
	b["ordinary"] = ordinary
	b["truncated"] = ordinary[:len(ordinary)-1]
	b["1 trailing byte"] = join(ordinary, []byte{1})
	b["trailing zeros"] = join(ordinary, make([]byte, 16))
	b["trailing text"] = join(ordinary, []byte("this is not compressed"))
	b["two streams"] = join(compress(plain[:half]), compress(plain[half:]))
	b["empty stream first"] = join(compress(nil), ordinary)
	b["empty stream last"] = join(ordinary, compress(nil))
	b["stream repeated"] = join(ordinary, ordinary)
	return b
}

func gzipBodies(plain []byte) bodies {
	const headerSize, flags, headerCRC, extra, name, comment, reserved = 10, 3, 2, 4, 8, 16, 32
	compress := func(p []byte) []byte { return compressWith(gzip.NewWriter, p) }
	member := compress(plain)
	withField := func(flag byte, field []byte) []byte {
		return join(flip(member[:headerSize], flags, flag), field, member[headerSize:])
	}
	sum := uint16(crc32.ChecksumIEEE(flip(member[:headerSize], flags, headerCRC)))
	return bodies{
		"wrong checksum":        flip(member, -8, 1),
		"wrong size":            flip(member, -4, 1),
		"no trailer":            member[:len(member)-8],
		"optional fields":       withField(extra|name|comment, []byte("\x02\x00hiname\x00comment\x00")),
		"header checksum":       withField(headerCRC, le.AppendUint16(nil, sum)),
		"wrong header checksum": withField(headerCRC, le.AppendUint16(nil, sum+1)),
		"reserved flag":         withField(reserved, nil),
		"trailing header":       join(member, member[:headerSize]),
		"trailing reserved":     join(member, withField(reserved, nil)),
		"zlib":                  compressWith(zlib.NewWriter, plain),
	}.withCommonCases(plain, compress)
}

func snappyBodies(plain []byte) bodies {
	header := []byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01")
	chunk := func(block []byte) []byte { return join(binary.BigEndian.AppendUint32(nil, uint32(len(block))), block) }
	encoded := func(p []byte) []byte { return chunk(snappy.Encode(nil, p)) }
	// endingWith returns a block whose last 16 bytes come from copies.
	endingWith := func(copies ...byte) []byte {
		const longLiteral = 61 << 2
		literal := plain[:len(plain)-16]
		return join(binary.AppendUvarint(nil, uint64(len(plain))),
			le.AppendUint16([]byte{longLiteral}, uint16(len(literal)-1)), literal, copies)
	}
	const copy8, farCopy16 = 4<<2 | 1, 15<<2 | 3
	first, second := encoded(plain[:len(plain)/2]), encoded(plain[len(plain)/2:])
	return bodies{
		"bare":                   endingWith(copy8, 1, copy8, 1),
		"bare, S2 repeat":        endingWith(copy8, 1, copy8, 0),
		"bare, 4-byte offset":    endingWith(farCopy16, 1, 0, 0, 0),
		"bare, trailing byte":    endingWith(copy8, 1, copy8, 1, 0),
		"S2 repeat":              join(header, chunk(endingWith(copy8, 1, copy8, 0))),
		"two blocks":             join(header, first, second),
		"empty block":            join(header, first, encoded(nil), second),
		"empty block last":       join(header, first, second, encoded(nil)),
		"chunk of 0 bytes":       join(header, first, chunk(nil), second),
		"version 0":              join(flip(header, 11, 1), first, second),
		"version 3":              join(flip(header, 11, 2), first, second),
		"compatible version 3":   join(flip(header, 15, 2), first, second),
		"wrong second header":    join(header, first, flip(header, 5, 1), second),
		"Snappy's stream format": compressWith(snappy.NewBufferedWriter, plain),
	}.withCommonCases(plain, func(p []byte) []byte { return join(header, encoded(p)) })
}

func lz4Frame(plain []byte, options ...lz4.Option) []byte {
	return compressWith(func(out io.Writer) *lz4.Writer {
		w := lz4.NewWriter(out)
		defaults := []lz4.Option{lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)}
		return must.Value(w, w.Apply(append(defaults, options...)...))
	}, plain)
}

// lz4Header takes the checksum of the descriptor from the end of a frame that contains it.
func lz4Header(descriptor ...byte) []byte {
	frame := lz4Frame(descriptor, lz4.ChecksumOption(true))
	return join(frame[:4], descriptor, []byte{frame[len(frame)-3]})
}

func lz4Bodies(plain []byte) bodies {
	header, end := lz4Header(0x60, 0x40), make([]byte, 4)
	block := func(b []byte) []byte { return join(le.AppendUint32(nil, uint32(len(b))), b) }
	stored := func(p []byte) []byte { return flip(block(p), 3, 0x80) }
	// matchThen returns a block with one match of 4 bytes, and so many literals after it.
	matchThen := func(literals int) []byte {
		n := len(plain) - 4 - literals
		return join([]byte{0xf0}, bytes.Repeat([]byte{255}, (n-15)/255), []byte{byte((n - 15) % 255)}, plain[:n],
			[]byte{1, 0, byte(literals << 4)}, make([]byte, literals))
	}
	sized := func(n int) []byte { return lz4Header(le.AppendUint64([]byte{0x68, 0x40}, uint64(n))...) }
	summed, blockSummed := lz4Frame(plain, lz4.ChecksumOption(true)), lz4Frame(plain, lz4.BlockChecksumOption(true))
	first, second := stored(plain[:21]), stored(plain[21:])
	return bodies{
		"content checksum":         summed,
		"checksum of two blocks":   join(summed[:len(header)], first, second, summed[len(summed)-8:]),
		"wrong content checksum":   flip(summed, -1, 1),
		"missing content checksum": summed[:len(summed)-4],
		"block checksum":           blockSummed,
		"wrong block checksum":     flip(blockSummed, -5, 1),
		"wrong header checksum":    join(flip(header, -1, 1), first, second, end),
		"content size":             join(sized(len(plain)), first, second, end),
		"content size 0":           join(sized(0), first, second, end),
		"wrong content size":       join(sized(len(plain)+1), first, second, end),
		"dependent blocks":         join(lz4Header(0x40, 0x40), first, second, end),
		"dictionary":               join(lz4Header(0x61, 0x40, 1, 0, 0, 0), first, second, end),
		"blocks of 4 MiB":          lz4Frame(plain, lz4.BlockSizeOption(lz4.Block4Mb)),
		"legacy frame":             join([]byte{0x02, 0x21, 0x4c, 0x18}, block(matchThen(12))),
		"skippable frame first":    join(skippableFrame, lz4Frame(plain)),
		"skippable frame last":     join(lz4Frame(plain), skippableFrame),
		"no end mark":              join(header, first, second),
		"empty block":              join(header, first, block([]byte{0}), second, end),
		"empty stored block":       join(header, first, stored(nil), second, end),
		"empty stored block last":  join(header, first, second, stored(nil), end),
		"ends with a match":        join(header, block(matchThen(0)[:len(matchThen(0))-1]), end),
		"ends with 0 literals":     join(header, block(matchThen(0)), end),
		"ends with 4 literals":     join(header, block(matchThen(4)), end),
		"ends with 5 literals":     join(header, block(matchThen(5)), end),
	}.withCommonCases(plain, func(p []byte) []byte { return lz4Frame(p) })
}

func zstdBodies(plain []byte) bodies {
	encode := func(p []byte, checksum bool) []byte {
		return must.Value(zstd.NewWriter(nil, zstd.WithEncoderCRC(checksum), zstd.WithZeroFrames(true),
			zstd.WithEncoderConcurrency(1))).EncodeAll(p, nil)
	}
	n := uint32(len(plain))
	// frame returns a header, followed by the records in one raw block.
	frame := func(header ...byte) []byte {
		return join([]byte{0x28, 0xb5, 0x2f, 0xfd}, header, le.AppendUint32(nil, n<<3|1)[:3], plain)
	}
	window := func(log byte) byte { return (log - 10) << 3 }
	return bodies{
		"checksum":              encode(plain, true),
		"wrong checksum":        flip(encode(plain, true), -1, 1),
		"window of 128 MiB":     frame(0, window(27)),
		"window of 144 MiB":     frame(0, window(27)+1),
		"window of 2 GiB":       frame(0, window(31)),
		"content size":          frame(le.AppendUint32([]byte{0x80, window(20)}, n)...),
		"content size 0":        frame(0x80, window(20), 0, 0, 0, 0),
		"content size too low":  frame(le.AppendUint32([]byte{0x80, window(20)}, n-1)...),
		"content size too high": frame(le.AppendUint32([]byte{0x80, window(20)}, n+1)...),
		"dictionary":            frame(1, window(20), 7),
		"dictionary 0":          frame(1, window(20), 0),
		"reserved bit":          frame(8, window(20)),
		"unused bit":            frame(16, window(20)),
		"empty block":           frame(0, window(20), 0, 0, 0),
		"no literals, no match": frame(0, window(20), 2<<3|2<<1, 0, 0, 0, 0),
		"skippable frame first": join(skippableFrame, encode(plain, false)),
		"skippable frame last":  join(encode(plain, false), skippableFrame),
		"legacy frame": join([]byte{0x27, 0xb5, 0x2f, 0xfd, 0, window(20), 0x40, byte(n >> 8), byte(n)}, plain,
			[]byte{0xc0, 0, 0}),
	}.withCommonCases(plain, func(p []byte) []byte { return encode(p, false) })
}
