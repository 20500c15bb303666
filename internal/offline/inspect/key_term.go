package inspect

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/human/shell"
	"tidemark/internal/offline/schemas"
)

// NewKeyTerm returns a term for the key that consists of exactly the bytes of text, as stored or as decoded JSON. A key
// that a tool only prints as this text is a near miss. It calls warn if the user probably means something else.
func NewKeyTerm(text string, warn func(string)) *Term {
	warnOfNull(text, warn)
	t := &Term{wholeKey: true, forms: []termVariant{{[]byte(text), true, true, hit, hit}}}
	for _, key := range KeysPrintedAs(text) {
		t.forms = append(t.forms, termVariant{key, true, true, nearMiss, nearMiss})
	}
	if parts := termParts().FindStringSubmatch(text); strings.HasPrefix(parts[3], "…") {
		for _, start := range append(KeysPrintedAs(parts[2]), []byte(parts[2])) {
			t.forms = append(t.forms, termVariant{data: start, atStart: true, inText: nearMiss, inBinary: nearMiss})
		}
	}
	if text != "" { // the key may be a string with a schema; try its decoded and stored forms
		quoted := []byte(`"` + text + `"`)
		t.forms = append(t.forms, termVariant{quoted, true, true, nearMiss, nearMiss},
			termVariant{data: quoted, inText: nearMiss, inBinary: nearMiss},
			termVariant{data: []byte(text), atEnd: true, inBinary: nearMiss})
	}
	t.findNeeded()
	return t
}

// WithEncodings extends a term from [NewKeyTerm] for a search that decodes keys. The result also matches the key as
// JSON, with or without a schema, and as an integer of Kafka's serializers.
func (t *Term) WithEncodings(k schemas.KeyLookup) *Term {
	extended := &Term{wholeKey: true, forms: slices.Clone(t.forms), encodings: &k}
	for _, text := range k.JSON {
		extended.forms = append(extended.forms, termVariant{[]byte(text), true, true, hit, hit})
	}
	for _, r := range interpretations(string(t.forms[0].data)) {
		if r.notation == number {
			extended.forms = append(extended.forms, termVariant{r.data, true, true, nearMiss, hit})
		}
	}
	return extended
}

// NewStoredKeyTerm returns a term for the key that is stored as exactly these bytes, even if the search decodes keys.
func NewStoredKeyTerm(key []byte) *Term {
	t := &Term{wholeKey: true, storedOnly: true, forms: []termVariant{{key, true, true, hit, hit}}}
	t.findNeeded()
	return t
}

// ParseHexKey reads hex digits, with optional spaces and an optional prefix 0x.
func ParseHexKey(text string) ([]byte, error) {
	key, err := hex.DecodeString(strings.TrimPrefix(strings.Join(strings.Fields(strings.ToLower(text)), ""), "0x"))
	if err != nil {
		return nil, errors.New("specify two hex digits for each byte, as in 00c8 or 0x00c8")
	}
	return key, nil
}

// IndexKeys returns the keys to look up in a key index, or nil if any stored key could match. They include the near
// misses that are whole keys, so that an index does not suppress that warning.
func (t *Term) IndexKeys(decoding bool) (keys [][]byte) {
	switch {
	case !t.wholeKey || t.encodings != nil && t.encodings.Err != nil:
		return nil
	case t.encodings != nil:
		keys = slices.Clone(t.encodings.Stored)
	case decoding && !t.storedOnly && json.Valid(t.forms[0].data): // any other text can match only the stored bytes
		return nil
	}
	for _, f := range t.forms {
		if f.atStart && f.atEnd {
			keys = append(keys, f.data)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// keyFlag returns the flag of "tidemark log cat" that selects a key in which one of the term's forms was found.
func (t *Term) keyFlag(found *termVariant) string {
	switch {
	case !t.wholeKey || !found.atStart || !found.atEnd:
		return "--key " + shell.Quote(found.suggestion())
	case isPrintable(found.data):
		return "--key-equals " + shell.Quote(string(found.data))
	}
	return fmt.Sprintf("--key-hex %x", found.data)
}
