package inspect

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// Term is what a user searches for in keys, values or headers.
//
// Besides its primary meaning, a pattern matches binary data that some tool prints as its text. Data that would match
// only under another interpretation, such as the literal text of a regular expression, is a near miss. A search does
// not select it, but reports it.
type Term struct {
	expression *pattern // may be nil
	forms      []termVariant
	headers    []record.RecordHeader // set if the text looks like NAME=VALUE
	needed     [][]byte              // the literals that a [prefilter] searches for
	wholeKey   bool                  // only a key that equals one of the forms can be a hit
	storedOnly bool                  // decoded data is not compared

	encodings *schemas.KeyLookup // see WithEncodings; may be nil
}

// outcome is the result of a comparison. The order allows min and max to combine outcomes.
type outcome int

const (
	miss outcome = iota
	nearMiss
	hit
)

// termVariant is one interpretation of a term, also called a form: bytes to look for, and where in a field they must
// be.
type termVariant struct {
	data             []byte
	atStart, atEnd   bool
	inText, inBinary outcome // the outcome of finding data in a printable and in a binary field
}

func (v *termVariant) isIn(field []byte) bool {
	switch {
	case v.atStart && v.atEnd:
		return field != nil && bytes.Equal(field, v.data)
	case v.atStart:
		return bytes.HasPrefix(field, v.data)
	case v.atEnd:
		return bytes.HasSuffix(field, v.data)
	}
	return bytes.Contains(field, v.data)
}

// suggestion returns the text of a pattern that matches a field in which the form was found.
func (v *termVariant) suggestion() string {
	text := regexp.QuoteMeta(string(v.data))
	if !isPrintable(v.data) {
		text = fmt.Sprintf("0x%x", v.data)
		if !v.atStart {
			text = ".*" + text
		}
	}
	if v.atStart {
		text = "^" + text
	}
	if v.atEnd {
		text += "$"
	}
	return text
}

func wholeForm(r interpretation) termVariant {
	f := termVariant{r.data, true, true, nearMiss, hit}
	if r.isDoubtful() {
		f.inBinary = nearMiss
	}
	return f
}

func warnOfNull(text string, warn func(string)) {
	if text == "null" {
		warn(`null matches the text "null", not a missing key or value; to select those, filter the output of ` +
			"log cat --json")
	}
}

var (
	// termParts separates anchors, and the ellipsis after shortened data, from the text between them.
	termParts  = lazyRegexp(`(?s)^(\^|\.\*)?(.*?)(\$|\.\*|…(?: \(\d+ bytes\))?)?$`)
	headerText = lazyRegexp(`(?s)^([\w.-]+)(?:=|: ?)(.+)$`)
	byteEscape = lazyRegexp(`\\x[89a-fA-F][[:xdigit:]]`)
)

func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// NewPatternTerm returns a term for a regular expression. A compilation error is returned unless the text represents
// binary data. It calls warn if the user probably means something else.
//
// For example, the text 0x002a is a regular expression, and also stands for the bytes 00 2a. A binary field that equals
// those bytes is a hit. A longer one that contains them is a near miss, because they are fewer than minPartBytes.
func NewPatternTerm(text string, compile func(string) (*regexp.Regexp, error), warn func(string)) (*Term, error) {
	parts := termParts().FindStringSubmatch(text)
	before, core, after := parts[1], parts[2], parts[3]
	all := interpretations(core)
	re, err := compile(text)
	if err != nil && !representsBinary(core, all) {
		return nil, err
	}
	warnOfNull(core, warn)
	if re != nil && re.String() == text {
		warnOfByteEscape(core, warn)
	}
	t := &Term{expression: newPattern(re)}
	place := termVariant{atStart: before == "^" || strings.HasPrefix(after, "…"), atEnd: after == "$"}
	for _, r := range all {
		t.addInterpretation(r, place, before+after != "")
	}
	if p := t.expression; p != nil && p.plain && string(p.needed[0]) != core { // the user has escaped the operators
		for _, data := range KeysPrintedAs(string(p.needed[0])) {
			t.forms = append(t.forms, termVariant{data, true, true, nearMiss, nearMiss})
		}
		t.addHeader(string(p.needed[0]))
	}
	t.addLiteral(text, termVariant{})
	if core != text && core != "" {
		t.addLiteral(core, place)
	}
	if compact := strings.ReplaceAll(core, `": `, `":`); compact != core { // the web UI indents JSON
		t.addLiteral(compact, place)
	}
	t.addHeader(text)
	t.findNeeded()
	return t, nil
}

// representsBinary reports whether text is printed binary data rather than a malformed regular expression. Both can
// contain escapes, but a regular expression never contains \u.
func representsBinary(text string, all []interpretation) bool {
	return !utf8.ValidString(text) || slices.ContainsFunc(all, func(r interpretation) bool {
		if r.notation == escaped || isPrintable(r.data) {
			return strings.Contains(text, `\u`)
		}
		return !r.isDoubtful()
	})
}

