package objects

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/kafka/wire"
)

// The tags of the custom metadata.
const (
	remoteSizeTag = iota
	prefixTag
	nameTag
)

// customFields has the names of the tags in the settings.
var customFields = []string{remoteSizeTag: "REMOTE_SIZE", prefixTag: "OBJECT_PREFIX", nameTag: "OBJECT_KEY"}

// custom is what the plug-in can attach to a segment in the metadata topic.
type custom struct {
	storedBytes  int64 // of all three objects
	prefix, name string
}

func checkCustomFields(fields []string) error {
	for _, field := range fields {
		if !slices.Contains(customFields, field) {
			return fmt.Errorf("custom.metadata.fields.include has %q; choose from %s", field,
				strings.Join(customFields, ", "))
		}
	}
	return nil
}

// encode returns one section of tagged fields, or nil if no field is wanted.
func (c custom) encode(fields []string) []byte {
	if len(fields) == 0 {
		return nil
	}
	all := []wire.Tag{
		{Tag: remoteSizeTag, Data: wire.AppendVarlong(nil, c.storedBytes)},
		{Tag: prefixTag, Data: wire.AppendCompactString(nil, c.prefix)},
		{Tag: nameTag, Data: wire.AppendCompactString(nil, c.name)},
	}
	unwanted := func(t wire.Tag) bool { return !slices.Contains(fields, customFields[t.Tag]) }
	return wire.AppendTags(nil, slices.DeleteFunc(all, unwanted)...)
}

// parseCustom returns computed with the prefix and the name that data has. Bytes that are not the plug-in's change
// nothing: the computed keys hold the segment's id, so they cannot name the objects of another one.
func parseCustom(data []byte, computed custom) custom {
	if len(data) == 0 {
		return computed
	}
	c, r := computed, wire.NewReader(data)
	r.Tags(func(tag uint32, data []byte) {
		field := wire.NewReader(data)
		switch tag {
		case prefixTag:
			c.prefix = field.CompactString()
		case nameTag:
			c.name = field.CompactString()
		}
		if field.Err() != nil {
			r.Fail(field.Err())
		}
	})
	if r.Err() != nil {
		return computed
	}
	return c
}
