package producerstate

import (
	"fmt"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// BatchOf extracts the fields that the producer state needs. It reads entry only for a control batch, and fails
// if the control record is malformed.
func BatchOf(h record.Header, entry []byte) (Batch, error) {
	b := Batch{
		ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch,
		BaseSequence: h.BaseSequence, LastSequence: h.LastSequence(),
		BaseOffset: h.BaseOffset, LastOffset: h.LastOffset, MaxTimestamp: h.MaxTimestamp,
		Transactional: h.IsTransactional(), Control: h.IsControl(),
	}
	if !b.Control || h.ProducerID < 0 {
		return b, nil
	}
	var err error
	b.Marker, err = parseMarker(entry)
	return b, err
}

// parseMarker decodes the transaction marker in a control batch. It returns nil if compaction removed the record.
func parseMarker(entry []byte) (*Marker, error) {
	for r, err := range batchlog.Records(entry, record.IterOptions{}) {
		if err != nil {
			return nil, err
		}
		return markerOf(r)
	}
	return nil, nil
}

func markerOf(r *record.Record) (*Marker, error) {
	kind, message, err := record.ParseControl(r.Key, r.Value)
	if err != nil {
		return nil, err
	}
	end, ok := message.(record.EndTxn)
	if !ok {
		return nil, fmt.Errorf("a control record of type %v has a producer id", kind)
	}
	return &Marker{
		Abort: kind == record.ControlAbort, CoordinatorEpoch: end.CoordinatorEpoch, Timestamp: r.Timestamp,
	}, nil
}
