package schemas

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"tidemark/internal/kafka"
	"tidemark/record"
)

// Serializers can identify the schema in these headers instead of in a prefix of the data.
const (
	keyHeader   = "__key_schema_id"
	valueHeader = "__value_schema_id"
)

// The first byte of the wire format says whether a schema id or a GUID follows. The sizes include that byte.
const (
	magicID, sizeID     = 0, 5
	magicGUID, sizeGUID = 1, 17
)

// A Part is either the keys or the values of a topic.
type Part struct {
	topic string
	isKey bool
}

// Keys returns the part for the keys of a topic.
func Keys(topic string) Part { return Part{topic, true} }

// Values returns the part for the values of a topic.
func Values(topic string) Part { return Part{topic, false} }

// Name returns "key" or "value".
func (p Part) Name() string {
	if p.isKey {
		return "key"
	}
	return "value"
}

// subject returns the subject under the default naming strategy.
func (p Part) subject() string { return p.topic + "-" + p.Name() }

func (p Part) headerName() string {
	if p.isKey {
		return keyHeader
	}
	return valueHeader
}

// Data returns the key or the value of a record.
func (p Part) Data(r *record.Record) []byte {
	if p.isKey {
		return r.Key
	}
	return r.Value
}

// Header returns the value of the header that identifies the schema, or nil.
func (p Part) Header(r *record.Record) (value []byte) {
	for _, h := range r.Headers {
		if string(h.Key) == p.headerName() {
			value = h.Value
		}
	}
	return value
}

// identifier is how a record refers to its schema. One of the fields is set.
type identifier struct {
	id   int32
	guid string // in hex, without dashes
}

func (i identifier) String() string {
	if i.guid != "" {
		return "GUID " + i.guid
	}
	return fmt.Sprint("id ", i.id)
}

// isUsualID reports whether the id is small. Registries count from 1 or 100,001, whereas random bytes give huge ids.
func (i identifier) isUsualID() bool { return i.id > 0 && i.id < 1<<20 }

func parsePrefix(data []byte) (_ identifier, payload []byte, ok bool) {
	switch {
	case len(data) >= sizeID && data[0] == magicID:
		return identifier{id: int32(binary.BigEndian.Uint32(data[1:]))}, data[sizeID:], true
	case len(data) >= sizeGUID && data[0] == magicGUID:
		return identifier{guid: hex.EncodeToString(data[1:sizeGUID])}, data[sizeGUID:], true
	}
	return identifier{}, nil, false
}

// isValid is false for id 0, which is how small numbers from a LongSerializer begin, and for negative ids.
func (i identifier) isValid() bool { return i.id > 0 || i.guid != "" }

// NamesSchema reports whether data begins like the wire format. Other binary data can begin that way by chance.
func NamesSchema(data []byte) bool {
	name, _, _ := parsePrefix(data)
	return name.isValid()
}

// LooksEncoded is a stricter test than [NamesSchema], which other binary data rarely passes. It rejects keys whose size
// is a multiple of four bytes, as that of numbers, UUIDs and hashes is.
func (p Part) LooksEncoded(header, data []byte) bool {
	if len(header) > 0 {
		return data != nil
	}
	name, _, _ := parsePrefix(data)
	return name.isUsualID() && (!p.isKey || len(data)%4 != 0) && !kafka.IsInternalTopic(p.topic)
}
