package record

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"

	"tidemark/internal/base/pool"
)

const (
	// zstdMaxWindow is the largest window that Kafka's decoder accepts.
	zstdMaxWindow = 128 << 20
	// zstdWindow is the window size of the frames that this package writes. Batches are rarely larger.
	zstdWindow = 1 << 20
	// zstdDefaultLevel is Kafka's default of compression.zstd.level.
	zstdDefaultLevel = 3
)

// zstdEncoders has a pool for each of the library's speed levels, which start at 1.
var zstdEncoders [zstd.SpeedBestCompression + 1]sync.Pool

// zstdEncoder writes one frame without a checksum.
type zstdEncoder struct {
	level  int
	stream *zstd.Encoder // nil unless the body has more than one part
	out    appender
}

func (z *zstdEncoder) add(dst, part []byte, last bool) ([]byte, error) {
	speed := zstdSpeed(z.level)
	e := z.stream
	if e == nil {
		var err error
		if e, err = takeZstdEncoder(speed); err != nil {
			return dst, err
		}
		if last {
			dst = e.EncodeAll(part, dst)
			zstdEncoders[speed].Put(e)
			return dst, nil
		}
		e.Reset(&z.out)
		z.stream = e
	}
	z.out.b = dst
	_, err := e.Write(part)
	if last {
		err = errors.Join(err, e.Close())
		pool.PutWeak(&zstdEncoders[speed], e) // it holds a full window
		z.stream = nil
	}
	dst = z.out.b
	z.out.b = nil
	return dst, err
}

// zstdSpeed maps a level of libzstd to one of the library's. On batches of JSON, log lines and binary records, the
// fastest compresses as well as libzstd's default level, and on prose about 6 % worse. The next takes twice as long.
func zstdSpeed(level int) zstd.EncoderLevel {
	if level <= zstdDefaultLevel {
		return zstd.SpeedFastest
	}
	return min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression) // the next needs 30 MB for each encoder
}

func takeZstdEncoder(speed zstd.EncoderLevel) (*zstd.Encoder, error) {
	if e := pool.Get[zstd.Encoder](&zstdEncoders[speed]); e != nil {
		return e, nil
	}
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(speed), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(zstdWindow), zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true),
		zstd.WithLowerEncoderMem(true),
		zstd.WithAllLitEntropyCompression(true)) // otherwise SpeedFastest stores data such as base64 uncompressed
	if err != nil {
		return nil, &CodecError{Codec: Zstd, Err: err}
	}
	return e, nil
}
