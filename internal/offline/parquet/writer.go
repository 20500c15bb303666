// Package parquet writes Kafka records as a Parquet file with a fixed set of columns. The metadata comes from the
// packages format and thrift of parquet-go.
package parquet

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"tidemark/record"
)

const (
	magic = "PAR1"
	// Pages and row groups end with the row that fills them, counted before compression. One group is held in memory.
	pageBytes  = 1 << 20
	groupBytes = 32 << 20
)

// Row is one record. Nil slices and the timestamp -1 become nulls.
type Row struct {
	Offset, Timestamp  int64
	Key, Value         []byte
	Headers            []record.RecordHeader
	KeyJSON, ValueJSON []byte
}

// IsDate reports whether a timestamp lies in the years 1 to 9999. Readers refuse the whole column timestamp if one
// value does not fit their type for dates, so other values are only in timestamp_ms.
func IsDate(ms int64) bool {
	const year1, year10000 = -62_135_596_800_000, 253_402_300_800_000
	return year1 <= ms && ms < year10000
}

// Writer writes the records of one partition. After an error the file is useless, and all calls return that error.
type Writer struct {
	out       io.Writer
	topic     []byte
	partition int32
	columns   []*column
	footer    format.FileMetaData
	zstd      *zstd.Encoder
	rows      int64 // in the open group
	position  int64
	err       error
}

// NewWriter starts a file. withJSON adds the columns key_json and value_json.
func NewWriter(out io.Writer, topic string, partition int32, withJSON bool) *Writer {
	w := &Writer{out: out, topic: validText([]byte(topic)), partition: partition}
	w.footer = format.FileMetaData{Version: 1, CreatedBy: "tidemark"}
	w.declare(recordSchema(withJSON), nil, 0, 0)
	w.zstd, w.err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	w.write([]byte(magic))
	return w
}

// Write adds a row. It keeps none of its slices.
func (w *Writer) Write(r Row) error {
	c := w.columns
	c[topicColumn].addBytes(w.topic, 0)
	c[partitionColumn].addNumber(int64(w.partition))
	c[offsetColumn].addNumber(r.Offset)
	c[timestampColumn].addOptional(r.Timestamp, r.Timestamp != -1 && IsDate(r.Timestamp))
	c[len(c)-1].addOptional(r.Timestamp, r.Timestamp != -1)
	c[keyColumn].addBytes(r.Key, 0)
	c[valueColumn].addBytes(r.Value, 0)
	w.addHeaders(r.Headers)
	if len(c) > valueJSONColumn {
		c[keyJSONColumn].addBytes(r.KeyJSON, 0)
		c[valueJSONColumn].addBytes(r.ValueJSON, 0)
	}
	w.rows++
	var size int64
	for _, c := range w.columns {
		if len(c.values)+len(c.definitions) >= pageBytes {
			w.endPage(c)
		}
		size += c.chunk.plainBytes
	}
	if size >= groupBytes {
		w.endGroup()
	}
	return w.err
}

func (w *Writer) addHeaders(headers []record.RecordHeader) {
	keys, values := w.columns[headerKeyColumn], w.columns[headerValueColumn]
	if len(headers) == 0 {
		keys.addLevels(0, 0)
		values.addLevels(0, 0)
	}
	for i, h := range headers {
		repetition := byte(min(i, 1))
		keys.addBytes(validText(h.Key), repetition)
		values.addBytes(h.Value, repetition)
	}
}

// validText replaces what is not UTF-8, because readers refuse such strings.
func validText(b []byte) []byte { return bytes.ToValidUTF8(b, []byte("\uFFFD")) }

// Close writes the last rows and the footer, and returns the size of the file.
func (w *Writer) Close() (int64, error) {
	if w.rows > 0 {
		w.endGroup()
	}
	footer := w.marshal(&w.footer)
	w.write(append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), magic...))
	return w.position, w.err
}

func (w *Writer) endGroup() {
	group := format.RowGroup{NumRows: w.rows, FileOffset: w.position, Ordinal: int16(len(w.footer.RowGroups))}
	for _, c := range w.columns {
		w.endPage(c)
		group.Columns = append(group.Columns, c.describe(w.position))
		group.TotalByteSize += c.chunk.plainBytes
		w.write(c.chunk.pages)
		c.chunk = chunk{pages: c.chunk.pages[:0]}
	}
	group.TotalCompressedSize = w.position - group.FileOffset
	w.footer.RowGroups = append(w.footer.RowGroups, group)
	w.footer.NumRows += w.rows
	w.rows = 0
}

func (w *Writer) marshal(v any) (b []byte) {
	if w.err == nil {
		b, w.err = thrift.Marshal(new(thrift.CompactProtocol), v)
	}
	return b
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		_, w.err = w.out.Write(b)
		w.position += int64(len(b))
	}
}
