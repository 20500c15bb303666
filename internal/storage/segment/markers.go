package segment

import (
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// MarkerBytes is the size of a batch with a transaction marker.
const MarkerBytes = 78

// IsCorruptMarker reports whether a batch that may be a marker has a wrong checksum. It would pass for a commit or for
// data, and so confirm an index that was derived without it.
func IsCorruptMarker(h record.Header, load func() ([]byte, error)) bool {
	if !h.IsControl() && (h.SizeBytes != MarkerBytes || h.BaseSequence >= 0 || !h.HasProducerID()) {
		return false
	}
	batch, err := load()
	return err == nil && !record.ValidCRC(batch)
}

// IsAbort reports whether a batch is a producer's abort marker. A batch that cannot be decoded is not.
func IsAbort(h record.Header, load func() ([]byte, error)) (bool, error) {
	if !h.IsControl() || !h.HasProducerID() {
		return false, nil
	}
	batch, err := load()
	if err != nil {
		return false, err
	}
	for r, err := range batchlog.Records(batch, record.IterOptions{}) {
		if err == nil {
			kind, err := record.ParseControlKey(r.Key)
			return err == nil && kind == record.ControlAbort, nil
		}
	}
	return false, nil
}
