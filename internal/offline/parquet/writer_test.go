package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"tidemark/record"
)

func footerOf(t *testing.T, file []byte) (footer format.FileMetaData, start int64) {
	t.Helper()
	end := int64(len(file)) - 8
	start = end - int64(binary.LittleEndian.Uint32(file[end:]))
	if err := thrift.Unmarshal(new(thrift.CompactProtocol), file[start:end], &footer); err != nil {
		t.Fatal(err)
	}
	return footer, start
}

// The tests of "log export" under the tag oracle read the contents with pyarrow and DuckDB.
func TestRowGroupsCoverTheFile(t *testing.T) {
	var file bytes.Buffer
	w, value := NewWriter(&file, "t", 0, Columns{}), make([]byte, pageBytes)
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
	footer, start := footerOf(t, file.Bytes())
	if len(footer.RowGroups) != 2 || footer.NumRows != rows {
		t.Fatalf("%d rows in %d groups", footer.NumRows, len(footer.RowGroups))
	}
	if footerBytes := int64(file.Len()) - start; footerBytes > 8<<10 {
		t.Errorf("the footer has %d bytes, so it holds values", footerBytes)
	}
	for _, c := range footer.RowGroups[0].Columns {
		if c.ColumnIndexOffset != 0 || c.OffsetIndexOffset != 0 {
			t.Errorf("%s has a page index", c.MetaData.PathInSchema)
		}
	}
	const offsetColumn = 2
	last := footer.RowGroups[1]
	least := binary.LittleEndian.Uint64(last.Columns[offsetColumn].MetaData.Statistics.MinValue)
	if least != rows-3 || last.FileOffset+last.TotalCompressedSize != start {
		t.Errorf("the last group: %+v", last)
	}
}

func TestTimestampThatIsNotADate(t *testing.T) {
	const ms, ns = 1_790_000_000_000, 1_790_000_000_000_000_000
	for _, withJSON := range []bool{false, true} {
		var file bytes.Buffer
		w := NewWriter(&file, "t", 0, Columns{JSON: withJSON})
		for _, timestamp := range []int64{ms, ns, -ns, -1} {
			_ = w.Write(Row{Timestamp: timestamp}) // Close returns the error
		}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
		footer, _ := footerOf(t, file.Bytes())
		got := map[string][3]int64{}
		for _, c := range footer.RowGroups[0].Columns {
			if s, le := c.MetaData.Statistics, binary.LittleEndian; len(s.MinValue) == 8 {
				got[c.MetaData.PathInSchema[0]] = [3]int64{int64(le.Uint64(s.MinValue)), int64(le.Uint64(s.MaxValue)), s.NullCount}
			}
		}
		if got["timestamp"] != [3]int64{ms, ms, 3} || got["timestamp_ms"] != [3]int64{-ns, ns, 1} {
			t.Errorf("least, most and nulls: %v", got)
		}
	}
}

func TestWriteErrorIsKept(t *testing.T) {
	r, closed := io.Pipe()
	_ = r.Close()
	if _, err := NewWriter(closed, "t", 0, Columns{JSON: true}).Close(); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v", err)
	}
}

func TestNullIsNotEmpty(t *testing.T) {
	var file bytes.Buffer
	w := NewWriter(&file, "t", 0, Columns{JSON: true})
	for _, b := range [][]byte{nil, {}} {
		headers := []record.RecordHeader{{Key: []byte("h"), Value: b}}
		if err := w.Write(Row{Key: b, Value: b, Headers: headers, KeyJSON: b, ValueJSON: b}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	footer, _ := footerOf(t, file.Bytes())
	var names []string
	var nulls []int64
	for _, c := range footer.RowGroups[0].Columns {
		names = append(names, strings.Join(c.MetaData.PathInSchema, "."))
		nulls = append(nulls, c.MetaData.Statistics.NullCount)
	}
	const want = "topic partition offset timestamp key value headers.list.element.key headers.list.element.value " +
		"key_json value_json timestamp_ms"
	if strings.Join(names, " ") != want || !slices.Equal(nulls, []int64{0, 0, 0, 0, 1, 1, 0, 1, 1, 1, 0}) {
		t.Errorf("columns %q with %v nulls", names, nulls)
	}
}
