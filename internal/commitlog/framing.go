package commitlog

import (
	"encoding/binary"
	"fmt"

	"tidemark/record"
)

// SingleBatch takes the one magic-2 batch out of what a produce request of a version sends for a partition. Bytes of
// a second batch that is not complete are dropped; a second batch is refused. The result aliases records. All errors
// are *AppendError.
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
	return reject(reason, "Produce requests with version %d %s", version, why)
}

// CheckFirst refuses records whose first entry has a size or a magic that cannot be, with ErrCorruptMessage. Kafka
// refuses a whole produce request for that, whatever its other partitions hold.
func CheckFirst(records []byte) error {
	_, _, err := nextEntry(records)
	return err
}

// The frame of an entry: 8 bytes offset, 4 bytes size of what follows, 4 bytes CRC or epoch, 1 byte magic.
const (
	frameBytes   = 12
	toMagicBytes = 17
	minEntrySize = 14 // of what follows the frame; the magics ask for more later
)

// nextEntry is the size in bytes and the magic of the entry that b starts with; 0 when it is not complete.
func nextEntry(b []byte) (size int, magic int8, err error) {
	if len(b) < frameBytes {
		return 0, 0, nil
	}
	n := int32(binary.BigEndian.Uint32(b[8:]))
	if n < minEntrySize {
		return 0, 0, reject(ErrCorruptMessage,
			"Record size %d is less than the minimum record overhead (%d)", n, minEntrySize)
	}
	if len(b) < toMagicBytes {
		return 0, 0, nil
	}
	if magic = int8(b[toMagicBytes-1]); magic < 0 || magic > 2 {
		return 0, 0, &AppendError{
			Reason: ErrCorruptMessage, OnWire: true,
			Text: fmt.Sprintf("Invalid magic found in record: %d", magic),
		}
	}
	if int64(n)+frameBytes > int64(len(b)) {
		return 0, 0, nil
	}
	return int(n) + frameBytes, magic, nil
}
