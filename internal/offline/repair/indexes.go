package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// indexKinds lists the findings that rebuilding the indexes fixes.
var indexKinds = []verify.Kind{
	verify.IndexMissing, verify.IndexTorn, verify.IndexZeros, verify.IndexEntry, verify.IndexSparse, verify.TimeMissing,
	verify.TimeTorn, verify.TimeZeros, verify.TimeEntryWrong,
	verify.TimeShort,
	verify.TxnTorn, verify.TxnMissing, verify.TxnEntryWrong,
}

// rebuild runs the broker's recovery in memory on a preview of the repaired segment, and returns the index files by
// suffix. It returns nil if recovery rejects the segment, because the repair would then not help.
func (l *logRepair) rebuild(view *logView, i int) (map[string][]byte, error) {
	fsys := newViewFS(l.p.fs, l.name, view)
	env := &segment.Env{
		Files: filecache.New(fsys, 8), Logger: slog.New(slog.DiscardHandler), Metrics: new(segment.Metrics),
		Clock: func() time.Time { return time.Time{} },
	}
	env.SetDir(l.p.target.Dir)
	s := segment.Open(env, l.r.Base, segment.Config{
		IndexIntervalBytes: int64(l.p.cfg.IndexIntervalBytes), MaxIndexBytes: int64(l.p.cfg.SegmentIndexBytes),
	}, l.p.listing.Files[l.r.Base].Indexes())
	defer s.Release()
	state, known, err := l.producers(i)
	if err != nil {
		return nil, err
	}
	recovered, err := s.Recover(false, 0, func(h record.Header, entry func() ([]byte, error)) error {
		if !known || h.Magic < 2 || !h.HasProducerID() {
			return nil
		}
		var data []byte
		if h.IsControl() {
			var err error
			if data, err = entry(); err != nil {
				return err
			}
		}
		done, aborted, err := state.Batch(h, data)
		if err != nil {
			known = false // the producers cannot be replayed, so the transaction index stays as it is
			return nil
		}
		if done != nil && done.Aborted && aborted.LastOffset > 0 {
			return s.AppendAborted(aborted)
		}
		return nil
	})
	if errors.As(err, new(*index.OrderError)) || errors.As(err, new(*index.RangeError)) ||
		err == nil && recovered.TailBytes > 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if known && !l.r.Corrupt && len(l.removed)+len(l.patches) == 0 { // otherwise the preview differs from the files
		l.p.replayed = replayedSegments{state: state, lastBase: l.r.Base}
	}
	return l.readRebuiltIndexes(fsys, known)
}

// replayedSegments is the producer state after the last segment whose indexes were rebuilt. The next rebuild continues
// from it, so that a log without snapshots is replayed only once.
type replayedSegments struct {
	state    *rawlog.Replay // nil if there is none
	lastBase int64
}

// producers returns the producer state at the start of the segment, and whether that state is known. If the snapshot is
// missing, it replays the log from an earlier one.
func (l *logRepair) producers(i int) (*rawlog.Replay, bool, error) {
	base := l.r.Base
	if _, err := rawlog.ReadSnapshot(l.p.fs, l.p.target.Dir, base); err == nil {
		s, err := rawlog.NewReplay(l.p.fs, l.p.target.Dir, l.p.target.TopicPartition(), base, true)
		return s, err == nil, err
	}
	if i == 0 || base == 0 {
		s, err := rawlog.NewReplay(l.p.fs, l.p.target.Dir, l.p.target.TopicPartition(), base, false)
		return s, base == 0 && err == nil, err
	}
	start, known := l.p.goodSnapshot([]int64{base})
	if !known || l.r.Compacted {
		s, err := rawlog.NewReplay(l.p.fs, l.p.target.Dir, l.p.target.TopicPartition(), base, false)
		return s, false, err
	}
	if earlier := l.p.replayed; earlier.state != nil && start <= earlier.lastBase && earlier.lastBase < base {
		l.p.replayed = replayedSegments{} // the caller changes the state
		err := earlier.state.Advance(l.p.fs, l.p.segments, base, rawlog.AlreadyReported)
		return earlier.state, err == nil, err
	}
	s, err := rawlog.ReplayTo(l.p.fs, l.p.target.Dir, l.p.target.TopicPartition(), start, base, rawlog.AlreadyReported)
	return s, err == nil, err
}

// readRebuiltIndexes reads the index files that the recovery made.
func (l *logRepair) readRebuiltIndexes(fsys vfs.FS, txns bool) (map[string][]byte, error) {
	out := make(map[string][]byte)
	for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
		if suffix == layout.TxnIndex && (!txns || l.r.Compacted && !l.wrong(suffix)) {
			continue
		}
		data, err := vfs.ReadFile(fsys, l.p.path(layout.FileName(l.r.Base, suffix)))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out[suffix] = data
	}
	return out, nil
}

// planIndexes rewrites the wrong index files, or all of them if the log changes. If the offset or time index is
// rewritten, the other one loses its preallocated space too, because a broker always trims the two together.
func (l *logRepair) planIndexes(built map[string][]byte, changed bool) {
	eitherWrong := l.wrong(layout.OffsetIndex) || l.wrong(layout.TimeIndex)
	for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
		name := l.p.path(layout.FileName(l.r.Base, suffix))
		data, ok := built[suffix]
		wrong := l.wrong(suffix)
		if eitherWrong && suffix != layout.TxnIndex {
			size, err := rawlog.FileSize(l.p.fs, name)
			wrong = wrong || err == nil && size > int64(len(data))
		}
		if !ok || !wrong && !changed {
			continue
		}
		l.p.steps = append(l.p.steps, step{
			action: Action{File: name, What: fmt.Sprintf("rebuild it from the log, %d bytes", len(data)),
				WriteBytes: int64(len(data))},
			do: func(fsys vfs.FS) error { return vfs.WriteFileAtomic(fsys, name, data) },
		})
		l.p.markFixed(func(f verify.Finding) bool { return f.File == name })
	}
}

// wrong reports whether an index file of the segment has a finding.
func (l *logRepair) wrong(suffix string) bool {
	name := l.p.path(layout.FileName(l.r.Base, suffix))
	return slices.ContainsFunc(l.p.found, func(f verify.Finding) bool { return f.File == name })
}

// guessInterval infers index.interval.bytes from the intact indexes. Their entries only narrow it down to a range. It
// returns the fallback if that is in range, or else a round number that is.
//
// The interval is at least the longest run of bytes without an entry, and below the smallest distance between two
// entries. If these contradict each other, the upper bound wins.
func guessInterval(reports []verify.SegmentReport, fallback int64) int64 {
	lowerBound, upperBound := int64(0), int64(0)
	for i := range reports {
		r := &reports[i]
		if r.Corrupt || r.LeastStep == 0 || r.Has(verify.IndexZeros, verify.IndexEntry, verify.IndexTorn,
			verify.IndexMissing) {
			continue
		}
		lowerBound = max(lowerBound, r.LongestRun)
		if upperBound == 0 || r.LeastStep-1 < upperBound {
			upperBound = r.LeastStep - 1
		}
	}
	switch {
	case upperBound == 0, fallback >= lowerBound && fallback <= upperBound:
		return fallback
	case lowerBound > upperBound:
		return upperBound
	}
	for step := int64(1 << 30); step > 1; step /= 2 {
		if n := upperBound / step * step; n >= lowerBound && step >= 1024 {
			return n
		}
	}
	for _, step := range []int64{1000, 500, 100, 50, 10} {
		if n := upperBound / step * step; n >= lowerBound {
			return n
		}
	}
	return upperBound
}
