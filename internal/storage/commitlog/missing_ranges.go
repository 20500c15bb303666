package commitlog

import (
	"cmp"
	"math"
	"slices"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/integrity/verification"
)

// MissingRanges returns the offsets that the log in a directory has certainly lost, in order, and changes nothing on
// disk. known holds the checkpoint entries of the partition, and whether it may be tiered. Unless the directory was
// closed cleanly, the log's end is checked only for a recovery.OnlyReplica, because other replicas are truncated.
func MissingRanges(o Options, known dataloss.Log) ([]selfheal.OffsetSpan, error) {
	r := newOffline(o)
	defer r.Close()
	found, err := r.files().List()
	if err != nil {
		return nil, err
	}
	if epochs, err := checkpoint.OpenLeaderEpochs(r.o.FS, r.path(checkpoint.LeaderEpochFile)); err == nil {
		known.Epochs = epochs.Entries()
	}
	known.Others = found.Others
	if found, err = r.files().FinishSwap(found); err != nil {
		return nil, err
	}
	s := missingSearch{r: r, known: &known, found: found}
	var checks []func() error
	if len(found.Logs) > 0 {
		known.Segments = found.Logs
		known.Snapshots = found.Snapshots
		r.loadUndecided(layout.ParseUndecided(found.Others...))
		r.setSegments(r.openSegments(found))
		checks = append(checks, s.findLostSegments, s.findMarkedHoles)
	}
	if known.Clean || o.Kind == recovery.OnlyReplica {
		checks = append(checks, s.findLostEnd)
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return mergeSpans(s.missing), nil
}

// missingSearch collects the result of [MissingRanges].
type missingSearch struct {
	r       *Reader
	known   *dataloss.Log
	found   *logfiles.Listing
	missing []selfheal.OffsetSpan
}

// add records the part of [from, to) that has not been deleted.
func (s *missingSearch) add(from, to int64) {
	from = max(from, s.known.StartOffset)
	if from < to {
		s.missing = append(s.missing, selfheal.OffsetSpan{First: from, Last: to - 1})
	}
}

func (s *missingSearch) findLostSegments() error {
	lost, _, err := s.r.files().FindSoleLosses(s.known, s.found, s.r.config().CleanupPolicy.Compact())
	if err != nil {
		return err
	}
	for _, gap := range lost {
		next, _ := slices.BinarySearch(s.found.Logs, gap.Segment+1)
		s.add(max(gap.Segment, gap.From), s.found.Logs[next])
	}
	return nil
}

// findMarkedHoles adds the losses that an earlier startup has found, except at the end of the log.
func (s *missingSearch) findMarkedHoles() error {
	var offsets []int64
	for _, gap := range s.known.MarkedGaps() {
		offsets = append(offsets, gap.Segment)
	}
	markers := s.r.offlineMarkers(offsets, s.found, s.known)
	for i, segment := range s.r.currentSegments() {
		next := int64(math.MaxInt64)
		if i+1 < len(s.found.Logs) {
			next = s.found.Logs[i+1]
		}
		holes, err := markedHoles(segment, next, markers)
		if err != nil {
			return err
		}
		for _, h := range holes {
			if h.To < math.MaxInt64 {
				s.add(h.From, h.To)
			}
		}
	}
	return nil
}

func (s *missingSearch) findLostEnd() error {
	if len(s.found.Logs) == 0 {
		return s.findLostLog()
	}
	segments := s.r.currentSegments()
	last := segments[len(segments)-1]
	if s.known.End().Offset <= last.BaseOffset() {
		return nil
	}
	end, pos, err := endOfLastSegment(last)
	if err != nil {
		return err
	}
	size, err := last.Size()
	if err != nil {
		return err
	}
	if pos == size && !s.r.files().WasDiscarded(end) { // otherwise the records may be in the corrupt bytes
		s.add(end, s.known.LostEnd(end, last.BaseOffset(), size))
	}
	return nil
}

// findLostLog examines a directory without any .log file.
func (s *missingSearch) findLostLog() (err error) {
	start, lost := s.known.StartWithoutSegments()
	if !lost {
		if !s.known.Tiered {
			return nil
		}
		// The earlier segments may be in remote storage.
		if start, err = s.r.lastKnownBase(s.found); err != nil {
			return err
		}
	}
	s.add(start, s.known.LostEnd(start, start, 0))
	return nil
}

// lastKnownBase returns the base offset of the last segment of a log whose .log files are all gone, or math.MaxInt64 if
// no file shows it.
func (r *Reader) lastKnownBase(found *logfiles.Listing) (int64, error) {
	_, metadata, err := verification.ReadAll(r.o.FS, r.Dir())
	bases := found.Orphans()
	for _, m := range metadata {
		bases = append(bases, m.NextBase)
	}
	if len(bases) == 0 {
		return math.MaxInt64, err
	}
	return slices.Max(bases), err
}

func mergeSpans(spans []selfheal.OffsetSpan) (merged []selfheal.OffsetSpan) {
	slices.SortFunc(spans, func(a, b selfheal.OffsetSpan) int { return cmp.Compare(a.First, b.First) })
	for _, s := range spans {
		if n := len(merged); n > 0 && s.First <= merged[n-1].Last+1 {
			merged[n-1].Last = max(merged[n-1].Last, s.Last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}
