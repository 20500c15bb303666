package inspect

import (
	"bytes"
	"fmt"
	"slices"

	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// A SampledKey is a record that shows how the keys of a partition are encoded.
type SampledKey struct {
	Target        target.Target
	record.Record // without its value
}

// SampleEnds returns a record from the end of a range, preferably with a key, and with bothEnds also the first record.
// It reads only a few batches.
func SampleEnds(fsys vfs.FS, t target.Target, cfg commitlog.Config, r Range, bothEnds bool) ([]SampledKey, error) {
	log, err := target.OpenForScan(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	from, to := r.Offsets(log)
	log.Close()
	var samples []SampledKey
	read := func(start int64) {
		r.FromOffset = new(max(start, from))
		r.ToOffset = &to
		err = Cat(fsys, t, cfg, CatOptions{Range: r, Limit: 1}, func(rec Record) error {
			s := SampledKey{t, record.Record{Offset: rec.Offset, Key: rec.Key}}
			for _, h := range rec.Headers {
				s.Headers = append(s.Headers, record.RecordHeader{Key: []byte(h.Key), Value: h.Value})
			}
			samples = append(samples, s)
			return nil
		})
	}
	read(to - 1)
	if err == nil && !slices.ContainsFunc(samples, SampledKey.HasKey) {
		read(to - 8) // the last offsets may be transaction markers
	}
	if err == nil && (bothEnds || r.ToTime != nil && !slices.ContainsFunc(samples, SampledKey.HasKey)) {
		read(from)
	}
	return samples, err
}

// HasKey reports whether the key is not null.
func (s SampledKey) HasKey() bool { return s.Key != nil }

// Decode returns nil unless the key is in Confluent's wire format.
func (s SampledKey) Decode(registry *schemas.Registry) *schemas.Decoded {
	return decodePart(registry, schemas.Keys(s.Target.Topic), &s.Record)
}

// WhySkipped says why a lookup of [Term.IndexKeys] cannot find keys that are encoded like the sample's, or returns "".
// registry is nil if the search does not decode.
func (t *Term) WhySkipped(sample SampledKey, registry *schemas.Registry) string {
	if registry == nil {
		if sample.Decode(new(schemas.Registry)) == nil {
			return ""
		}
		return "it appears to have a schema; add --decode"
	}
	d := sample.Decode(registry)
	if d == nil || d.Error != "" {
		return ""
	}
	isObject := func(json []byte) bool { return bytes.HasPrefix(json, []byte("{")) }
	if isObject(d.JSON) && !slices.ContainsFunc(t.forms, func(f termVariant) bool { return isObject(f.data) }) {
		return fmt.Sprintf("it has fields; specify the whole key, as in %.200s, or search with --key", []byte(d.JSON))
	}
	return ""
}

// CheckLookup returns an error if a lookup of the stored forms of a key would not find keys like this one.
func (s SampledKey) CheckLookup(registry *schemas.Registry) error {
	d := s.Decode(registry)
	if d == nil || d.MaybeBinary {
		return nil
	}
	at := fmt.Sprintf("the key at offset %d of %s", s.Offset, s.Target.Name())
	if d.Error != "" {
		return fmt.Errorf("%s has a schema that a lookup cannot use: %s", at, d.Error)
	}
	k := registry.LookUpKey(s.Target.Topic, string(d.JSON), d)
	if k.Err == nil && !slices.ContainsFunc(k.Stored, func(key []byte) bool { return bytes.Equal(key, s.Key) }) {
		return fmt.Errorf("%s has an unusual encoding", at)
	}
	return nil
}
