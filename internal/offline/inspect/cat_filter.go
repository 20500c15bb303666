package inspect

import (
	"unsafe"

	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// filter is the part of [CatOptions] that can judge each record on its own. It is safe for concurrent use.
type filter struct {
	keys, grep *pattern // may be nil
	control    bool
	registry   *schemas.Registry // may be nil
	topic      string
}

// matches is the [scan.Part] of [Cat]. It allocates only for records that pass the filter, and to decode by a schema.
type matches struct {
	*filter
	found  []match
	faults decodeFaults
	batch  *record.Header // the current one
	kept   *record.Header // a copy of it, once a match needs one
	grown  int
}

// match is a record that passed the filter, or else a fault.
type match struct {
	batch  *record.Header
	record DecodedRecord
	fault  *decodeFault
}

func (m *matches) Batch(h *record.Header, _ []byte, _ bool) bool {
	m.batch, m.kept = h, nil
	return m.control || !h.IsControl()
}

func (m *matches) Add(r *record.Record) (bytes int) {
	m.grown = 0
	key := m.decode(r, "key", schemas.KeyHeader, r.Key)
	if m.keys != nil && (r.Key == nil || !m.keys.match(readable(r.Key, key))) {
		return m.grown
	}
	value := m.decode(r, "value", schemas.ValueHeader, r.Value)
	if m.grep != nil && !m.greps(readable(r.Key, key), readable(r.Value, value), r.Headers) {
		return m.grown
	}
	one := DecodedRecord{viewRecord(*m.batch, r), key, value}
	m.keep(match{record: one}, one.heldBytes())
	return m.grown
}

func (m *matches) keep(one match, bytes int) {
	if m.kept == nil {
		m.kept = new(*m.batch)
	}
	one.batch = m.kept
	m.found = append(m.found, one)
	m.grown += int(unsafe.Sizeof(one)) + bytes
}

func (f *filter) greps(key, value []byte, headers []record.RecordHeader) bool {
	if f.grep.match(key) || f.grep.match(value) {
		return true
	}
	for _, h := range headers {
		if f.grep.match(h.Key) || f.grep.match(h.Value) {
			return true
		}
	}
	return false
}

// decode returns nil unless data is in Confluent's wire format and there is a registry.
func (m *matches) decode(r *record.Record, part, headerName string, data []byte) *schemas.Decoded {
	if m.registry == nil || m.batch.IsControl() {
		return nil
	}
	d := decodePart(m.registry, m.topic, r, headerName, data)
	if d != nil {
		m.note(decodeFault{r.Offset, part, "not decoded", d.Error})
		m.note(decodeFault{r.Offset, part, "only partly decoded", d.Warning})
	}
	return d
}

// note keeps a fault, unless an earlier one stands for it. One in a transaction cannot, because it may turn out aborted.
func (m *matches) note(f decodeFault) {
	if f.reason != "" && (m.batch.IsTransactional() || m.faults.add(f)) {
		m.keep(match{fault: new(f)}, len(f.reason))
	}
}

// heldBytes returns about how much memory the record refers to.
func (r *DecodedRecord) heldBytes() int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += int(unsafe.Sizeof(h)) + len(h.Key) + len(h.Value)
	}
	for _, d := range [...]*schemas.Decoded{r.DecodedKey, r.DecodedValue} {
		if d != nil {
			n += cap(d.JSON)
		}
	}
	return n
}
