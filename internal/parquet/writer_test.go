package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"testing"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The tests of "log export" under the tag oracle read the contents with pyarrow and DuckDB.
func TestRowGroupsCoverTheFile(t *testing.T) {
	var file bytes.Buffer
	w, value := NewWriter(&file, "t", 0, false), make([]byte, pageBytes)
	const rows = groupBytes/pageBytes + 3
	for i := range int64(rows) {
		if err := w.Write(Row{Offset: i, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	size, err := w.Close()
	if err != nil || size != int64(file.Len()) {
		t.Fatalf("Close returned %d, %v for %d bytes", size, err, file.Len())
	}
	start := size - 8 - int64(binary.LittleEndian.Uint32(file.Bytes()[size-8:]))
	var footer format.FileMetaData
	if err := thrift.Unmarshal(new(thrift.CompactProtocol), file.Bytes()[start:size-8], &footer); err != nil {
		t.Fatal(err)
	}
	if len(footer.RowGroups) != 2 || footer.NumRows != rows {
		t.Fatalf("%d rows in %d groups", footer.NumRows, len(footer.RowGroups))
	}
	last := footer.RowGroups[1]
	least := binary.LittleEndian.Uint64(last.Columns[offsetColumn].MetaData.Statistics.MinValue)
	if least != rows-3 || last.FileOffset+last.TotalCompressedSize != start {
		t.Errorf("the last group: %+v", last)
	}
}

func TestWriteErrorIsKept(t *testing.T) {
	r, closed := io.Pipe()
	_ = r.Close()
	if _, err := NewWriter(closed, "t", 0, true).Close(); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}
