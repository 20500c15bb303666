package segment

import (
	"io"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// trustedLengthBytes is the size above which a batch is verified in pieces before memory is allocated for it, because
// its length field may be corrupt.
const trustedLengthBytes = 16 << 20

// PrefetchRead downloads the part of a remote log that a read of the given size at offset will need. It uses one
// request instead of one for each step of [Segment.Find] and [Segment.Read].
func (s *RemoteSegment) PrefetchRead(offset, bytes int64) error {
	end, err := s.clippedSize()
	if err == nil {
		err = s.ensureUsable()
	}
	if err != nil {
		return err
	}
	start, _, err := s.files().offsets.Lookup(offset)
	if err != nil {
		return err
	}
	next, ok, err := s.files().offsets.After(offset)
	if err != nil {
		return err
	}
	if !ok {
		next.Pos = end
	}
	to := min(next.Pos, start.Pos+oneRequestBytes) + bytes + record.HeaderSize
	return s.prefetch(layout.Log, start.Pos, min(to, end))
}

// read downloads the range at once, so that sending it never waits for object storage. It returns only complete
// batches, or a prefix of the first batch if that extends past upTo.
func (s *RemoteSegment) read(first Location, upTo, end, _ int64) (VerifiedRange, error) {
	pos := first.Pos
	firstEnd := first.Pos + first.SizeBytes
	out := VerifiedRange{End: pos}
	if first.SizeBytes > trustedLengthBytes {
		if good, err := s.verify(pos, pos+1, end); err != nil || good == pos {
			return out, err
		}
	}
	// The header after the last batch shows whether a gap before that batch is real.
	part := loadedPart{log: s.Log(), pos: pos, bytes: make([]byte, min(upTo+record.HeaderSize, end)-pos)}
	if err := readFull(part.log, part.bytes, pos); err != nil {
		return out, err
	}
	batches := readers.Get().(*batchlog.Reader)
	defer recycle(batches)
	batches.Reset(&part, pos, pos+int64(len(part.bytes)), s.batchOptions(scanOptions{checksums: true, gaps: true}))
	for batches.Next() && batches.End() <= upTo && batches.Header().LastOffset < s.clip {
		if err := out.extend(batches, upTo, s.clip); err != nil {
			return VerifiedRange{End: pos}, err
		}
		out.Bytes = part.bytes[:out.End-pos]
	}
	if err := batchlog.IgnoreCorruption(batches.Err()); err != nil || len(out.Bytes) > 0 {
		return out, err
	}
	// The first batch is corrupt or extends past upTo. A prefix of it may be served only if the whole batch is intact.
	if good, err := s.verify(pos, pos+1, end); err != nil || good == pos {
		return out, err
	}
	upTo = min(upTo, firstEnd)
	return VerifiedRange{End: upTo, Bytes: part.bytes[:upTo-pos], Next: first.LastOffset + 1, Transactional: true}, nil
}

// loadedPart reads a log that is partly in memory.
type loadedPart struct {
	log   io.ReaderAt
	pos   int64
	bytes []byte
}

func (l *loadedPart) ReadAt(p []byte, pos int64) (int, error) {
	if at := pos - l.pos; at >= 0 && at+int64(len(p)) <= int64(len(l.bytes)) {
		return copy(p, l.bytes[at:]), nil
	}
	return l.log.ReadAt(p, pos)
}
