package segment

import (
	"fmt"
	"math"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Part is a piece of a segment's log that can be a segment of its own.
type Part struct {
	Base     int64 // offset of its first record
	Pos, End int64 // byte range in the original .log file
}

// HasOverflow reports whether the segment has offsets that are too far from its base offset for an index entry. Old
// Kafka brokers wrote such segments when they compacted or copied topics with large gaps. next is the base offset of
// the next segment, or 0 if there is none.
func (s Recovering) HasOverflow(next int64) (bool, error) {
	if next > 0 && s.CanHold(next-1) {
		return false, nil
	}
	size, err := s.Size()
	if err != nil || size == 0 {
		return false, err
	}
	end, _, _, err := s.findEnd(size)
	return end > s.base && !s.CanHold(end-1), err
}

// Parts divides a segment with offset overflow into parts without it. It returns none if the segment is corrupt: the
// parts replace every segment up to the last offset in their headers, so a corrupt offset would delete later segments.
//
// As in Kafka, a part is named after its first record, even if the segment was named after an earlier offset.
func (s Recovering) Parts() ([]Part, error) {
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	sc := s.scan(0, size, scanOptions{checksums: true, gaps: true})
	defer sc.close()
	var parts []Part
	for least := s.base; sc.next(); least = sc.Header().NextOffset() {
		n := len(parts)
		if n > 0 && sc.Header().LastOffset-parts[n-1].Base <= math.MaxInt32 {
			continue
		}
		part := Part{Base: s.firstOffset(sc.Header(), sc.Pos(), least), Pos: sc.Pos()}
		if n > 0 {
			parts[n-1].End = part.Pos
		}
		parts = append(parts, part)
	}
	if sc.Err() != nil || len(parts) == 0 {
		return nil, sc.ioErr()
	}
	parts[len(parts)-1].End = size
	return parts, nil
}

// CopyPart copies a part into a .log.cleaned file, syncs it, and gives it the modification time of the segment.
func (s Recovering) CopyPart(p Part) error {
	fsys := s.env.Files.FS()
	name := s.env.join(layout.FileName(p.Base, layout.Log) + CleanedSuffix)
	modified, err := s.LastModified()
	if err != nil {
		return err
	}
	err = writeSynced(fsys, name, func(out vfs.File) error { return CopyRange(out, s.Log(), p.Pos, p.End) })
	if err == nil {
		err = fsys.Chtimes(name, modified)
	}
	if err != nil {
		_ = fsys.Remove(name) // if this fails too, the next startup removes the file
		return fmt.Errorf("split segment %020d: %w", s.base, err)
	}
	return nil
}
