package web

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// Display limits in bytes. They apply separately to the key, the value and the list of headers.
const (
	listedBytes = 240       // in a list of records
	singleBytes = 256 << 10 // when one record is shown
	// headerBytes is the overhead charged per header, so that many empty headers also reach the limit.
	headerBytes = 28
)

// row is a record as the page shows it.
type row struct {
	Partition int32
	Offset    int64
	Timestamp int64
	// Address and Time are filled in by the requesting node.
	Address string // URL of the record's detail page
	Time    string
	Topic   string `json:"-"` // set in a search across topics
	Order   string `json:"-"` // sorts the matches of a search by time, topic, partition and offset

	// A transaction marker has Marker and ProducerID instead of the fields below.
	Marker     string
	ProducerID int64

	Aborted     bool
	Uncommitted bool `json:",omitempty"` // its transaction is open
	Key, Value  field
	Headers     []header
	MoreHeaders int64
}

type header struct {
	Key   clientName
	Value field
}

// field is a key or value, shown as text or, if it is binary, in hexadecimal.
type field struct {
	Null, Hex bool
	Text      string
	Size      int64  // full size, set only if Text is truncated
	Format    string // schema format used for decoding
	Remark    string // why decoding failed or is incomplete
	Indented  bool   // Text was pretty-printed
	Found     string // excerpt around a search match beyond the end of Text
}

// noteOpenTransactions remembers the open transactions of a partition. It must be called before the records are read,
// or a transaction that is aborted in between would look committed.
func (r *recordReader) noteOpenTransactions(p Partition) {
	r.open = nil
	if p.OpenTransactions != nil {
		r.open = p.OpenTransactions()
	}
}

func (r *recordReader) newRow(partition int32, rec timeline.Record) row {
	out := row{Partition: partition, Offset: rec.Offset, Timestamp: rec.Timestamp}
	if rec.Batch.IsControl() {
		kind, _ := record.ParseControlKey(rec.Key)
		out.Marker, out.ProducerID = strings.ToLower(kind.String()), rec.Batch.ProducerID
		return out
	}
	first, open := r.open[rec.Batch.ProducerID]
	out.Aborted = rec.Aborted
	out.Uncommitted = open && rec.Offset >= first && !rec.Aborted
	out.Key, out.Value = r.decode(rec, schemas.Keys(r.Topic)), r.decode(rec, schemas.Values(r.Topic))
	out.Headers = r.listHeaders(rec.Headers)
	out.MoreHeaders = int64(len(rec.Headers) - len(out.Headers))
	return out
}

func (r *recordReader) fieldBytes() int {
	if r.Show == showRecord && len(r.Starts) == 1 {
		return singleBytes
	}
	return listedBytes
}

// decode returns a key or value, decoded if it has a schema.
func (r *recordReader) decode(rec timeline.Record, p schemas.Part) field {
	var d *schemas.Decoded
	data := p.Data(rec.Record)
	if r.schemas != nil {
		d = r.schemas.Decode(p, p.Header(rec.Record), data)
	}
	if d == nil {
		return r.present(data)
	}
	if d.Error != "" {
		f := r.present(data)
		f.Remark = clip(d.Error, r.fieldBytes())
		return f
	}
	f := r.present(d.JSON)
	f.Format, f.Remark = d.Format, clip(d.Warning, r.fieldBytes())
	return f
}

func (r *recordReader) present(data []byte) field {
	f := newField(data, r.fieldBytes())
	switch {
	case f.Hex:
	case r.matcher != nil:
		f.Found = r.matcher.excerpt(data)
	case r.fieldBytes() == singleBytes && f.Size == 0:
		if text, ok := indentJSON(data, 2*singleBytes); ok && text != f.Text {
			f.Text, f.Indented = text, true
		}
	}
	return f
}

// listHeaders returns the headers up to and including the first that exceeds the limit. A search gets more room
// for later ones that match.
func (r *recordReader) listHeaders(all []record.RecordHeader) (shown []header) {
	used, limit := 0, r.fieldBytes()
	for _, h := range all {
		if used > limit && (r.matcher == nil || used > 3*limit) {
			break
		}
		if used > limit && !r.matcher.MatchesHeader(h) {
			continue
		}
		next := header{newClientName(string(atMost(h.Key, maxName+1))), newField(h.Value, limit)}
		if r.matcher != nil && !next.Value.Hex {
			next.Value.Found = r.matcher.excerpt(h.Value)
		}
		shown = append(shown, next)
		used += headerBytes + min(len(next.Key.Text)+len(next.Value.Text), limit)
	}
	return shown
}

// newField shows up to limit bytes of data. In a list, binary data gets a third of that, because hex is wider.
func newField(data []byte, limit int) field {
	f := field{Null: data == nil, Hex: isBinary(data, limit)}
	if f.Hex && limit == listedBytes {
		limit /= 3
	}
	if f.Hex {
		f.Text = fmt.Sprintf("% x", atMost(data, limit))
	} else {
		f.Text = clip(string(atMost(data, limit+1)), limit)
	}
	if len(data) > limit {
		f.Size = int64(len(data))
		if f.Hex {
			f.Text += "…"
		}
	}
	return f
}

// isBinary reports whether data appears in hexadecimal if only limit bytes are shown.
func isBinary(data []byte, limit int) bool {
	binary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	return !utf8.Valid(data) || bytes.ContainsFunc(atMost(data, limit+1), binary)
}
