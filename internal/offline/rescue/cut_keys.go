package rescue

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// A key that consists of a single Protobuf enum is detected only with --decode.

// keyMatcher compares the keys of one topic with those that the user gave.
type keyMatcher struct {
	part     schemas.Part
	plain    bool              // no key has a schema
	registry *schemas.Registry // nil if the user did not ask for decoding
	keys     [][]byte
	texts    []string     // the wanted keys as text, to match a single field
	values   []jsonLeaves // the wanted keys that are JSON or decode to it

	lookalikes [][]byte
}

// keyVerdict is the result of a comparison.
type keyVerdict struct {
	match   bool
	decoded *schemas.Decoded // nil unless the key was decoded
	// If the key does not match but might be one that the user meant, kind is the kind of warning, and reason gives the
	// cause and the remedy.
	kind, reason string
}

// undecoded is the kind of warning for keys that refer to a schema and were not compared.
const undecoded = "undecoded"

// lookalike is the kind of warning for [CutOptions.Lookalikes].
const lookalike = "other-notation"

func newKeyMatcher(topic string, o CutOptions) *keyMatcher {
	m := &keyMatcher{part: schemas.Keys(topic), plain: o.PlainKeys || kafka.IsInternalTopic(topic), registry: o.Schemas,
		keys: o.Keys, lookalikes: o.Lookalikes}
	for _, key := range o.Keys {
		if m.registry != nil {
			if d := m.registry.Decode(m.part, nil, key); d != nil && d.Error == "" {
				key = d.JSON
			}
		}
		m.texts = append(m.texts, string(key))
		if value, ok := parseJSON(key); ok {
			m.values = append(m.values, value)
		}
	}
	return m
}

func (m *keyMatcher) classify(r *record.Record) keyVerdict {
	v := m.compare(r)
	if !v.match && filter.HasKey(m.lookalikes, r) {
		v.kind, v.reason = lookalike, "not removed, because --key is taken literally and this key only looks the same "+
			"when printed; to remove it, specify --key-base64 "+shell.Quote(base64.StdEncoding.EncodeToString(r.Key))
	}
	return v
}

func (m *keyMatcher) compare(r *record.Record) keyVerdict {
	v := keyVerdict{match: len(m.keys) == 0 || filter.HasKey(m.keys, r)}
	if m.plain || r.Key == nil {
		return v
	}
	header := m.part.Header(r)
	if m.registry != nil {
		v.decoded = m.registry.Decode(m.part, header, r.Key)
	}
	switch d := v.decoded; {
	case v.match:
	case m.registry == nil && (len(header) > 0 || schemas.NamesSchema(r.Key)):
		v.kind, v.reason = undecoded, "in a schema registry's wire format, so not compared; add --decode, or "+
			"--plain-keys if the topic has no schema"
	case d != nil:
		m.classifyDecoded(&v)
	}
	return v
}

// classifyDecoded matches the whole key, or its only value. One of several values does not identify the key: the number
// 17 may be a customer in one field and a shop in another.
func (m *keyMatcher) classifyDecoded(v *keyVerdict) {
	key, ok := parseJSON(v.decoded.JSON)
	holds := false
	for _, value := range key {
		holds = holds || slices.Contains(m.texts, value)
	}
	switch problem := cmp.Or(v.decoded.Error, v.decoded.Warning); {
	case holds && len(key) == 1, ok && slices.ContainsFunc(m.values, key.equals):
		v.match = true
	case problem != "":
		v.kind, v.reason = undecoded,
			"not decoded, so not compared: "+problem+"; specify the right --schemas, or select such records with --offset"
	case holds || slices.ContainsFunc(m.values, key.includes):
		v.kind, v.reason = "part-of-key", fmt.Sprintf("not removed, because only some of the fields match; specify the "+
			"whole key with --key: %.200q", []byte(v.decoded.JSON))
	}
}

// jsonLeaves holds the strings, numbers and booleans of a JSON value by path. It drops nulls and quotes, because they
// vary with the schema: a new version adds optional fields, and Protobuf's 64-bit numbers appear as strings.
type jsonLeaves map[string]string

// parseJSON keeps numbers as they are written, because a float64 cannot tell large ids apart.
func parseJSON(text []byte) (l jsonLeaves, ok bool) {
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if !json.Valid(text) || d.Decode(&value) != nil {
		return nil, false
	}
	l = jsonLeaves{}
	l.add("", value)
	return l, true
}

func (l jsonLeaves) add(path string, value any) {
	switch value := value.(type) {
	case nil:
	case []any:
		for i, item := range value {
			l.add(path+"["+strconv.Itoa(i)+"]", item)
		}
	case map[string]any:
		for name, item := range value {
			l.add(path+strconv.Quote(name), item)
		}
	default:
		l[path] = fmt.Sprint(value)
	}
}

func (l jsonLeaves) equals(other jsonLeaves) bool { return maps.Equal(l, other) }

func (l jsonLeaves) includes(part jsonLeaves) bool {
	for path, value := range part {
		if own, ok := l[path]; !ok || own != value {
			return false
		}
	}
	return len(part) > 0
}

// skippedKeys counts the keys of one log that got a warning of one kind.
type skippedKeys struct {
	kind, reason string // the reason applies to the first key
	first, count int64
}

// skippedKeysByKind is in the order in which the kinds first appeared.
type skippedKeysByKind []skippedKeys

func (l *skippedKeysByKind) add(later skippedKeys) {
	if i := slices.IndexFunc(*l, func(d skippedKeys) bool { return d.kind == later.kind }); i >= 0 {
		(*l)[i].count += later.count
		return
	}
	*l = append(*l, later)
}
