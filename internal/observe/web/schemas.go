package web

import (
	"context"
	"sync"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/storage/commitlog"
)

// registry follows the topic of a schema registry, from the first view of records on.
type registry struct {
	mu      sync.Mutex
	log     *commitlog.Reader
	next    int64 // the first offset that was not applied
	bytes   int
	schemas *schemas.Registry
}

// maxRegistryBytes limits the memory for schemas.
const maxRegistryBytes = 64 << 20

// loadSchemas reads the schemas that are new. If this node has none, records are shown as they are.
func (v *view) loadSchemas(ctx context.Context) {
	partitions := v.source.Partitions(schemas.Topic)
	if len(partitions) == 0 || partitions[0].Offline != nil {
		return
	}
	p, r := partitions[0], v.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log != p.Log {
		r.log, r.next, r.schemas, r.bytes = p.Log, 0, new(schemas.Registry), 0
	}
	scan := timeline.Scan{From: r.next, To: p.HighWatermark}
	scan.Memory = v.memory
	// After an error some schemas are missing, and each record that needs one says so.
	_ = timeline.EachRecord(ctx, p.Log, scan, func(one timeline.Record) bool {
		if r.bytes+len(one.Value) > maxRegistryBytes {
			return false
		}
		if r.next = one.Offset + 1; r.schemas.Apply(one.Key, one.Value) {
			r.bytes += len(one.Value)
		}
		return true
	})
	v.schemas = r.schemas
}

// decode returns a key or value, decoded if it has a schema. header names the header that may identify the schema.
func (v *view) decode(r timeline.Record, header string, data []byte, limit int) field {
	var d *schemas.Decoded
	if v.schemas != nil {
		var id []byte
		for _, one := range r.Headers {
			if string(one.Key) == header {
				id = one.Value
			}
		}
		d = v.schemas.Decode(v.topic, id, data)
	}
	if d == nil {
		return newField(data, limit)
	}
	if d.Error != "" {
		f := newField(data, limit)
		f.Remark = clip(d.Error, limit)
		return f
	}
	f := newField(d.JSON, limit)
	f.Format, f.Remark = d.Format, clip(d.Warning, limit)
	return f
}
