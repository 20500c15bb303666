package recovery

import (
	"io/fs"
	"math"
	"slices"
	"strings"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/segment"
)

// surveyCorruption takes a closer look at the bad ranges and the gaps. It reads nothing in an intact log.
func (r *Recovery) surveyCorruption() error {
	s := &r.survey
	all := s.Segments[:s.firstOverlap()]
	markers := logfiles.Markers{Offsets: slices.Concat(s.HoleMarkers, s.Lost)}
	for i := range all {
		found := &all[i]
		isLast := i == len(all)-1
		next := int64(math.MaxInt64)
		if !isLast {
			next = all[i+1].Base
		}
		var err error
		if len(markers.In(found.Base, next)) > 0 {
			err = findGaps(found, r.segments[i], found.Verified || isLast)
		}
		if err == nil && found.Tail.Bytes > 0 {
			err = r.describeTail(found, r.at(i))
		}
		if err == nil {
			err = r.describeCorruption(found, r.segments[i], isLast)
		}
		if err == nil && found.Verified && !isLast && found.Next < next && s.Kind != Replica && !s.Compacted {
			found.Repaired, err = r.wasRepaired(found)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findGaps reads a whole segment. It also finds where its good batches end, unless that is known.
func findGaps(found *Segment, s *segment.Segment, endKnown bool) (err error) {
	size := found.GoodBytes
	if !endKnown {
		if size, err = s.Size(); err != nil {
			return err
		}
	}
	gaps, err := s.Gaps(size, math.MaxInt64)
	if err != nil {
		return err
	}
	afterLast := gaps[len(gaps)-1]
	found.Gaps = gaps[:len(gaps)-1]
	found.File = s.LogName()
	if !endKnown {
		found.GoodBytes = afterLast.Pos
		found.Next = afterLast.From
		found.Tail.Bytes = size - afterLast.Pos
	}
	return nil
}

func (r *Recovery) describeTail(found *Segment, s segment.Recovering) (err error) {
	if !found.Verified {
		return nil
	}
	tail := &found.Tail
	end := found.GoodBytes + tail.Bytes
	tail.Unreadable = s.Unreadable(found.GoodBytes, end)
	if r.o.Clean && r.o.Kind != Replica {
		tail.HeadersEnd = endByHeaders(s.Segment, found)
	}
	tail.Zeros, err = segment.ZerosOnly(s.Log(), found.GoodBytes, end)
	return err
}

// endByHeaders implements [Tail.HeadersEnd].
func endByHeaders(s *segment.Segment, found *Segment) int64 {
	end := found.GoodBytes + found.Tail.Bytes
	var batches batchlog.Reader
	batches.Reset(s.Log(), found.GoodBytes, end, batchlog.Options{Base: found.Next, Limit: batchlog.NoLimit})
	next := found.Next
	for batches.Next() {
		next = batches.Header().NextOffset()
	}
	if batches.Err() != nil || batches.End() != end {
		return 0
	}
	return next
}

// describeCorruption lists the bad ranges, and finds those that look torn. The tail of the last segment needs no such
// check, because no record after it can be lost.
func (r *Recovery) describeCorruption(found *Segment, s *segment.Segment, isLast bool) error {
	if !s.Corrupt() && found.Tail.Bytes == 0 {
		return nil
	}
	found.Corruption = slices.DeleteFunc(s.Corruption(), func(c segment.Corruption) bool {
		return found.Verified && c.End > found.GoodBytes
	})
	if r.o.Clean || !found.Verified {
		return nil
	}
	size := found.GoodBytes
	ranges := found.Corruption
	if found.Tail.Bytes > 0 && !isLast {
		size += found.Tail.Bytes
		ranges = append(slices.Clip(ranges), segment.Corruption{Pos: found.GoodBytes, End: size, From: found.Next})
	}
	for _, c := range ranges {
		if c.From < r.o.firstUnsynced() {
			continue
		}
		torn, err := batchlog.BadRange{Log: s.Log(), Size: size, Pos: c.Pos, End: c.End, Offset: c.From}.IsTorn()
		if err != nil {
			return err
		}
		if torn {
			found.Torn = append(found.Torn, c.Pos)
		}
	}
	return nil
}

// wasRepaired implements [Segment.Repaired]. An offline repair saves what it removes and, unlike a recovery, keeps the
// modification time of the segment.
func (r *Recovery) wasRepaired(found *Segment) (bool, error) {
	if found.Missing || !r.survey.Known.WasCut(found.Base) {
		return false, nil
	}
	log, err := r.o.Dir.FS.Stat(found.File)
	if err != nil {
		return false, err
	}
	entries, err := r.o.Dir.FS.ReadDir(r.o.Dir.Path)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		if !strings.HasPrefix(e.Name(), "cut-"+log.Name()) {
			return false
		}
		cut, err := e.Info()
		return err != nil || cut.ModTime().After(log.ModTime())
	}), err
}
