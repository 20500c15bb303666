package web

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
)

// terms holds the search terms. They may contain personal data, so they must never be logged.
type terms struct {
	Key    string // a regular expression, as for "log cat --key"
	Text   string // matched against the key, the value and the headers
	Regexp bool   // Text is a regular expression, as for "log cat --grep"

	KeyEquals string // a whole key
	KeyFormat string // how KeyEquals is written

	Headers   []string `json:",omitempty"` // as for "log cat --header"
	Producers string   `json:",omitempty"` // as for "log cat --producer"
	Invert    bool     `json:",omitempty"`
	Committed bool     `json:",omitempty"` // as for "log cat --isolation read_committed"
}

// The values of the parameter "key-format".
const (
	keyText    = ""        // as for "log cat --key-equals"
	keyHex     = "hex"     // as for "log cat --key-hex"
	keyDecoded = "decoded" // as for "log cat --key-equals --decode"
)

// The values of the parameter "isolation".
const (
	readCommitted   = "read_committed"
	readUncommitted = "read_uncommitted"
)

// parseTerms returns usable terms also with an error, so that the form can show them.
func parseTerms(values url.Values) (terms, error) {
	isolation := cmp.Or(values.Get("isolation"), readCommitted)
	t := terms{Key: values.Get("key"), Text: values.Get("text"), Regexp: values.Has("regexp"),
		KeyEquals: values.Get("key-equals"), KeyFormat: values.Get("key-format"), Producers: values.Get("producer"),
		Headers: slices.DeleteFunc(slices.Clone(values["header"]), func(text string) bool { return text == "" }),
		Invert:  values.Has("invert"), Committed: isolation != readUncommitted}
	if isolation != readCommitted && isolation != readUncommitted {
		return t, fmt.Errorf("the isolation must be %s or %s", readCommitted, readUncommitted)
	}
	return t, nil
}

// parameters is the inverse of parseTerms, as key-value pairs for [view.chartURL].
func (t terms) parameters() []string {
	pairs := []string{"key", t.Key, "text", t.Text, "key-equals", t.KeyEquals, "key-format", t.KeyFormat,
		"producer", t.Producers}
	for _, text := range t.Headers {
		pairs = append(pairs, "header", text)
	}
	if t.Regexp {
		pairs = append(pairs, "regexp", "1")
	}
	if t.Invert {
		pairs = append(pairs, "invert", "1")
	}
	if !t.Committed {
		pairs = append(pairs, "isolation", readUncommitted)
	}
	return pairs
}

func (t terms) filterContent() bool {
	return t.Key+t.KeyEquals+t.Text+t.Producers != "" || len(t.Headers) > 0
}

// needSchemas reports whether a term applies to decoded data.
func (t terms) needSchemas() bool {
	return t.Key+t.Text != "" || t.KeyEquals != "" && t.KeyFormat == keyDecoded
}

// grep returns Text as a regular expression.
func (t terms) grep() string {
	if t.Regexp {
		return t.Text
	}
	if re, err := regexp.Compile(t.Text); err == nil {
		if literal, whole := re.LiteralPrefix(); whole && literal == t.Text && !strings.Contains(t.Text, `": `) {
			return t.Text // needless escapes would hide a notation of binary data
		}
	}
	// Text copied from pretty-printed JSON may have an extra space after each colon.
	return strings.ReplaceAll(regexp.QuoteMeta(t.Text), `": `, `": ?`)
}

// matcher applies search terms to the records of a topic.
type matcher struct {
	inspect.Selector
	storedKeys [][]byte // if set, every match has one of these keys, so the key index applies
}

// matcher selects what the flags from [terms.addFlags] select. registry may be nil.
func (t terms) matcher(topic string, registry *schemas.Registry, warn func(string)) (*matcher, error) {
	if !t.needSchemas() {
		registry = nil
	}
	c, err := t.conditions(warn)
	if err != nil {
		return nil, err
	}
	m, decodesKey := new(matcher), registry != nil && t.KeyFormat == keyDecoded
	switch {
	case c.WholeKey != nil && decodesKey:
		c.WholeKey = c.WholeKey.WithEncodings(registry.LookUpKey(topic, t.KeyEquals))
	case c.WholeKey != nil && registry != nil && t.KeyFormat == keyText:
		c.WholeKey = inspect.NewStoredKeyTerm([]byte(t.KeyEquals))
	}
	if c.OneKey() && !decodesKey {
		m.storedKeys = c.WholeKey.IndexKeys(false)
	}
	m.Selector = inspect.NewSelector(topic, c, registry)
	return m, nil
}

const maxHeaderTerms = 8

func (t terms) check() error {
	for _, text := range append([]string{t.Key, t.Text, t.Producers}, t.Headers...) {
		if len(text) > maxParameter {
			return fmt.Errorf("a search term is longer than %d bytes", maxParameter)
		}
		if !utf8.ValidString(text) { // JSON would change it on the way to other brokers
			return errors.New("a search term is not valid UTF-8; write it in hex, as in 0x00c8")
		}
	}
	switch {
	case len(t.Headers) > maxHeaderTerms:
		return fmt.Errorf("a search takes at most %d headers", maxHeaderTerms)
	case t.Invert && !t.filterContent():
		return errors.New("inverting needs a key, a text, a header or a producer; it does not negate the time range")
	}
	return nil
}

func (t terms) conditions(warn func(string)) (c inspect.Conditions, err error) {
	if err := t.check(); err != nil {
		return c, err
	}
	c.Invert = t.Invert
	if t.KeyEquals != "" {
		if c.WholeKey, err = t.exactKey(warn); err != nil {
			return c, err
		}
	}
	if t.Key != "" {
		term, err := inspect.NewPatternTerm(t.Key, compile, warn)
		if err != nil {
			return c, fmt.Errorf(`the key is not a usable regular expression (%w); \Q…\E quotes any text`, err)
		}
		c.Keys = append(c.Keys, term)
	}
	if t.Text != "" {
		term, err := inspect.NewPatternTerm(t.grep(), compile, warn)
		if err != nil {
			return c, fmt.Errorf("the text cannot be searched for: %w", err)
		}
		c.Greps = append(c.Greps, term)
	}
	for _, text := range t.Headers {
		if name, _, found := strings.Cut(text, ": "); found && !strings.Contains(name, "=") {
			return c, errors.New("separate the name and the value of a header with =")
		}
		c.Headers = append(c.Headers, inspect.ParseHeader(text))
	}
	if t.Producers != "" {
		c.Producers, err = inspect.ParseProducers(t.Producers)
	}
	return c, err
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
	}
	return inspect.NewKeyTerm(t.KeyEquals, warn), nil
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

// excerpt returns the context around a match in a key or value, if truncation would hide the match.
func (m *matcher) excerpt(data []byte) string {
	const margin = 40
	if len(data) <= listedBytes {
		return ""
	}
	text, at := m.Find(data)
	if _, visible := m.Find(data[:listedBytes]); at == nil || visible != nil && at[1] <= listedBytes {
		return ""
	}
	around := atMost(text[max(at[0]-margin, 0):min(at[1]+margin, len(text))], listedBytes)
	return strings.ToValidUTF8(string(around), "")
}
