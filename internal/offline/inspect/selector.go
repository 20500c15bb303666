package inspect

import (
	"slices"

	"tidemark/internal/offline/schemas"
	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// Selector applies [Conditions] to records that the caller reads.
type Selector struct {
	conditions Conditions
	registry   *schemas.Registry // may be nil
	topic      string
}

// NewSelector returns a selector for the records of a topic. registry may be nil.
func NewSelector(topic string, c Conditions, registry *schemas.Registry) Selector {
	return Selector{c, registry, topic}
}

// Selects reports whether [CatDecoded] would select a record, or else whether it might if the record could be decoded.
// For a near miss (see [Term]), it returns the patterns that would match the record. h may be nil if there is no
// condition on the producer.
func (s *Selector) Selects(h *record.Header, r *record.Record) (selected, undecoded bool, suggestion Suggestion) {
	var e evaluation
	s.conditions.evaluate(&e, h, r, s)
	if e.outcome() == nearMiss {
		suggestion = suggest(e.byKey, e.byGrep)
	}
	undecoded = e.undecided != ""
	if s.registry == nil { // the stored bytes decide, and the caller may only mention the schemas
		e.undecided = ""
	}
	return s.conditions.selects(&e), undecoded, suggestion
}

// noSchemas is the result of decoding without a registry.
var noSchemas = &schemas.Decoded{Error: "no schemas are known"}

func (s *Selector) decodeKey(r *record.Record, _ bool) *schemas.Decoded {
	return s.decode(r, schemas.Keys(s.topic))
}

func (s *Selector) decodeValue(r *record.Record, _ bool) *schemas.Decoded {
	return s.decode(r, schemas.Values(s.topic))
}

func (s *Selector) decode(r *record.Record, p schemas.Part) *schemas.Decoded {
	if s.registry != nil {
		return decodePart(s.registry, p, r)
	}
	if p.LooksEncoded(p.Header(r), p.Data(r)) {
		return noSchemas
	}
	return nil
}

// Suggestion has patterns that match a near miss. A field is empty if its terms match already.
type Suggestion struct{ Key, Grep string }

func suggest(byKey, byGrep comparison) (s Suggestion) {
	if byKey.outcome == nearMiss {
		s.Key = byKey.form.suggestion()
	}
	if byGrep.outcome == nearMiss {
		s.Grep = byGrep.form.suggestion()
	}
	return s
}

// StopWhen interrupts the regular expressions once expired returns true. They then count as not matching.
func (s *Selector) StopWhen(expired func() bool) {
	for _, t := range s.conditions.terms() {
		if t.expression != nil {
			t.expression.expired = expired
		}
	}
}

// MatchesHeader reports whether a header alone meets one of the conditions.
func (s *Selector) MatchesHeader(h record.RecordHeader) bool {
	var c comparison
	for _, t := range s.conditions.Greps {
		t.compareHeader(&c, h)
	}
	r := &record.Record{Headers: []record.RecordHeader{h}}
	return c.outcome == hit || slices.ContainsFunc(s.conditions.Headers, func(wanted recordfilter.Header) bool {
		return recordfilter.HasHeaders([]recordfilter.Header{wanted}, r)
	})
}

// Find returns the bounds of the first match of the first regular expression of Greps in text, or nil. The text is
// data, with its JSON escapes decoded if the match depends on that.
func (s *Selector) Find(data []byte) (text []byte, bounds []int) {
	if len(s.conditions.Greps) == 0 || s.conditions.Greps[0].expression == nil {
		return data, nil
	}
	expression := s.conditions.Greps[0].expression
	if bounds = expression.find(data); bounds != nil || firstJSONEscape(data) < 0 {
		return data, bounds
	}
	text = appendUnescapedJSON(nil, data)
	return text, expression.find(text)
}
