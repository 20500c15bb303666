package batchlog

import (
	"encoding/binary"
	"hash/crc32"

	"tidemark/record"
)

const (
	lengthEnd = 12 // the length field counts the bytes from here on
	coveredAt = 21 // the checksum of a magic-2 batch covers the bytes from here on
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SkipValid verifies the buffered batches after the current one, and moves past them. For small batches that is several
// times faster than Next, because it decodes no headers. It reports whether one of them is transactional, and returns
// only I/O errors. Afterwards, Header describes the last good batch, which can no longer be loaded or rejected.
//
// It leaves to Next every batch that is invalid or reaches the position upTo or the offset limit. It also leaves the
// first and the last batch of each leader epoch, so that the caller can compare them with its epoch cache.
func (r *Reader) SkipValid(upTo, limit int64) (transactional bool, err error) {
	if r.err != nil || r.sc.End() >= upTo {
		return false, nil
	}
	buf, err := r.sc.Following()
	buf = buf[:min(int64(len(buf)), upTo-r.sc.End())]
	epoch := r.now.header.LeaderEpoch
	if !startsInEpoch(buf, epoch) {
		return false, err
	}
	offsets := OffsetRange{From: r.now.from, Limit: min(limit, r.opts.Limit)}
	var last record.Batch
	rest := buf
	for {
		size := lengthEnd + int64(binary.BigEndian.Uint32(rest[lengthAt:]))
		if size < record.HeaderSize || size > int64(len(rest)) {
			break
		}
		b, following := record.Batch(rest[:size]), rest[size:]
		lastOffset := b.LastOffset()
		if !offsets.holds(b.BaseOffset(), lastOffset) || !startsInEpoch(following, epoch) ||
			!Precedes(lastOffset, following) || crc32.Checksum(b[coveredAt:], castagnoli) != b.CRC() {
			break
		}
		transactional = transactional || b.IsTransactional()
		last, rest, offsets.From = b, following, lastOffset+1
		r.now.batches++
	}
	if last != nil {
		r.sc.Skip(len(buf) - len(rest))
		r.now.header, r.now.from = last.Header(), offsets.From
		r.pos, r.rejectable = r.sc.End()-int64(len(last)), false
	}
	return transactional, nil
}

// startsInEpoch reports whether b begins with a magic-2 header that has the given leader epoch.
func startsInEpoch(b record.Batch, epoch int32) bool {
	return len(b) >= record.HeaderSize && b.Magic() == 2 && b.LeaderEpoch() == epoch
}
