package segment

import (
	"encoding/binary"
	"errors"

	"tidemark/internal/storage/index"
	"tidemark/record"
)

const (
	sealFixedSize      = 8 + 8 + 4 + 4 + 8 + 8 + 8 + 1 + 3*12 + 2
	sealCorruptionSize = 5*8 + 2
	sealMaxCorruption  = 1000
	sealMaxReason      = 500
)

// The flags of an encoded [Seal] (verification record).
const (
	sealAborts = 1 << iota
	// Without sealTxnsChecked, a seal does not prove that the transaction index is complete, and is not used.
	sealTxnsChecked
)

// ErrSeal reports bytes that are not an encoded seal.
var ErrSeal = errors.New("malformed seal")

// AppendTo appends the encoded seal:
//
//	 0      8      16      20     24        32           40          48      49        85        87
//	+------+------+-------+------+---------+------------+-----------+-------+---------+---------+----------+
//	| base | log  | first | last | last    | largest    | of        | flags | 3 × size| ranges  | range …  |
//	|      | size | crc   | crc  | pos     | timestamp  | offset    |       | and crc |         |          |
//	+------+------+-------+------+---------+------------+-----------+-------+---------+---------+----------+
//
// Sizes are int64, CRCs uint32, the flags int8, and the number of corrupt ranges uint16. Each range has Pos,
// End, From, To and the offset in the bad header as int64, then the length of the reason as uint16, and the reason.
func (s Seal) AppendTo(dst []byte) []byte {
	be := binary.BigEndian
	dst = be.AppendUint64(dst, uint64(s.BaseOffset))
	dst = be.AppendUint64(dst, uint64(s.SizeBytes))
	dst = be.AppendUint32(dst, s.First)
	dst = be.AppendUint32(dst, s.Last)
	dst = be.AppendUint64(dst, uint64(s.LastPos))
	dst = be.AppendUint64(dst, uint64(s.Largest.Timestamp))
	dst = be.AppendUint64(dst, uint64(s.Largest.Offset))
	flags := byte(sealTxnsChecked)
	if s.Aborts {
		flags |= sealAborts
	}
	dst = append(dst, flags)
	for _, f := range s.Indexes {
		dst = be.AppendUint64(dst, uint64(f.SizeBytes))
		dst = be.AppendUint32(dst, f.Sum)
	}
	dst = be.AppendUint16(dst, uint16(len(s.Corruption)))
	for _, c := range s.Corruption {
		for _, n := range []int64{c.Pos, c.End, c.From, c.To, c.Err.Offset} {
			dst = be.AppendUint64(dst, uint64(n))
		}
		reason := c.Err.Reason[:min(len(c.Err.Reason), sealMaxReason)]
		dst = be.AppendUint16(dst, uint16(len(reason)))
		dst = append(dst, reason...)
	}
	return dst
}

// DecodeSeal decodes a seal that fills all of b. The only error is ErrSeal.
func DecodeSeal(b []byte) (Seal, error) {
	if len(b) < sealFixedSize || b[48]&sealTxnsChecked == 0 {
		return Seal{}, ErrSeal
	}
	be := binary.BigEndian
	i64 := func(at int) int64 { return int64(be.Uint64(b[at:])) }
	s := Seal{
		BaseOffset: i64(0), SizeBytes: i64(8), First: be.Uint32(b[16:]), Last: be.Uint32(b[20:]), LastPos: i64(24),
		Largest: index.TimeEntry{Timestamp: i64(32), Offset: i64(40)},
		Aborts:  b[48]&sealAborts != 0,
	}
	for i := range s.Indexes {
		s.Indexes[i] = FileSum{SizeBytes: i64(49 + 12*i), Sum: be.Uint32(b[57+12*i:])}
	}
	n := int(be.Uint16(b[85:]))
	b = b[sealFixedSize:]
	for range n {
		if len(b) < sealCorruptionSize {
			return Seal{}, ErrSeal
		}
		size := int(be.Uint16(b[40:]))
		if len(b) < sealCorruptionSize+size {
			return Seal{}, ErrSeal
		}
		s.Corruption = append(s.Corruption, Corruption{
			Pos: i64(0), End: i64(8), From: i64(16), To: i64(24),
			Err: &record.CorruptError{Pos: i64(0), Offset: i64(32), Reason: string(b[42 : 42+size])},
		})
		b = b[sealCorruptionSize+size:]
	}
	if len(b) > 0 {
		return Seal{}, ErrSeal
	}
	return s, nil
}
