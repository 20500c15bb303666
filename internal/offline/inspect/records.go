package inspect

import (
	"bytes"
	"context"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// Header is one header of a record.
type Header struct {
	Key   Text `json:"key"`
	Value Text `json:"value"`
}

// Record is one record, together with the relevant fields of its batch.
type Record struct {
	Offset        int64    `json:"offset"`
	Timestamp     int64    `json:"timestamp"` // in ms; -1 if none
	TimestampType string   `json:"timestampType"`
	Key           Text     `json:"key"`
	Value         Text     `json:"value"`
	Headers       []Header `json:"headers,omitempty"`
	LeaderEpoch   int32    `json:"leaderEpoch"`
	ProducerID    int64    `json:"producerId"`        // -1 if none
	Control       string   `json:"control,omitempty"` // name of the control type, "" for data
	Transactional bool     `json:"transactional,omitempty"`
}

// copyRecord copies a record out of its iterator.
func copyRecord(h record.Header, r *record.Record) Record {
	v := borrowRecord(&h, r)
	v.Key, v.Value = bytes.Clone(v.Key), bytes.Clone(v.Value)
	for i, header := range v.Headers {
		v.Headers[i] = Header{Key: bytes.Clone(header.Key), Value: bytes.Clone(header.Value)}
	}
	return v
}

// borrowRecord returns a record whose bytes still belong to the iterator.
func borrowRecord(h *record.Header, r *record.Record) Record {
	v := Record{
		Offset: r.Offset, Timestamp: r.Timestamp, TimestampType: h.TimestampType().String(),
		Key: r.Key, Value: r.Value, LeaderEpoch: h.LeaderEpoch,
		Transactional: h.IsTransactional(), ProducerID: h.ProducerID,
	}
	for _, header := range r.Headers {
		v.Headers = append(v.Headers, Header{Key: header.Key, Value: header.Value})
	}
	if h.IsControl() {
		v.Control = "unknown"
		if kind, err := record.ParseControlKey(r.Key); err == nil {
			v.Control = kind.String()
		}
	}
	return v
}

// recordAt returns the first record at or after an offset, and false if there is none.
func recordAt(log *commitlog.Reader, offset int64) (Record, bool, error) {
	for b, err := range log.Batches(context.Background(), commitlog.Span{From: offset, To: log.EndOffset()}) {
		if err != nil {
			return Record{}, false, err
		}
		for r, err := range b.Records(record.IterOptions{}) {
			if err != nil {
				return Record{}, false, err
			}
			return copyRecord(b.Header, r), true, nil
		}
	}
	return Record{}, false, nil
}
