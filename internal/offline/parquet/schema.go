package parquet

import (
	"strings"

	"tidemark/record"
)

// The fields of these types are the columns of a file, in order. The JSON columns are in the middle, so there is one
// type for files with them and one for files without. Either can be followed by the column aborted.
type (
	plainRow struct {
		commonColumns
		TimestampMs *int64 `parquet:"timestamp_ms,optional"`
	}

	decodedRow struct {
		commonColumns
		KeyJSON     []byte `parquet:"key_json,optional,string"`
		ValueJSON   []byte `parquet:"value_json,optional,string"`
		TimestampMs *int64 `parquet:"timestamp_ms,optional"`
	}

	markedPlainRow struct {
		plainRow
		Aborted bool `parquet:"aborted"`
	}

	fullRow struct {
		decodedRow
		Aborted bool `parquet:"aborted"`
	}

	commonColumns struct {
		Topic     string   `parquet:"topic"`
		Partition int32    `parquet:"partition"`
		Offset    int64    `parquet:"offset"`
		Timestamp *int64   `parquet:"timestamp,optional,timestamp(millisecond)"`
		Key       []byte   `parquet:"key,optional"`
		Value     []byte   `parquet:"value,optional"`
		Headers   []header `parquet:"headers,list"`
	}

	header struct {
		Key   string `parquet:"key"`
		Value []byte `parquet:"value,optional"`
	}
)

// unboundedColumns are the columns whose values can have any size. They get no minimum and maximum, because the writer
// would keep two whole values of each row group in memory for the footer.
var unboundedColumns = [][]string{
	{"key"}, {"value"}, {"key_json"}, {"value_json"},
	{"headers", "list", "element", "key"}, {"headers", "list", "element", "value"},
}

// Row is one record. Nil slices and the timestamp -1 become nulls.
type Row struct {
	Offset, Timestamp  int64
	Key, Value         []byte
	Headers            []record.RecordHeader
	KeyJSON, ValueJSON []byte
	Aborted            bool
}

// IsDate reports whether a timestamp is in the years 1 to 9999. Readers reject the whole timestamp column if one value
// overflows their date type, so other values are written only to timestamp_ms.
func IsDate(ms int64) bool {
	const year1, year10000 = -62_135_596_800_000, 253_402_300_800_000
	return year1 <= ms && ms < year10000
}

// columns returns the row with all columns that a file can have.
func (r Row) columns(topic string, partition int32) fullRow {
	c := decodedRow{
		commonColumns: commonColumns{Topic: topic, Partition: partition, Offset: r.Offset, Key: r.Key, Value: r.Value},
		KeyJSON:       r.KeyJSON, ValueJSON: r.ValueJSON,
	}
	if ms := r.Timestamp; ms != -1 {
		c.TimestampMs = &ms
		if IsDate(ms) {
			c.Timestamp = &ms
		}
	}
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, header{Key: validText(string(h.Key)), Value: h.Value})
	}
	return fullRow{c, r.Aborted}
}

func (r fullRow) plain() plainRow { return plainRow{r.commonColumns, r.TimestampMs} }

// sizeBytes estimates the size of a row before compression.
func (r Row) sizeBytes() int {
	const perRow, perHeader = 64, 16 // numbers, lengths and levels
	n := perRow + len(r.Key) + len(r.Value) + len(r.KeyJSON) + len(r.ValueJSON)
	for _, h := range r.Headers {
		n += perHeader + len(h.Key) + len(h.Value)
	}
	return n
}

// validText replaces invalid UTF-8, which readers reject.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
