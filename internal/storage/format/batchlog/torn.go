package batchlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"tidemark/record"
)

// A torn write is one that had not completely reached the disk when the power failed. Later writes can be on the disk
// although earlier ones are not, so it need not be at the end of the log. If the disk zeroes a sector after a sync,
// that looks like a torn write until the next checkpoint covers it. So does a wrong length if all later batches of the
// segment are corrupt too.

// SectorBytes is the smallest unit that a disk writes atomically.
const SectorBytes = 512

// maxRestoreBytes limits the memory for telling a flipped bit from a torn write.
const maxRestoreBytes = 16 << 20

// BadRange is a part of a .log file that holds no intact batch.
type BadRange struct {
	Log      io.ReaderAt // must not return zeros for unreadable sectors
	Size     int64       // of the file
	Pos, End int64       // the bytes [Pos, End)
	Offset   int64       // the offset after the previous batch
}

// IsTorn reports whether the range looks like a write that reached the disk only in part: the file ends inside a batch,
// or a sector holds only zeros. Records can contain zeros, and a length can be corrupt, so a batch that [RestoreBatch]
// can restore is not torn. The caller must rule out that the range was synced.
func (b BadRange) IsTorn() (bool, error) {
	head, err := b.read(b.Pos, b.Pos+record.HeaderSize)
	if err != nil || len(head) < record.HeaderSize {
		return true, err
	}
	// The first sector may begin with earlier batches, so only its rest counts. If that rest covers only leading bytes of
	// the base offset that are zero anyway, its zeros prove nothing.
	restOfSector := SectorBytes - b.Pos%SectorBytes
	expectsData := restOfSector >= 8 || b.Offset>>(64-8*restOfSector) != 0
	if allZeros(head[:min(restOfSector, record.HeaderSize)]) && expectsData {
		if first, err := b.read(b.Pos, b.Pos+restOfSector); err != nil || allZeros(first) {
			return true, err
		}
	}
	torn := b.End >= b.Size && b.endsInside(head)
	for pos := b.Pos + restOfSector; pos < b.End && !torn; pos += SectorBytes {
		sector, err := b.read(pos, pos+SectorBytes)
		if err != nil {
			return false, err
		}
		torn = allZeros(sector)
	}
	if !torn || b.End-b.Pos > maxRestoreBytes {
		return torn, nil
	}
	batch, err := b.read(b.Pos, b.End)
	if err != nil || record.ValidCRC(batch) { // only the base offset or the leader epoch is wrong
		return false, err
	}
	_, restorable := RestoreBatch(batch, b.Pos)
	return !restorable, nil
}

// endsInside reports whether head begins a plausible batch that reaches past the end of the file.
func (b BadRange) endsInside(head []byte) bool {
	offsetGap := int64(binary.BigEndian.Uint64(head)) - b.Offset
	size := lengthEnd + int64(binary.BigEndian.Uint32(head[lengthAt:]))
	return head[magicAt] <= 2 && offsetGap >= 0 && offsetGap < 1<<31 && b.Pos+size > b.Size
}

func (b BadRange) read(from, to int64) ([]byte, error) {
	data := make([]byte, min(to, b.Size)-from)
	n, err := b.Log.ReadAt(data, from)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[:n], err
}

func allZeros(data []byte) bool { return len(bytes.TrimLeft(data, "\x00")) == 0 }
