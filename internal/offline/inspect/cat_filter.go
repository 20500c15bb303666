package inspect

import (
	"sync"
	"unsafe"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// filter is the part of [Cat] that needs only one record at a time. It is safe for concurrent use.
type filter struct {
	Conditions
	required   []*Term // a batch is skipped unless it has the literals of each
	control    bool
	matters    func(*record.Record) bool // may be nil
	selectsAll bool
	registry   *schemas.Registry // may be nil
	topic      string

	// If both format and extract are nil, records are kept unformatted.
	format    Format
	extract   Extractor
	withKeys  bool
	isAborted func(*record.Header) bool // may be nil

	keepsBatches bool        // see [SelectBatches]
	whole        scan.Window // the offsets at which every record is selected
}

func (f *filter) use(o *CatOptions, topic string) {
	f.Conditions = o.Conditions
	f.control = o.Control
	f.topic = topic
	f.matters = o.matters
	f.selectsAll = o.Empty()
	if !f.Invert && f.registry == nil {
		f.required = f.terms()
	}
}

// matches collects the records that pass the filter, as the [scan.Part] of [Cat]. A record that the filter drops costs
// no allocation, unless it is decoded with a schema.
type matches struct {
	*filter
	found    []match
	batches  []record.Header // the batches that contain a match
	text     []byte          // backing buffer for match.text
	failures decodeFailures
	missed   bool // a near miss (see [Term]) was found outside a transaction; later ones are dropped

	prefilters []prefilter // one for each of filter.required

	batch   *record.Header // the current batch
	kept    bool           // the current batch has been appended to batches
	aborted *bool          // of the current batch; nil until it has a match
	view    DecodedRecord  // the current record
	current evaluation     // of the current record
	grown   int            // bytes of memory added by the current record

	entry      []byte // of the current batch
	batchMatch int    // its index in found, or -1
}

// match is a record that passed the filter, its text, or a remark.
type match struct {
	batch   int // index in matches.batches
	record  *DecodedRecord
	key     []byte
	text    []byte
	info    LineInfo // set with text
	offsets []int64  // of the selected records, if text is their batch
	*remark          // nil for a selected record
}

// A remark is a result that is not a selected record. One of its fields is set.
type remark struct {
	err     error // formatting error
	failure *decodeFailure
	missed  *missedRecord
	// undecoded is why the record at info.Offset cannot be compared.
	undecoded string
}

// mayBeSelected is false for a near miss and a decoding failure, which only cause warnings.
func (m *match) mayBeSelected() bool { return m.remark == nil || m.missed == nil && m.failure == nil }

type missedRecord struct {
	offset        int64
	byKey, byGrep comparison
}

var matchesPool = sync.Pool{New: func() any { return new(matches) }}

func (f *filter) newMatches() *matches {
	m := matchesPool.Get().(*matches)
	m.filter = f
	m.prefilters = make([]prefilter, len(f.required))
	return m
}

// maxKeptText is the largest buffer that is reused.
const maxKeptText = 2 << 20

func (m *matches) release() {
	if cap(m.text) <= maxKeptText {
		clear(m.found)
		*m = matches{found: m.found[:0], batches: m.batches[:0], text: m.text[:0]}
		matchesPool.Put(m)
	}
}

// Batch skips decoding an uncompressed batch that lacks a literal which every match must contain.
func (m *matches) Batch(h *record.Header, entry []byte, again bool) bool {
	m.batch = h
	m.kept = false
	m.aborted = nil
	if h.IsControl() && !m.control || !m.Invert && !recordfilter.HasProducer(m.Producers, h) {
		return false
	}
	m.entry, m.batchMatch = entry, -1
	if m.selectsWhole(h) {
		m.keepBatch()
		return false
	}
	if again || h.Codec() != record.None {
		return true
	}
	for i, t := range m.required {
		if !m.prefilters[i].passes(t, entry) {
			return false
		}
	}
	return true
}

// Add applies the conditions to a record.
func (m *matches) Add(r *record.Record) (bytes int) {
	if m.matters != nil && !m.matters(r) {
		return 0
	}
	m.grown = 0
	e := &m.current
	if m.selectsAll && m.extract != nil { // counting a whole log should cost little more than decoding it
		m.keepRecord(r, e)
		return m.grown
	}
	m.evaluate(e, m.batch, r, m)
	if e.outcome() == nearMiss && !m.missed {
		m.missed = !m.batch.IsTransactional()
		m.keep(match{remark: &remark{missed: &missedRecord{r.Offset, e.byKey, e.byGrep}}},
			int(unsafe.Sizeof(missedRecord{})))
	}
	if m.selects(e) {
		m.keepRecord(r, e)
	} else if e.undecided != "" {
		m.keep(match{remark: &remark{undecoded: e.undecided}, info: LineInfo{Offset: r.Offset}}, len(e.undecided))
	}
	return m.grown
}

func (m *matches) batchAborted() bool {
	if m.isAborted == nil || !m.batch.IsTransactional() || m.batch.IsControl() {
		return false
	}
	if m.aborted == nil {
		m.aborted = new(m.isAborted(m.batch))
	}
	return *m.aborted
}

func (m *matches) keepRecord(r *record.Record, e *evaluation) {
	if m.keepsBatches {
		m.keepOffset(r.Offset)
		return
	}
	start := len(m.text)
	found := match{info: LineInfo{r.Offset, r.Timestamp, r.Value == nil, m.batch.IsTransactional(), m.batchAborted()}}
	if m.extract != nil {
		m.text = m.extract(m.text, m.batch, r)
		found.text = m.text[start:]
		m.keep(found, len(found.text))
		return
	}
	if !e.keyDecoded {
		e.key = m.decodeKey(r, false)
	}
	if !e.valueDecoded {
		e.value = m.decodeValue(r, false)
	}
	if m.format == nil {
		own := &DecodedRecord{copyRecord(*m.batch, r), found.info.Aborted, e.key, e.value}
		m.keep(match{record: own}, own.heldBytes())
		return
	}
	m.view = DecodedRecord{borrowRecord(m.batch, r), found.info.Aborted, e.key, e.value}
	text, err := m.format(m.text, &m.view)
	m.view = DecodedRecord{}
	if err != nil {
		m.keep(match{remark: &remark{err: err}}, 0)
		return
	}
	m.text = text
	found.text = text[start:]
	if key := decodedOrRaw(r.Key, e.key); m.withKeys && key != nil {
		m.text = append(m.text, key...)
		found.key = m.text[len(text):]
	}
	m.keep(found, len(m.text)-start)
}

func (m *matches) keep(result match, bytes int) {
	if !m.kept {
		m.batches = append(m.batches, *m.batch)
		m.kept = true
		m.grown += int(unsafe.Sizeof(*m.batch))
	}
	result.batch = len(m.batches) - 1
	m.found = append(m.found, result)
	m.grown += int(unsafe.Sizeof(result)) + bytes
}

func (m *matches) decodeKey(r *record.Record, searched bool) *schemas.Decoded {
	return m.decode(r, schemas.Keys, searched)
}

func (m *matches) decodeValue(r *record.Record, searched bool) *schemas.Decoded {
	return m.decode(r, schemas.Values, searched)
}

// decode returns nil unless the part is in Confluent's wire format. Data that may just be binary gets a warning only if
// a term searches this part.
func (m *matches) decode(r *record.Record, partOf func(topic string) schemas.Part, searched bool) *schemas.Decoded {
	if m.registry == nil || m.batch.IsControl() {
		return nil
	}
	p := partOf(m.topic)
	d := decodePart(m.registry, p, r)
	if d != nil && (!d.MaybeBinary || searched) {
		m.note(decodeFailure{r.Offset, p.Name(), "not decoded", d.Error, d.MaybeBinary})
		m.note(decodeFailure{r.Offset, p.Name(), "only partly decoded", d.Warning, false})
	}
	return d
}

// note records a decoding failure unless one with the same reason came earlier. A failure inside a transaction does not
// suppress later ones, because the transaction may be aborted.
func (m *matches) note(f decodeFailure) {
	if f.reason != "" && (m.batch.IsTransactional() || m.failures.add(f)) {
		m.keep(match{remark: &remark{failure: new(f)}}, len(f.reason))
	}
}

// heldBytes estimates how much memory the record retains.
func (r *DecodedRecord) heldBytes() int {
	n := int(unsafe.Sizeof(*r)) + len(r.Key) + len(r.Value)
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
