package record

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// gzipPiece is how much is decompressed at a time.
const gzipPiece = 16 << 10

// gzipMemory is the window of deflate, its tables and a piece.
const gzipMemory = 96 << 10

// gzip levels run from 1 to 9; −1 is the default.
var gzipWriters [gzip.BestCompression + 1]sync.Pool

// gzipExtraFlags is the position of the header byte that hints at the compression level. Kafka: java.util.zip leaves
// the byte 0 at every level.
const gzipExtraFlags = 8

// gzipEncoder writes one member: 1f8b 08 00 00000000 00 ff, deflate blocks,
// CRC-32, size.
type gzipEncoder struct {
	z     *gzip.Writer
	out   appender
	pool  *sync.Pool
	begun bool
}

func newGzipEncoder(level int) (encoder, error) {
	level = min(max(level, 0), gzip.BestCompression) // 0 is the pool of the default level
	e := &gzipEncoder{pool: &gzipWriters[level]}
	if z, ok := e.pool.Get().(*gzip.Writer); ok {
		z.Reset(&e.out)
		e.z = z
		return e, nil
	}
	if level == 0 {
		level = gzip.DefaultCompression
	}
	var err error
	if e.z, err = gzip.NewWriterLevel(&e.out, level); err != nil {
		return nil, &CodecError{Codec: Gzip, Err: err}
	}
	return e, nil
}

func (e *gzipEncoder) add(dst, part []byte, last bool) ([]byte, error) {
	start := len(dst)
	e.out.b = dst
	_, err := e.z.Write(part)
	if last {
		err = errors.Join(err, e.z.Close())
		e.pool.Put(e.z)
	}
	dst, e.out.b = e.out.b, nil
	if !e.begun && err == nil {
		dst[start+gzipExtraFlags] = 0
		e.begun = true
	}
	return dst, err
}

type gunzipper struct {
	src bytes.Reader
	z   gzip.Reader
	buf []byte
}

func (g *gunzipper) reset(body []byte, _ int8) error {
	g.src.Reset(body)
	if body == nil {
		return nil
	}
	return g.z.Reset(&g.src)
}

// ended does not know: a checksum and other members may follow.
func (g *gunzipper) ended() bool { return false }

// next reads on into following members. Kafka: java.util.zip takes bytes after
// a member that start no other for the end.
func (g *gunzipper) next(int64) ([]byte, error) {
	if g.buf == nil {
		g.buf = make([]byte, gzipPiece)
	}
	for {
		n, err := g.z.Read(g.buf)
		if n > 0 {
			return g.buf[:n], nil
		}
		if errors.Is(err, gzip.ErrHeader) {
			return nil, io.EOF
		}
		if err != nil {
			return nil, err
		}
	}
}
