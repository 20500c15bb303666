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

// SampleKey returns a record with a key, preferably from the end of a range, or nil. It reads only a few batches.
func SampleKey(fsys vfs.FS, t target.Target, cfg commitlog.Config, r Range) (sample *Record, _ error) {
	log, err := target.OpenForScan(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	from, to := r.Offsets(log)
	log.Close()
	starts := []int64{to - 1, to - 8} // the last offsets may be transaction markers
	if r.ToTime != nil {
		starts = append(starts, from)
	}
	for i := 0; i < len(starts) && sample == nil && err == nil; i++ {
		r.FromOffset, r.ToOffset = new(max(starts[i], from)), &to
		err = Cat(fsys, t, cfg, CatOptions{Range: r, Limit: 1}, func(one Record) error {
			if one.Key != nil {
				sample = &one
			}
			return nil
		})
	}
	return sample, err
}

// WhySkipped says why a lookup of [Term.IndexKeys] cannot find keys that are encoded like the sample's, or returns "".
// registry is nil if the search does not decode.
func (t *Term) WhySkipped(sample *Record, topic string, registry *schemas.Registry) string {
	var r record.Record
	for _, h := range sample.Headers {
		r.Headers = append(r.Headers, record.RecordHeader{Key: []byte(h.Key), Value: h.Value})
	}
	if registry == nil {
		if decodePart(new(schemas.Registry), topic, &r, schemas.KeyHeader, sample.Key) == nil {
			return ""
		}
		return "it appears to have a schema; add --decode"
	}
	d := decodePart(registry, topic, &r, schemas.KeyHeader, sample.Key)
	if d == nil {
		return ""
	} else if d.Error != "" {
		return d.Error
	}
	isObject := func(json []byte) bool { return bytes.HasPrefix(json, []byte("{")) }
	if isObject(d.JSON) && !slices.ContainsFunc(t.forms, func(f termVariant) bool { return isObject(f.data) }) {
		return fmt.Sprintf("it has fields; specify the whole key, as in %.200s, or search with --key", []byte(d.JSON))
	}
	k := registry.LookUpKey(topic, string(d.JSON))
	if k.Err == nil && !slices.ContainsFunc(k.Stored, func(key []byte) bool { return bytes.Equal(key, sample.Key) }) {
		return "its schema is not listed for the topic, or its encoding is unusual; search with --key"
	}
	return ""
}
