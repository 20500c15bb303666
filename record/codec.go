package record

import (
	"errors"
	"io"
	"sync"
)

// DefaultMaxBytes is the default limit on the decompressed size of one entry: 256 MiB.
const DefaultMaxBytes = 256 << 20

// AppendCompressed compresses src as the body of a batch, with the same framing as Kafka, and appends it to dst. The
// codec None copies src. level is as in compression.<codec>.level: 0 (or -1 for gzip) selects the default, and a level
// out of range is clamped. An unknown codec gives a *CodecError.
func AppendCompressed(dst []byte, c Codec, level int, src []byte) ([]byte, error) {
	return appendCompressed(dst, c, 2, level, src)
}

func appendCompressed(dst []byte, c Codec, magic int8, level int, src []byte) ([]byte, error) {
	if c == None {
		return append(dst, src...), nil
	}
	e, err := newEncoder(c, magic, level)
	if err != nil {
		return dst, err
	}
	return e.add(dst, src, true)
}

// AppendDecompressed decompresses the batch body src and appends the result to dst. It returns ErrTooLarge if the
// result exceeds maxBytes (DefaultMaxBytes if 0), and a *CodecError if src is not valid for the codec.
func AppendDecompressed(dst []byte, c Codec, src []byte, maxBytes int64) ([]byte, error) {
	return appendDecompressed(dst, c, 2, src, IterOptions{MaxBytes: maxBytes})
}

func appendDecompressed(dst []byte, c Codec, magic int8, src []byte, o IterOptions) ([]byte, error) {
	if c == None {
		return append(dst, src...), nil
	}
	var w window
	defer w.release()
	if err := w.open(c, magic, src, o); err != nil {
		return dst, err
	}
	for {
		err := w.fill(1)
		if err == io.EOF { //nolint:errorlint // a wrapped EOF means corruption
			return dst, nil
		}
		if err != nil {
			return dst, err
		}
		dst = append(dst, w.chunk...)
		w.chunk = nil
	}
}

// decompressor decompresses one body incrementally.
type decompressor interface {
	// reset starts on another body. A nil body only releases the previous one. strict is [IterOptions.Strict].
	reset(src []byte, magic int8, strict bool) error
	// next returns the next piece of output, or io.EOF at the end. The piece is never empty, and is valid until the next
	// call. If it would exceed left bytes, next returns ErrTooLarge. buf is the space for the piece. If that is less than
	// the body's footprint specifies, next may return errShortBuffer.
	next(buf []byte, left int64) ([]byte, error)
	// ended reports whether next is already known to return io.EOF.
	ended() bool
	// irregular implements [Iterator.IrregularFraming] for the bytes read so far.
	irregular() bool
}

var errShortBuffer = errors.New("the piece may need a larger buffer")

// decompressors keeps the state of the codecs for reuse.
var decompressors = [...]sync.Pool{
	Gzip:   {New: func() any { return new(gzipReader) }},
	Snappy: {New: func() any { return new(snappyReader) }},
	LZ4:    {New: func() any { return new(lz4Reader) }},
	Zstd:   {New: func() any { return new(zstdReader) }},
}

func unknownCodec(c Codec) error {
	return &CodecError{Codec: c, Err: errors.New("unknown compression type")}
}
