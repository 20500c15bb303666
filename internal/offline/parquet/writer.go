// Package parquet writes Kafka records as a Parquet file with a fixed set of columns (schema.go). The library
// parquet-go encodes them.
package parquet

import (
	"encoding/binary"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The uncompressed sizes at which a page and a row group are flushed. One row group is held in memory.
const (
	pageBytes  = 1 << 20
	groupBytes = 32 << 20
)

// Writer writes the records of one partition. After an error the file is useless.
type Writer struct {
	topic     string
	partition int32
	out       countingWriter
	file      file
	inGroup   int // bytes in the open row group
}

// Columns selects the optional columns.
type Columns struct {
	JSON    bool // key_json and value_json
	Aborted bool
}

// NewWriter starts a file.
func NewWriter(out io.Writer, topic string, partition int32, optional Columns) *Writer {
	w := &Writer{topic: validText(topic), partition: partition, out: countingWriter{to: out}}
	switch {
	case optional.JSON && optional.Aborted:
		w.file = newFile(&w.out, func(r fullRow) fullRow { return r })
	case optional.JSON:
		w.file = newFile(&w.out, func(r fullRow) decodedRow { return r.decodedRow })
	case optional.Aborted:
		w.file = newFile(&w.out, func(r fullRow) markedPlainRow { return markedPlainRow{r.plain(), r.Aborted} })
	default:
		w.file = newFile(&w.out, fullRow.plain)
	}
	return w
}

// Write adds a row. It does not retain the row's slices.
func (w *Writer) Write(r Row) error {
	if err := w.file.add(r.columns(w.topic, w.partition)); err != nil {
		return err
	}
	// The library limits a row group only by its number of rows, but a record may have any size.
	if w.inGroup += r.sizeBytes(); w.inGroup < groupBytes {
		return nil
	}
	w.inGroup = 0
	return w.file.Flush()
}

// Close writes the last rows and the footer, and returns the size of the file.
func (w *Writer) Close() (int64, error) {
	if err := w.file.Flush(); err != nil {
		return 0, err
	}
	// The library would end the file with a page index in which the unbounded columns have the bounds "" to "". Readers
	// that trust it would skip matching rows. So its ending is discarded, and the footer is written without that index.
	out := w.out
	w.out.to = io.Discard
	if err := w.file.Close(); err != nil {
		return 0, err
	}
	err := writeFooter(&out, w.file.File().Metadata())
	return out.bytes, err
}

func writeFooter(out *countingWriter, footer *format.FileMetaData) error {
	const magic = "PAR1"
	for _, group := range footer.RowGroups {
		for i := range group.Columns {
			group.Columns[i] = format.ColumnChunk{MetaData: group.Columns[i].MetaData}
		}
	}
	b, err := thrift.Marshal(new(thrift.CompactProtocol), footer)
	if err != nil {
		return err
	}
	b = append(binary.LittleEndian.AppendUint32(b, uint32(len(b))), magic...)
	if out.bytes == 0 { // without rows, the leading magic has not been written
		b = append([]byte(magic), b...)
	}
	_, err = out.Write(b)
	return err
}

// file is the library's writer for any type of row.
type file interface {
	add(fullRow) error
	Flush() error
	Close() error
	File() parquet.FileView
}

type fileOf[T any] struct {
	*parquet.GenericWriter[T]
	pick func(fullRow) T
	row  [1]T
}

// newFile starts a file with the columns of T. It asks for plain values in pages of version 1, which all readers
// support.
func newFile[T any](out io.Writer, pick func(fullRow) T) file {
	options := []parquet.WriterOption{
		&parquet.WriterConfig{CreatedBy: "tidemark"},
		parquet.NewSchema("record", parquet.SchemaOf(new(T))),
		parquet.Compression(&zstd.Codec{Level: zstd.SpeedFastest}),
		parquet.DefaultEncoding(&parquet.Plain), parquet.DataPageVersion(1), parquet.PageBufferSize(pageBytes),
		parquet.WriteBufferSize(0), // so that Flush leaves nothing behind; see Writer.Close
	}
	for _, path := range unboundedColumns {
		options = append(options, parquet.SkipPageBounds(path...), parquet.SkipPageStatistics(path...))
	}
	return &fileOf[T]{GenericWriter: parquet.NewGenericWriter[T](out, options...), pick: pick}
}

func (f *fileOf[T]) add(r fullRow) error {
	f.row[0] = f.pick(r)
	_, err := f.Write(f.row[:])
	return err
}

type countingWriter struct {
	to    io.Writer
	bytes int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.bytes += int64(n)
	return n, err
}
