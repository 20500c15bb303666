package schemas

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
)

// Serializers can identify the schema in these headers instead of in a prefix of the data.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// The first byte of the wire format says whether a schema id or a GUID follows. The sizes include that byte.
const (
	magicID, sizeID     = 0, 5
	magicGUID, sizeGUID = 1, 17
)

// Decoded is a key or value that refers to a schema. Either JSON or Error is set.
type Decoded struct {
	SchemaID int32           `json:"schemaId,omitempty"`
	Format   string          `json:"format,omitempty"` // AVRO, PROTOBUF or JSON
	JSON     json.RawMessage `json:"json,omitempty"`   // on one line
	Error    string          `json:"error,omitempty"`
	Warning  string          `json:"warning,omitempty"` // why a part of JSON is not decoded
}

// A codec is a compiled schema.
type codec interface {
	// decode writes the data that follows the schema's id as JSON.
	decode(out *output, data []byte)
	// encode adds at least those encodings to e that decode turns into the key.
	encode(e *encoder, key jsonKey)
	// onlyField returns the name of the field if the schema describes a record with exactly one, or else "".
	onlyField() string
}

// Decode decodes a key or value of a topic. header is the value of the record's [KeyHeader] or [ValueHeader], or nil.
// The result is nil if the data is null or is not in the wire format.
func (r *Registry) Decode(topic string, header, data []byte) *Decoded {
	if data == nil {
		return nil
	}
	if len(header) > 0 {
		data = slices.Concat(header, data)
	}
	s, payload, err := r.schemaOf(topic, data, len(header) > 0)
	if s == nil {
		return nil
	}
	d := &Decoded{SchemaID: s.ID, Format: s.SchemaType}
	if err != nil {
		d.Error = err.Error()
		return d
	}
	out := newOutput(len(payload))
	if s.codec.decode(out, payload); out.err != nil {
		d.Error = fmt.Sprintf("the data does not match schema %d: %v", s.ID, out.err)
		return d
	}
	d.JSON = out.json
	if out.unknownType != "" {
		d.Warning = fmt.Sprintf("neither schema %d nor its references declare the type %.200q, so such values appear as "+
			"base64 or numbers", s.ID, out.unknownType)
	}
	return d
}

// NamesSchema reports whether data begins like the wire format. Other binary data can begin that way by chance.
func NamesSchema(data []byte) bool {
	return len(data) >= sizeID && data[0] == magicID && int32(binary.BigEndian.Uint32(data[1:])) > 0 ||
		len(data) >= sizeGUID && data[0] == magicGUID
}

// schemaOf returns the compiled schema that data refers to, or nil if data is not in the wire format.
func (r *Registry) schemaOf(topic string, data []byte, fromHeader bool) (s *schema, payload []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(data) >= sizeID && data[0] == magicID:
		id := int32(binary.BigEndian.Uint32(data[1:]))
		if id > 0 && r.byID[id] == nil {
			err = r.fetchByID(id)
		}
		// Small numbers from a LongSerializer look like id 0.
		if s, payload = choose(r.byID[id], topic), data[sizeID:]; s == nil && id > 0 {
			return &schema{ID: id}, nil, cmp.Or(err, fmt.Errorf("no schema has the id %d", id))
		}
	case len(data) >= sizeGUID && data[0] == magicGUID:
		guid := hex.EncodeToString(data[1:sizeGUID])
		if r.byGUID[guid] == nil {
			err = r.fetchByGUID(guid)
		}
		if s, payload = choose(r.byGUID[guid], topic), data[sizeGUID:]; s == nil && fromHeader {
			return &schema{}, nil, cmp.Or(err, fmt.Errorf("no schema has the GUID %s", guid))
		}
	}
	if s == nil {
		return nil, nil, nil
	}
	if err := r.compile(s); err != nil {
		return s, nil, fmt.Errorf("schema %d cannot be used: %w", s.ID, err)
	}
	return s, payload, nil
}