// warnOfByteEscape warns about an escape such as \xc8 in a text with regexp operators, where it matches a character. A
// text without operators needs no warning, because it is also searched for as bytes.
func warnOfByteEscape(text string, warn func(string)) {
	escape := byteEscape().FindString(text)
	if _, err := unescape(text); escape != "" && (err != nil || strings.ContainsAny(text, ".+*?([{|")) {
		warn(fmt.Sprintf("%s in a regular expression is a character, not a byte; write binary data in hex, as in 0x00%s",
			escape, escape[2:]))
	}
}

// minPartBytes is the shortest term that matches inside longer data without an anchor. Shorter terms would match by
// chance.
const minPartBytes = 4

// addInterpretation adds one form that matches a whole field and one that matches a substring. The part argument
// supplies the anchors of the substring form.
func (t *Term) addInterpretation(r interpretation, part termVariant, anchored bool) {
	whole := wholeForm(r)
	if t.expression == nil {
		whole.inText = hit
	}
	t.forms = append(t.forms, whole)
	part.data = r.data
	part.inText = whole.inText
	part.inBinary = hit
	switch {
	case r.isDoubtful() || r.notation == bareBase64 || len(r.data) == 0:
		return
	case r.notation == quoted && isPrintable(r.data) && t.expression != nil: // the quotes may belong to JSON
		part.inBinary = nearMiss
		if !part.atStart {
			return
		}
	case len(r.data) < minPartBytes && !anchored && t.expression != nil:
		part.inBinary = nearMiss
	}
	t.forms = append(t.forms, part)
}

func (t *Term) addLiteral(text string, v termVariant) {
	v.data = []byte(text)
	v.inText = nearMiss
	v.inBinary = nearMiss
	if t.expression == nil {
		v.inText, v.inBinary = hit, hit
	} else if t.expression.match(v.data) {
		return
	}
	t.forms = append(t.forms, v)
}

// addHeader interprets the text as a header, in the form NAME=VALUE or NAME: VALUE.
func (t *Term) addHeader(text string) {
	m := headerText().FindStringSubmatch(text)
	if m == nil {
		return
	}
	for _, value := range headerValues(m[2]) {
		t.headers = append(t.headers, record.RecordHeader{Key: []byte(m[1]), Value: value})
	}
}

// findNeeded sets t.needed to literals such that every batch with a hit or a near miss contains at least one. It stays
// nil if there is no such set.
func (t *Term) findNeeded() {
	var texts [][]byte
	if t.expression != nil {
		if texts = slices.Clone(t.expression.needed); texts == nil {
			return
		}
	}
	for _, f := range t.forms {
		if len(f.data) == 0 {
			return
		}
		texts = append(texts, f.data)
	}
	for _, h := range t.headers { // use the header's encoding in a batch
		texts = append(texts, slices.Concat(h.Key, binary.AppendVarint(nil, int64(len(h.Value))), h.Value))
	}
	slices.SortStableFunc(texts, func(a, b []byte) int { return len(a) - len(b) })
	for _, text := range texts {
		if !slices.ContainsFunc(t.needed, func(shorter []byte) bool { return bytes.Contains(text, shorter) }) {
			t.needed = append(t.needed, text)
		}
	}
}

// comparison is the best outcome of a term in the fields that it has seen.
type comparison struct {
	outcome outcome
	form    *termVariant // the form that caused a near miss
	term    *Term        // set by [comparison.lower]
}

// compare matches the term against a key, a value or a part of a header, and updates c. d may be nil.
func (t *Term) compare(c *comparison, stored []byte, d *schemas.Decoded) {
	if c.outcome == hit || t.expression != nil && t.expression.match(decodedOrRaw(stored, d)) {
		*c = comparison{outcome: hit}
		return
	}
	if d != nil && d.Error == "" && !t.storedOnly {
		t.compareForms(c, d.JSON, nearMiss)
		t.compareForms(c, stored, hit) // tools that do not decode print these bytes
		if t.encodings != nil && t.encodings.MatchesOnlyField(d) {
			*c = comparison{outcome: hit}
		}
	} else if len(t.forms) > 0 {
		t.compareForms(c, stored, nearMiss)
	}
}

// compareForms matches every form against a field, and updates c. Outcomes below the given minimum are ignored.
func (t *Term) compareForms(c *comparison, field []byte, least outcome) {
	for i := range t.forms {
		f := &t.forms[i]
		if !f.isIn(field) {
			continue
		}
		found := f.inBinary
		if f.inText != found && isPrintable(field) {
			found = f.inText
		}
		if found >= least && found > c.outcome {
			*c = comparison{outcome: found, form: f}
		}
	}
}

func (t *Term) compareHeader(c *comparison, h record.RecordHeader) {
	for _, own := range t.headers {
		if bytes.Equal(own.Key, h.Key) && bytes.Equal(own.Value, h.Value) {
			c.outcome = hit
		}
	}
	t.compare(c, h.Key, nil)
	t.compare(c, h.Value, nil)
}
