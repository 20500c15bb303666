package inspect

import (
	"fmt"
	"slices"

	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// DecodedRecord is a record with its decoded key and value. Each is nil unless it is in Confluent's wire format.
type DecodedRecord struct {
	Record
	DecodedKey   *schemas.Decoded `json:"decodedKey,omitempty"`
	DecodedValue *schemas.Decoded `json:"decodedValue,omitempty"`
}

// Readable returns the record with JSON in place of the key and the value, as far as they could be decoded.
func (r DecodedRecord) Readable() Record {
	if r.DecodedKey != nil && r.DecodedKey.Error == "" {
		r.Key = Text(r.DecodedKey.JSON)
	}
	if r.DecodedValue != nil && r.DecodedValue.Error == "" {
		r.Value = Text(r.DecodedValue.JSON)
	}
	return r.Record
}

// LoadSchemas reads the partition of a schema registry. It reports damage to warn and skips it.
func LoadSchemas(fsys vfs.FS, t target.Target, cfg commitlog.Config, warn func(string)) (*schemas.Registry, error) {
	registry, found := new(schemas.Registry), false
	err := Cat(fsys, t, cfg, CatOptions{Warn: warn}, func(r Record) error {
		found = registry.Apply(r.Key, r.Value) || found
		return nil
	})
	if err == nil && !found {
		warn(t.Dir + " holds no schemas")
	}
	return registry, err
}

// CatDecoded is like [Cat], but decodes the records unless registry is nil. Keys and Grep apply to the decoded form.
// Warn receives the first record for each reason why decoding fails or is incomplete.
func CatDecoded(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	each func(DecodedRecord) error) error {
	if registry == nil {
		return Cat(fsys, t, cfg, o, func(r Record) error { return each(DecodedRecord{Record: r}) })
	}
	d := recordDecoder{registry: registry, target: t, warn: o.Warn, warned: map[string][]string{}}
	filter := &catter{o: o}
	o.Keys, o.Grep, o.Limit = nil, nil, 0
	return Cat(fsys, t, cfg, o, func(r Record) error {
		decoded := DecodedRecord{r, d.decode(r, "key", schemas.KeyHeader, r.Key),
			d.decode(r, "value", schemas.ValueHeader, r.Value)}
		r = decoded.Readable()
		if !filter.wanted(&record.Record{Key: r.Key, Value: r.Value, Headers: r.storedHeaders()}) {
			return nil
		}
		err := each(decoded)
		if filter.given++; err == nil && filter.given == filter.o.Limit {
			return errStop
		}
		return err
	})
}

// maxDecodeWarnings applies to each partition. Binary data that starts with a zero can name any number of schemas.
const maxDecodeWarnings = 10

type recordDecoder struct {
	registry *schemas.Registry
	target   target.Target
	warn     func(string)
	warned   map[string][]string // the reasons, by outcome
}

func (d recordDecoder) decode(r Record, part, headerName string, data []byte) *schemas.Decoded {
	if r.Control != "" {
		return nil
	}
	var header []byte
	for _, h := range r.Headers {
		if string(h.Key) == headerName {
			header = h.Value
		}
	}
	v := d.registry.Decode(d.target.Topic, header, data)
	if v != nil {
		d.report(r, part, "not decoded", v.Error)
		d.report(r, part, "only partly decoded", v.Warning)
	}
	return v
}

func (d recordDecoder) report(r Record, part, outcome, reason string) {
	if reason == "" || d.warn == nil || slices.Contains(d.warned[outcome], reason) ||
		len(d.warned[outcome]) >= maxDecodeWarnings {
		return
	}
	d.warned[outcome] = append(d.warned[outcome], reason)
	d.warn(fmt.Sprintf("%s: the %s at offset %d and others like it are %s: %s",
		d.target.Name(), part, r.Offset, outcome, reason))
}

func (r Record) storedHeaders() []record.RecordHeader {
	headers := make([]record.RecordHeader, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = record.RecordHeader{Key: h.Key, Value: h.Value}
	}
	return headers
}
