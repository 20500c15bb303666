package recovery

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/storage/segment"
)

// endSegments handles the tails, and sets aside the segments after the end of the log.
func (a *applier) endSegments() error {
	if i := a.survey.firstOverlap(); i < len(a.segments) {
		a.o.Dir.Logger.Warn("a segment overlaps the previous segment", "segment", a.survey.Segments[i].Base,
			"end", a.survey.Segments[i-1].Next)
		if err := a.setAsideFrom(i); err != nil {
			return err
		}
	}
	for _, tail := range a.plan.Tails {
		if err := a.applyTail(tail); err != nil {
			return err
		}
	}
	if a.plan.Keep > 0 || len(a.segments) == 0 {
		return a.setAsideFrom(a.plan.Keep)
	}
	a.o.Dir.Logger.Warn("the log ends before its start offset; moving its segments to cut-* files",
		"start", a.plan.End)
	if err := a.setAsideFrom(0); err != nil {
		return err
	}
	a.epochs.Clear()
	return a.producers.TruncateFully(a.plan.End)
}

func (a *applier) applyTail(tail TailPlan) error {
	s := a.at(tail.Index)
	found := &a.survey.Segments[tail.Index]
	switch tail.Action {
	case KeepCorrupt:
		s.KeepTail(found.tailRange(tail.To))
		return nil
	case DropZeros:
		a.o.Dir.Logger.Info("removing the zeros after the last batch of a segment", "segment", found.Base,
			"position", found.GoodBytes, "bytes", found.Tail.Bytes)
	case Cut:
		name := a.o.Dir.Join(segment.CutName(found.Base, found.GoodBytes))
		name, err := segment.SaveCutFile(a.o.Dir.FS, s.Log(), name, found.GoodBytes, found.GoodBytes+found.Tail.Bytes)
		if err != nil {
			return fmt.Errorf("save the truncated bytes of segment %020d: %w", found.Base, err)
		}
		a.o.Metrics.CutBytes.Add(found.Tail.Bytes)
		a.o.Dir.Logger.Warn("truncated a log at its first corrupt batch", "segment", found.Base, "position",
			found.GoodBytes, "bytes", found.Tail.Bytes, "end", found.Next, "kept", filepath.Base(name),
			"reason", found.Tail.Cause)
	}
	return s.TruncateTail(found.GoodBytes)
}

// setAsideFrom removes the segments from the given one on from the log.
func (a *applier) setAsideFrom(i int) error {
	if i == len(a.segments) {
		return nil
	}
	for j := i; j < len(a.segments); j++ {
		if err := a.setAside(a.at(j)); err != nil {
			return err
		}
	}
	for _, s := range a.segments[i:] {
		s.Release()
	}
	if i > 0 {
		a.segments[i-1].SetLimit(0)
	}
	a.segments = a.segments[:i:i]
	a.attach()
	return a.o.Dir.FS.SyncDir(a.o.Dir.Path)
}

// setAside renames the .log file to cut-*, and removes the indexes and the snapshot. A .log file that is empty or all
// zeros is removed too.
func (a *applier) setAside(s segment.Recovering) error {
	dir := a.o.Dir
	size, err := s.Size()
	if err != nil {
		return err
	}
	empty, err := segment.ZerosOnly(s.Log(), 0, size)
	if err != nil {
		return err
	}
	name, err := dir.UnusedCutName(s.BaseOffset())
	if err != nil {
		return err
	}
	if err := s.SetAside(name); err != nil {
		return err
	}
	if !empty {
		dir.Logger.Warn("set aside a segment after the end of the log", "segment", s.BaseOffset(), "kept", name)
	} else {
		dir.Logger.Info("removing an empty segment after the end of the log", "segment", s.BaseOffset())
		if err := dir.FS.Remove(dir.Join(name)); err != nil {
			return err
		}
	}
	return a.producers.DeleteSnapshot(s.BaseOffset())
}

// addActiveSegment creates the segment for appends, if the plan needs one.
func (a *applier) addActiveSegment() error {
	p := a.plan
	switch {
	case p.LostEnd != nil && !p.LostEnd.IsHole:
		a.o.Dir.Logger.Error("records are missing at the end of a log; their offsets will not be reused",
			"first_offset", p.LostEnd.From, "next_offset", p.End)
	case len(a.survey.Segments) == 0 && p.End > a.survey.StartOffset:
		a.o.Dir.Logger.Error("all local segments of a tiered log are missing; records that were not uploaded are lost",
			"next_offset", p.End)
	}
	if !p.Roll {
		return nil
	}
	fresh, err := segment.Create(a.o.Env, p.End, a.o.Host.SegmentConfig())
	if err != nil {
		return err
	}
	if n := len(a.segments); n > 0 {
		a.segments[n-1].SetLimit(p.End)
	}
	a.segments = append(a.segments, fresh.Segment)
	return nil
}
