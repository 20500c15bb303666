package web

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// terms holds the search terms. They may contain personal data, so they must never be logged.
type terms struct {
	Key    string // a regular expression, as for "log cat --key"
	Text   string // matched against the key, the value and the headers
	Regexp bool   // Text is a regular expression, as for "log cat --grep"

	KeyEquals string // a whole key
	KeyFormat string // how KeyEquals is written
}

// The values of the parameter "key-format".
const (
	keyText    = ""        // as for "log cat --key-equals"
	keyHex     = "hex"     // as for "log cat --key-hex"
	keyDecoded = "decoded" // as for "log cat --key-equals --decode"
)

// matcher matches search terms against records as they are displayed. A record must match all terms.
type matcher struct {
	exact, key, text    *inspect.Selector // nil if the term is empty
	keyBytes, textBytes []byte            // set if the term looks like displayed hex, such as "00 2a"
	storedKeys          [][]byte          // if set, every match has one of these keys, so the key index applies
}

func (t terms) matcher(topic string, registry *schemas.Registry, warn func(string)) (*matcher, error) {
	if len(t.Key) > maxParameter || len(t.Text) > maxParameter {
		return nil, fmt.Errorf("a search term is longer than %d bytes", maxParameter)
	}
	m := &matcher{keyBytes: hexBytes(t.Key), textBytes: hexBytes(t.Text)}
	if t.KeyEquals != "" {
		term, err := t.exactKey(warn)
		if err != nil {
			return nil, err
		}
		var keySchemas *schemas.Registry
		if t.KeyFormat == keyDecoded {
			keySchemas = registry
		}
		m.exact = new(inspect.NewSelector(topic, inspect.Conditions{WholeKey: term}, keySchemas))
		m.storedKeys = term.IndexKeys(t.KeyFormat == keyDecoded)
	}
	if t.Key != "" {
		pattern, err := inspect.NewPatternTerm(t.Key, compile, warn)
		if err != nil {
			return nil, fmt.Errorf(`the key is not a usable regular expression (%w); \Q…\E quotes any text`, err)
		}
		m.key = new(inspect.NewSelector(topic, inspect.Conditions{Keys: []*inspect.Term{pattern}}, registry))
	}
	if t.Text != "" {
		expression := t.Text
		if !t.Regexp { // text copied from pretty-printed JSON may have an extra space after each colon
			expression = strings.ReplaceAll(regexp.QuoteMeta(t.Text), `": `, `": ?`)
		}
		term, err := inspect.NewPatternTerm(t.Text, func(string) (*regexp.Regexp, error) { return compile(expression) }, warn)
		if err != nil {
			return nil, fmt.Errorf("the text cannot be searched for: %w", err)
		}
		m.text = new(inspect.NewSelector(topic, inspect.Conditions{Greps: []*inspect.Term{term}}, registry))
	}
	return m, nil
}

func (t terms) exactKey(warn func(string)) (*inspect.Term, error) {
	switch {
	case len(t.KeyEquals) > maxLongParameter:
		return nil, fmt.Errorf("the exact key is longer than %d bytes", maxLongParameter)
	case !utf8.ValidString(t.KeyEquals): // JSON would change it on the way to other brokers
		return nil, errors.New("the exact key is not valid UTF-8; write it in hex")
	case t.KeyFormat == keyHex:
		key, err := inspect.ParseHexKey(t.KeyEquals)
		if err != nil {
			return nil, fmt.Errorf("the exact key is invalid: %w", err)
		}
		return inspect.NewStoredKeyTerm(key), nil
	case t.KeyFormat != keyText && t.KeyFormat != keyDecoded:
		return nil, fmt.Errorf("the key format must be %s, %s or empty", keyHex, keyDecoded)
	case t.KeyFormat == keyDecoded && !json.Valid([]byte(t.KeyEquals)):
		warn("a decoded key is JSON, so a string needs double quotes")
	}
	return inspect.NewKeyTerm(t.KeyEquals, warn), nil
}

func (m *matcher) stopWhen(expired func() bool) {
	for _, s := range []*inspect.Selector{m.key, m.text} {
		if s != nil {
			s.StopWhen(expired)
		}
	}
}

// maxInstructions limits the compiled size of a regular expression, which bounds the work per input byte.
const maxInstructions = 2 * maxParameter

func compile(expression string) (*regexp.Regexp, error) {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, err
	}
	if len(program.Inst) > maxInstructions {
		return nil, &syntax.Error{Code: syntax.ErrLarge, Expr: expression}
	}
	return regexp.Compile(expression)
}

// hexBytes returns the bytes of a text such as "00 2a ff", or nil.
func hexBytes(text string) []byte {
	data, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil || len(data) == 0 || !strings.EqualFold(fmt.Sprintf("% x", data), strings.TrimSpace(text)) {
		return nil
	}
	return data
}

// showsInHex reports whether data contains the given bytes and is displayed in hexadecimal.
func showsInHex(data, part []byte) bool {
	return part != nil && bytes.Contains(data, part) && isBinary(data, listedBytes)
}

// matches reports whether r matches all terms. It also reports whether schema-encoded data had to be searched
// undecoded. If each term either matches or only just misses, r does not match, and instead holds the terms that would
// have matched. A term that looks like hex bytes also matches binary data that is displayed that way.
func (m *matcher) matches(r *record.Record) (matches, undecoded bool, instead inspect.Suggestion) {
	var byKey, byText inspect.Suggestion
	if m.exact != nil { // a suggestion takes the place of the key's regular expression, so that must be unused
		if matches, undecoded, byKey = m.exact.Selects(nil, r); !matches && (byKey.Key == "" || m.key != nil) {
			return false, undecoded, instead
		}
	}
	if m.key != nil && !showsInHex(r.Key, m.keyBytes) {
		if matches, undecoded, byKey = m.key.Selects(nil, r); !matches && byKey.Key == "" {
			return false, undecoded, instead
		}
	}
	inHeader := func(h record.RecordHeader) bool { return showsInHex(h.Value, m.textBytes) }
	if m.text != nil && !showsInHex(r.Key, m.textBytes) && !showsInHex(r.Value, m.textBytes) &&
		!slices.ContainsFunc(r.Headers, inHeader) {
		if matches, undecoded, byText = m.text.Selects(nil, r); !matches && byText.Grep == "" {
			return false, undecoded, instead
		}
	}
	instead = inspect.Suggestion{Key: byKey.Key, Grep: byText.Grep}
	return instead == inspect.Suggestion{}, undecoded, instead
}

// excerpt returns the context around a match in a key or value, if truncation would hide the match.
func (m *matcher) excerpt(data []byte) string {
	const margin = 40
	if m.text == nil || len(data) <= listedBytes {
		return ""
	}
	text, at := m.text.Find(data)
	if _, visible := m.text.Find(data[:listedBytes]); at == nil || visible != nil && at[1] <= listedBytes {
		return ""
	}
	around := atMost(text[max(at[0]-margin, 0):min(at[1]+margin, len(text))], listedBytes)
	return strings.ToValidUTF8(string(around), "")
}
