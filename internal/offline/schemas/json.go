package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"
)

// jsonSchema holds the parts of a JSON Schema that a key search uses.
type jsonSchema struct {
	Type       any
	Properties map[string]json.RawMessage
}

func compileJSON(text string) codec {
	s := new(jsonSchema)
	_ = json.Unmarshal([]byte(text), s) // any other schema counts as allowing all values
	return s
}

// decode compacts the data without validating it against the schema.
func (*jsonSchema) decode(out *output, data []byte) {
	var line bytes.Buffer
	if json.Compact(&line, data) != nil || !utf8.Valid(data) {
		out.fail(errors.New("it is not JSON"))
	}
	out.json = line.Bytes()
}

func (s *jsonSchema) encode(e *encoder, key jsonKey) {
	kind := as[string](s.Type)
	structured := kind == "object" || kind == "array"
	switch key.value.(type) {
	case map[string]any, []any:
		if structured || kind == "" {
			e.giveUp("JSON that may contain spaces")
		}
	default:
		if !structured {
			e.add("", []string{key.text, key.text + "\n"})
		}
	}
}

func (s *jsonSchema) onlyField() string {
	for name := range s.Properties {
		if len(s.Properties) == 1 {
			return name
		}
	}
	return ""
}
