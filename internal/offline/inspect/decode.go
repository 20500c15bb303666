package inspect

import (
	"context"
	"errors"
	"fmt"

	"tidemark/internal/human"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// Values that are plain 64-bit numbers can resemble the wire format, and then count as undecoded.

// DecodedRecord is a record with its decoded key and value. Each is nil unless it is in Confluent's wire format.
type DecodedRecord struct {
	Record
	Aborted      bool             `json:"aborted,omitempty"` // set only with [CatOptions.MarkAborted]
	DecodedKey   *schemas.Decoded `json:"decodedKey,omitempty"`
	DecodedValue *schemas.Decoded `json:"decodedValue,omitempty"`
}

// LoadSchemas reads the partition of a schema registry, and continues after [schemas.Registry.Expire]. It calls open
// for each read, and reports corruption and later failures to warn.
func LoadSchemas(fsys vfs.FS, open func() (target.Target, commitlog.Config, error), warn func(string),
) (*schemas.Registry, error) {
	var next *int64
	found := false
	read := func(apply func(key, value []byte) bool) (target.Target, error) {
		t, cfg, err := open()
		if err != nil {
			return t, err
		}
		return t, Cat(fsys, t, cfg, CatOptions{Range: Range{FromOffset: next}, Warn: warn}, func(r Record) error {
			found, next = apply(r.Key, r.Value) || found, new(r.Offset+1)
			return nil
		})
	}
	registry, failing := new(schemas.Registry), false
	t, err := read(registry.Apply)
	if err == nil && !found {
		warn(t.Dir + " contains no schemas")
	}
	registry.Follow(func(apply func(key, value []byte) bool) {
		_, err := read(apply)
		if err != nil && !failing && !errors.Is(err, context.Canceled) {
			warn(fmt.Sprint("cannot check for new schemas: ", err))
		}
		failing = err != nil
	})
	return registry, err
}

func decodePart(registry *schemas.Registry, p schemas.Part, r *record.Record) *schemas.Decoded {
	return registry.Decode(p, p.Header(r), p.Data(r))
}

// decodedOrRaw returns the JSON of a key or value if it could be decoded, and else the stored bytes.
func decodedOrRaw(stored []byte, d *schemas.Decoded) []byte {
	if d == nil || d.Error != "" {
		return stored
	}
	return d.JSON
}

// A decodeFailure says why the key or value of a record is not decoded, or only in part.
type decodeFailure struct {
	offset                int64
	part, outcome, reason string
	maybeBinary           bool
}

func (f decodeFailure) text(t target.Target) string {
	return fmt.Sprintf("%s: the %s at offset %d and others like it are %s: %s", t.Name(), f.part, f.offset, f.outcome,
		f.reason)
}

// maxDecodeWarnings limits the warnings about the keys of a partition, and separately those about its values.
const maxDecodeWarnings = 10

// decodeFailures holds the first failure for each reason.
type decodeFailures []decodeFailure

// add reports whether the failure should produce a warning. Among failures with the same part and outcome, each reason
// does so once, up to maxDecodeWarnings. Data that may just be binary gets only one warning.
func (all *decodeFailures) add(f decodeFailure) bool {
	alike := 0
	for _, known := range *all {
		if known.part != f.part || known.outcome != f.outcome || known.maybeBinary != f.maybeBinary {
			continue
		}
		if alike++; known.reason == f.reason || f.maybeBinary || alike == maxDecodeWarnings {
			return false
		}
	}
	*all = append(*all, f)
	return true
}

// undecodedRecords counts the records that a filter has dropped, but that might match if they could be decoded.
type undecodedRecords struct {
	count    int64
	from, to int64  // they are among the offsets [from, to)
	reason   string // for the first one
}

func (u *undecodedRecords) add(offset int64, reason string) {
	if u.count++; u.count == 1 || offset < u.from {
		u.from = offset
		u.reason = reason
	}
	u.to = max(u.to, offset+1)
}

func (u *undecodedRecords) covers(offset int64) bool { return u.from <= offset && offset < u.to }

func (u *undecodedRecords) omission(t target.Target) target.Omission {
	x := t.OmitOffsets(target.Undecoded, u.from, u.to, "matches may be missing, because %s could not be decoded; the "+
		"first is at offset %d: %s", human.TerminalStyle.Count(u.count, "record"), u.from, u.reason)
	x.Records = u.count
	return x
}
