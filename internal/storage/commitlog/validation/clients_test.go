package validation

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/must"
)

const nowMs = 1_790_000_000_000

// framing compresses with the block size, window and checksums of a client, which determine the broker's memory.
type framing struct {
	client   string
	codec    record.Codec
	compress func(plain []byte) []byte // nil if package record has the same framing
}

var framings = []framing{
	{"all", record.None, nil},
	{"all", record.Gzip, nil},
	{"Java,kafka-go", record.Snappy, nil},
	{"librdkafka", record.Snappy, func(plain []byte) []byte { return snappy.Encode(nil, plain) }},
	{"franz-go", record.Snappy, franzGo(kgo.SnappyCompression())},
	{"Java,librdkafka", record.LZ4, nil},
	{"franz-go", record.LZ4, franzGo(kgo.Lz4Compression())},
	{"kafka-go", record.LZ4, streamed(func(w io.Writer) streamWriter { return lz4.NewWriter(w) })},
	{"Java,librdkafka", record.Zstd, zstdStream(zstd.WithWindowSize(2<<20), zstd.WithEncoderCRC(false))},
	{"franz-go", record.Zstd, franzGo(kgo.ZstdCompression())},
	{"kafka-go", record.Zstd, zstdStream()},
}

func (f framing) String() string { return fmt.Sprintf("%v/%s", f.codec, f.client) }

func franzGo(codec kgo.CompressionCodec) func([]byte) []byte {
	return func(plain []byte) []byte {
		body, _ := must.Value(kgo.DefaultCompressor(codec)).Compress(new(bytes.Buffer), plain)
		return body
	}
}

type streamWriter interface {
	io.WriteCloser
	Flush() error
}

// streamed returns frames that do not state the size of their content.
func streamed(open func(io.Writer) streamWriter) func([]byte) []byte {
	return func(plain []byte) []byte {
		var body bytes.Buffer
		w := open(&body)
		must.Value(w.Write(plain))
		if w.Flush() != nil || w.Close() != nil {
			panic("cannot compress")
		}
		return body.Bytes()
	}
}

func zstdStream(options ...zstd.EOption) func([]byte) []byte {
	return streamed(func(w io.Writer) streamWriter {
		return must.Value(zstd.NewWriter(w, append(options, zstd.WithEncoderConcurrency(1))...))
	})
}

// jsonBatch returns an uncompressed batch.
func jsonBatch(records, valueBytes int) record.Batch {
	b, rng := record.NewBuilder(record.DefaultBuilderOptions()), rand.New(rand.NewPCG(1, 1))
	var value []byte
	for range records {
		for value = value[:0]; len(value) < valueBytes; {
			value = fmt.Appendf(value, `{"order":%d,"customer":"c-%d","state":"paid"}`, rng.Uint32(), rng.IntN(1000))
		}
		if err := b.Append(nowMs, []byte("key"), value[:valueBytes], nil); err != nil {
			panic(err)
		}
	}
	return b.Bytes()
}

// batch returns an uncompressed batch as the client would send it.
func (f framing) batch(plain record.Batch) []byte {
	const lengthEnd, crcEnd = 12, 21
	var b kmsg.RecordBatch
	if err := b.ReadFrom(plain); err != nil {
		panic(err)
	}
	if f.compress == nil {
		b.Records = must.Value(record.AppendCompressed(nil, f.codec, 0, b.Records))
	} else {
		b.Records = f.compress(b.Records)
	}
	b.Attributes, b.Length = int16(f.codec), int32(record.HeaderSize-lengthEnd+len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}
