package parquet

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

type column struct {
	path    []string
	kind    format.Type
	defined byte // the definition level of a value that is not null
	repeats bool

	// The open page, with values in the plain encoding and one byte for each level.
	values, definitions, repetitions []byte

	chunk chunk
}

// chunk is a column's part of the open row group.
type chunk struct {
	pages                    []byte
	count, nulls, plainBytes int64
	least, most              int64 // let readers skip groups by offset or time
	hasNumbers               bool
}

func (c *column) addLevels(definition, repetition byte) {
	c.definitions, c.repetitions = append(c.definitions, definition), append(c.repetitions, repetition)
}

func (c *column) addBytes(b []byte, repetition byte) {
	if b == nil {
		c.addLevels(c.defined-1, repetition)
		return
	}
	c.addLevels(c.defined, repetition)
	c.values = append(binary.LittleEndian.AppendUint32(c.values, uint32(len(b))), b...)
}

func (c *column) addNumber(n int64) {
	c.addLevels(c.defined, 0)
	c.values = c.appendNumber(c.values, n)
	if !c.chunk.hasNumbers {
		c.chunk.least, c.chunk.most, c.chunk.hasNumbers = n, n, true
	}
	c.chunk.least, c.chunk.most = min(c.chunk.least, n), max(c.chunk.most, n)
}

func (c *column) addOptional(n int64, present bool) {
	if present {
		c.addNumber(n)
	} else {
		c.addLevels(0, 0)
	}
}

func (c *column) appendNumber(dst []byte, n int64) []byte {
	if c.kind == format.Int32 {
		return binary.LittleEndian.AppendUint32(dst, uint32(n))
	}
	return binary.LittleEndian.AppendUint64(dst, uint64(n))
}

// endPage compresses the open page of a column into its chunk.
func (w *Writer) endPage(c *column) {
	count := len(c.definitions)
	if count == 0 || w.err != nil {
		return
	}
	var plain []byte
	if c.repeats {
		plain = appendLevels(plain, c.repetitions)
	}
	if c.defined > 0 {
		plain = appendLevels(plain, c.definitions)
	}
	plain = append(plain, c.values...)
	packed := w.zstd.EncodeAll(plain, nil)
	nulls := int64(count - bytes.Count(c.definitions, []byte{c.defined}))
	header := w.marshal(&format.PageHeader{
		Type: format.DataPage, UncompressedPageSize: int32(len(plain)), CompressedPageSize: int32(len(packed)),
		CRC: int32(crc32.ChecksumIEEE(packed)),
		DataPageHeader: thrift.New(format.DataPageHeader{
			NumValues: int32(count), Encoding: format.Plain, Statistics: format.Statistics{NullCount: nulls},
			DefinitionLevelEncoding: format.RLE, RepetitionLevelEncoding: format.RLE,
		}),
	})
	c.chunk.pages = append(append(c.chunk.pages, header...), packed...)
	c.chunk.count += int64(count)
	c.chunk.nulls += nulls
	c.chunk.plainBytes += int64(len(header) + len(plain))
	c.values, c.definitions, c.repetitions = c.values[:0], c.definitions[:0], c.repetitions[:0]
}

// appendLevels writes levels as runs of equal values, preceded by the size of all runs.
func appendLevels(dst, levels []byte) []byte {
	var runs []byte
	for len(levels) > 0 {
		n := 1
		for n < len(levels) && levels[n] == levels[0] {
			n++
		}
		runs = append(binary.AppendUvarint(runs, uint64(n)<<1), levels[0])
		levels = levels[n:]
	}
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(runs))), runs...)
}

// describe returns the footer's entry for the chunk, which starts at a position of the file.
func (c *column) describe(position int64) format.ColumnChunk {
	statistics := format.Statistics{NullCount: c.chunk.nulls}
	if c.chunk.hasNumbers {
		statistics.MinValue, statistics.MaxValue = c.appendNumber(nil, c.chunk.least), c.appendNumber(nil, c.chunk.most)
	}
	return format.ColumnChunk{MetaData: format.ColumnMetaData{
		Type: c.kind, Encoding: []format.Encoding{format.Plain, format.RLE}, PathInSchema: c.path, Codec: format.Zstd,
		NumValues: c.chunk.count, TotalUncompressedSize: c.chunk.plainBytes,
		TotalCompressedSize: int64(len(c.chunk.pages)), DataPageOffset: position, Statistics: statistics,
	}}
}
