package segment

import (
	"errors"
	"fmt"
	"math"
	"os"

	"tidemark/internal/layout"
	"tidemark/vfs"
)

// Part is a piece of a segment's log that can be a segment of its own.
type Part struct {
	Base     int64 // offset of its first record
	Pos, End int64 // its bytes
}

// Parts divides a segment whose offsets lie too far apart for one index: the offsets of each part can be told from its
// base in 31 bits. Damage stays with the part before it. Errors are the disk's.
//
// Kafka: old brokers left such segments where they compacted or copied topics with large gaps. A part is named for its
// first record, also where the segment was named for an earlier offset.
func (s *Segment) Parts() ([]Part, error) {
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	sc := s.scan(0, size, scanOptions{gaps: true, noIndex: true, mayBeTorn: true})
	defer sc.close()
	var parts []Part
	for least := s.base; sc.next(); least = sc.Header().NextOffset() {
		n := len(parts)
		if n > 0 && sc.Header().LastOffset-parts[n-1].Base <= math.MaxInt32 {
			continue
		}
		part := Part{Base: s.firstOffset(sc.Header(), sc.Pos(), least), Pos: sc.Pos()}
		switch {
		case n > 0:
			parts[n-1].End = part.Pos
		case part.Pos > 0: // there were others before
			part.Base, part.Pos = s.base, 0
		}
		parts = append(parts, part)
	}
	if err := sc.ioErr(); err != nil || len(parts) == 0 {
		return nil, err
	}
	parts[len(parts)-1].End = size
	return parts, nil
}

// Wide reports whether the last batch has an offset that cannot be told from the base in 31 bits: the indexes have no
// entries for such batches. next is the base offset of the segment behind it, 0 when there is none. Errors are the
// disk's.
func (s *Segment) Wide(next int64) (bool, error) {
	if next > 0 && s.CanHold(next-1) {
		return false, nil
	}
	size, err := s.Size()
	if err != nil || size == 0 {
		return false, err
	}
	end, _, _, err := s.End(size)
	return end > s.base && !s.CanHold(end-1), err
}

// CopyPart copies a part of the log into a file with the name of a segment's log that is not trusted yet, with the time
// of last change of the whole, and makes its bytes durable. Errors are the disk's; they leave no file behind, where
// that can be helped.
func (s *Segment) CopyPart(p Part) error {
	fsys, name := s.env.Files.FS(), s.env.join(layout.FileName(p.Base, layout.Log)+CleanedSuffix)
	modified, err := s.LastModified()
	if err != nil {
		return err
	}
	out, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	err = s.copyPart(out, p)
	if err = errors.Join(err, out.Close()); err == nil {
		err = fsys.Chtimes(name, modified)
	}
	if err != nil {
		_ = fsys.Remove(name) // a start does it
		return fmt.Errorf("split segment %020d: %w", s.base, err)
	}
	return nil
}

func (s *Segment) copyPart(out vfs.File, p Part) error {
	err := eachChunk(s.Log(), p.Pos, p.End, func(at int64, chunk []byte) error {
		_, err := out.WriteAt(chunk, at)
		return err
	})
	if err != nil {
		return err
	}
	return out.Sync()
}
