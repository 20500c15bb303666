package web

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// Limits of users' text, in bytes.
const (
	maxName     = 120
	listedBytes = 240       // of a key or value in a list of records
	singleBytes = 256 << 10 // of a key or value when one record is shown
)

// row is a record as the page shows it.
type row struct {
	partition         int32
	offset, timestamp int64
	key, value        Markup
}

func (v *view) newRow(partition int32, r timeline.Record) row {
	out := row{partition: partition, offset: r.Offset, timestamp: r.Timestamp}
	var value HTML
	if r.Batch.IsControl() {
		kind, _ := record.ParseControlKey(r.Key)
		value.Put(`<span class="tag">%v marker of producer %v</span>`, strings.ToLower(kind.String()), r.Batch.ProducerID)
		out.value = Markup(value.String())
		return out
	}
	limit := listedBytes
	if v.show == showRecord && len(v.parts) == 1 {
		limit = singleBytes
	}
	out.key = v.decoded(r, schemas.KeyHeader, r.Key, limit)
	value.Put(when(r.Aborted, `<span class="tag error">aborted</span> `))
	value.Put("%v", v.decoded(r, schemas.ValueHeader, r.Value, limit))
	start := value.Len()
	for i, h := range r.Headers {
		if value.Len()-start > limit {
			value.Put("<small>and %v</small>", phrase.Count(int64(len(r.Headers)-i), "more header"))
			break
		}
		value.Put("<small>%v: ", isolated(string(h.Key[:min(len(h.Key), maxName+1)])))
		value.field(h.Value, limit)
		value.Put("</small>")
	}
	out.value = Markup(value.String())
	return out
}

// field writes a key or value as text if it is text, and otherwise in hexadecimal.
func (h *HTML) field(data []byte, limit int) {
	head := data[:min(len(data), limit+1)]
	binary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	switch {
	case data == nil:
		h.Put("<em>null</em>")
	case len(data) == 0:
		h.Put("<em>empty</em>")
	case utf8.Valid(data) && !bytes.ContainsFunc(head, binary):
		h.Put("<bdi>%v</bdi>", clip(string(head), limit))
	default:
		h.Put("<em>hex</em> %v", clip(fmt.Sprintf("% x", head), limit))
	}
	if len(data) > limit {
		h.Put(" <em>%v</em>", size(int64(len(data))))
	}
}

func clip(text string, limit int) string {
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return strings.ToValidUTF8(text, "\ufffd")
}

// writeRows reverses the rows of a tail, so that the newest comes first.
func (v *view) writeRows(rows []row) {
	if v.show == showTail {
		slices.Reverse(rows)
	}
	for _, r := range rows {
		v.Put("<tr><td>%v</td>", v.format(r.timestamp, toMilli))
		v.Numbers(r.partition, link(v.addressAt(r.partition, r.offset, showRecord), r.offset))
		v.Put(`<td class="data">%v</td><td class="data">%v</td></tr>`, r.key, r.value)
	}
}
