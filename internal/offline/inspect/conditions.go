package inspect

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/offline/schemas"
	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// Conditions select records by their content. A record must meet all of them, and the zero value selects every record.
type Conditions struct {
	WholeKey *Term   // must equal the key; may be nil
	Keys     []*Term // each must match the key
	Greps    []*Term // each must match the key, the value or a header
	recordfilter.Content
	// Invert selects the other records instead. It never selects one that might match if it could be decoded.
	Invert bool
}

// Empty reports whether there is no condition.
func (c *Conditions) Empty() bool {
	return c.WholeKey == nil && len(c.Keys)+len(c.Greps)+len(c.Headers)+len(c.Producers) == 0
}

// OneKey reports whether all selected records have the same key.
func (c *Conditions) OneKey() bool { return c.WholeKey != nil && !c.Invert }

// terms returns the terms that apply to keys and values.
func (c *Conditions) terms() []*Term {
	all := slices.Concat(c.Keys, c.Greps)
	if c.WholeKey != nil {
		all = append(all, c.WholeKey)
	}
	return all
}

// ParseHeader reads NAME=VALUE, or NAME for a header with any value. VALUE also stands for the binary data that the
// tools print as that text.
func ParseHeader(text string) recordfilter.Header {
	name, value, hasValue := strings.Cut(text, "=")
	h := recordfilter.Header{Name: []byte(name)}
	if hasValue {
		h.Values = headerValues(value)
	}
	return h
}

// ParseProducers reads producer ids that are separated by commas.
func ParseProducers(text string) (ids []int64, _ error) {
	for item := range strings.SplitSeq(text, ",") {
		id, err := strconv.ParseInt(strings.TrimSpace(item), 10, 64)
		if err != nil || id < -1 {
			return nil, errors.New("specify producer ids, as tidemark log top --group-by producer lists them")
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func headerValues(text string) [][]byte {
	values := [][]byte{[]byte(text)}
	for _, r := range interpretations(text) {
		if !isPrintable(r.data) && !r.isDoubtful() {
			values = append(values, r.data)
		}
	}
	return values
}

// A recordDecoder decodes the parts of a record that an evaluation needs. A result is nil unless the part has a schema.
type recordDecoder interface {
	decodeKey(r *record.Record, searched bool) *schemas.Decoded
	decodeValue(r *record.Record, searched bool) *schemas.Decoded
}

// evaluation is the result of the conditions for one record, before Invert is applied.
type evaluation struct {
	byKey, byGrep comparison // the worst among the terms of each kind
	// undecided is the decoding problem without which the record might have matched, or "".
	undecided string

	key, value               *schemas.Decoded
	keyDecoded, valueDecoded bool
}

func (e *evaluation) outcome() outcome { return min(e.byKey.outcome, e.byGrep.outcome) }

// selects applies Invert.
func (c *Conditions) selects(e *evaluation) bool {
	return e.undecided == "" && (e.outcome() == hit) != c.Invert
}

// evaluate tests the cheap conditions first, and decodes a part only if the result still depends on it.
func (c *Conditions) evaluate(e *evaluation, h *record.Header, r *record.Record, decoder recordDecoder) {
	*e = evaluation{}
	if !c.Content.Matches(h, r) {
		return
	}
	e.byKey.outcome = hit
	e.byGrep.outcome = hit
	searchesKey := c.WholeKey != nil && !c.WholeKey.storedOnly || len(c.Keys) > 0
	if searchesKey || len(c.Greps) > 0 {
		e.key = decoder.decodeKey(r, searchesKey)
		e.keyDecoded = true
	}
	e.compareKey(c.WholeKey, r)
	for _, t := range c.Keys {
		e.compareKey(t, r)
	}
	if e.byKey.outcome != hit && !e.byKey.term.storedOnly {
		e.undecided = e.key.Problem()
	}
	if e.byKey.outcome == miss || len(c.Greps) == 0 {
		return
	}
	e.value = decoder.decodeValue(r, true)
	e.valueDecoded = true
	for _, t := range c.Greps {
		e.compareAll(t, r)
	}
	if e.byKey.outcome == hit && e.byGrep.outcome != hit {
		e.undecided = cmp.Or(e.value.Problem(), e.key.Problem())
	}
}

// compareKey does nothing if t is nil.
func (e *evaluation) compareKey(t *Term, r *record.Record) {
	if t == nil || e.byKey.outcome == miss {
		return
	}
	var c comparison
	if decodedOrRaw(r.Key, e.key) != nil {
		t.compare(&c, r.Key, e.key)
	}
	e.byKey.lower(c, t)
}

func (e *evaluation) compareAll(t *Term, r *record.Record) {
	if e.byGrep.outcome == miss {
		return
	}
	var c comparison
	t.compare(&c, r.Key, e.key)
	t.compare(&c, r.Value, e.value)
	for _, h := range r.Headers {
		t.compareHeader(&c, h)
	}
	e.byGrep.lower(c, t)
}

// lower keeps the comparison of a term if its outcome is worse.
func (c *comparison) lower(other comparison, t *Term) {
	if other.outcome < c.outcome {
		*c = other
		c.term = t
	}
}
