package validation

import (
	"encoding/binary"
	"fmt"

	"tidemark/record"
)

// SingleBatch extracts the one magic-2 batch that a produce request may hold for a partition. It ignores an incomplete
// second batch and rejects a complete one. The result aliases records. Every error is an *Error.
func SingleBatch(records []byte, version int16) ([]byte, error) {
	size, magic, err := nextEntry(records)
	if err != nil {
		return nil, err
	}
	if size == 0 {
		return nil, rejectProduce(ErrInvalidRecord, version, "must have at least one record batch per partition")
	}
	if magic != 2 {
		return nil, rejectProduce(ErrInvalidRecord, version,
			"are only allowed to contain record batches with magic version 2")
	}
	batch := records[:size:size]
	if size >= record.HeaderSize && version < 7 && record.Batch(batch).Codec() == record.Zstd {
		return nil, rejectProduce(ErrUnsupportedCodec, version, "are not allowed to use ZStandard compression")
	}
	more, _, err := nextEntry(records[size:])
	if err != nil {
		return nil, err
	}
	if more > 0 {
		return nil, rejectProduce(ErrInvalidRecord, version,
			"are only allowed to contain exactly one record batch per partition")
	}
	return batch, nil
}

func rejectProduce(reason error, version int16, why string) error {
	return Reject(reason, "Produce requests with version %d %s", version, why)
}

// CheckFirst returns ErrCorruptMessage if the first entry has an impossible size or magic. Kafka rejects the whole
// produce request in that case, including its other partitions.
func CheckFirst(records []byte) error {
	_, _, err := nextEntry(records)
	return err
}

// An entry starts with its offset (8 bytes), the size of the rest (4), a CRC or epoch (4) and the magic (1).
const (
	frameBytes   = 12
	toMagicBytes = 17
	minEntrySize = 14 // minimum value of the size field; the stricter limit for each magic is checked later
)

// nextEntry returns the size and magic of the first entry in b. The size is 0 if the entry is incomplete.
func nextEntry(b []byte) (size int, magic int8, err error) {
	if len(b) < frameBytes {
		return 0, 0, nil
	}
	n := int32(binary.BigEndian.Uint32(b[8:]))
	if n < minEntrySize {
		return 0, 0, Reject(ErrCorruptMessage,
			"Record size %d is less than the minimum record overhead (%d)", n, minEntrySize)
	}
	if len(b) < toMagicBytes {
		return 0, 0, nil
	}
	if magic = int8(b[toMagicBytes-1]); magic < 0 || magic > 2 {
		return 0, 0, &Error{
			Reason: ErrCorruptMessage, OnWire: true,
			Text: fmt.Sprintf("Invalid magic found in record: %d", magic),
		}
	}
	if int64(n)+frameBytes > int64(len(b)) {
		return 0, 0, nil
	}
	return int(n) + frameBytes, magic, nil
}
