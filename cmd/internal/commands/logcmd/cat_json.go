package logcmd

import (
	"bytes"
	"slices"
	"strconv"

	"tidemark/cmd/internal/output/console"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
)

// catPartition holds the fields that precede those of the record in a line of JSON.
type catPartition struct {
	Type      string `json:"type"` // "record"
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// jsonFormat returns a format that writes the same bytes as encoding/json does for the fields of catPartition and of
// the record, without its reflection and its second pass over each value.
func jsonFormat(t target.Target) inspect.Format {
	head, _ := appendJSON(nil, catPartition{"record", t.Topic, t.Partition}) // strings and numbers cannot fail
	head = bytes.TrimSuffix(head, []byte("}"))
	return func(out []byte, r *inspect.DecodedRecord) ([]byte, error) {
		tail, err := appendDecoded(nil, `,"decodedKey":`, r.DecodedKey)
		if err == nil {
			tail, err = appendDecoded(tail, `,"decodedValue":`, r.DecodedValue)
		}
		if err != nil {
			return out, err
		}
		out = growForLargeRecord(out, &r.Record, len(head)+len(tail))
		out = appendRecordFields(append(out, head...), &r.Record)
		if r.Aborted {
			out = append(out, `,"aborted":true`...)
		}
		return append(append(out, tail...), "}\n"...), nil
	}
}

func appendRecordFields(out []byte, r *inspect.Record) []byte {
	out = strconv.AppendInt(append(out, `,"offset":`...), r.Offset, 10)
	out = strconv.AppendInt(append(out, `,"timestamp":`...), r.Timestamp, 10)
	out = appendName(append(out, `,"timestampType":`...), r.TimestampType)
	out = appendKeyAndValue(append(out, ','), r.Key, r.Value)
	separator := `,"headers":[{`
	for _, h := range r.Headers {
		out = appendKeyAndValue(append(out, separator...), h.Key, h.Value)
		separator = "},{"
	}
	if len(r.Headers) > 0 {
		out = append(out, "}]"...)
	}
	out = strconv.AppendInt(append(out, `,"leaderEpoch":`...), int64(r.LeaderEpoch), 10)
	out = strconv.AppendInt(append(out, `,"producerId":`...), r.ProducerID, 10)
	if r.Control != "" {
		out = appendName(append(out, `,"control":`...), r.Control)
	}
	if r.Transactional {
		out = append(out, `,"transactional":true`...)
	}
	return out
}

// appendName appends the name of a constant, which needs no escapes.
func appendName(out []byte, name string) []byte {
	return append(append(append(out, '"'), name...), '"')
}

func appendKeyAndValue(out []byte, key, value inspect.Text) []byte {
	out = key.AppendJSON(append(out, `"key":`...))
	return value.AppendJSON(append(out, `,"value":`...))
}

func appendDecoded(out []byte, field string, d *schemas.Decoded) ([]byte, error) {
	if d == nil {
		return out, nil
	}
	return appendJSON(append(out, field...), d)
}

func appendJSON(out []byte, v any) ([]byte, error) {
	b := bytes.NewBuffer(out)
	err := console.WriteJSON(b, v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// growForLargeRecord measures a large record first, because growing out in steps would allocate several times its size.
func growForLargeRecord(out []byte, r *inspect.Record, otherBytes int) []byte {
	const largeBytes, maxFieldBytes = 32 << 10, 512
	stored := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		stored += len(h.Key) + len(h.Value)
	}
	if stored < largeBytes {
		return out
	}
	size := otherBytes + maxFieldBytes + r.Key.MaxJSONSize() + r.Value.MaxJSONSize()
	for _, h := range r.Headers {
		size += len(`{"key":,"value":},`) + h.Key.MaxJSONSize() + h.Value.MaxJSONSize()
	}
	return slices.Grow(out, size)
}
