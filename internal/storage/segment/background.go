package segment

import "io/fs"

// inlineCheckBytes is the size of the largest log whose headers a request reads to check the indexes, if the check
// could also run in the background.
const inlineCheckBytes = 256 << 10

// defersChecks reports whether work that reads the whole log is left to the scrub and to [Segment.BuildIndexes].
func (s *Segment) defersChecks() bool {
	if !s.env.DeferChecks {
		return false
	}
	size, _, err := s.sizeToCheck()
	return err == nil && size > inlineCheckBytes
}

// BuildLater asks for [Segment.BuildIndexes], if the log has background jobs.
func (s *Segment) BuildLater() {
	if s.env.DeferChecks {
		s.env.report(Finding{Kind: IndexesUnchecked, Segment: s})
	}
}

// LacksIndexes reports whether the first use may have to rebuild the indexes. It does no I/O.
func (s *Segment) LacksIndexes() bool {
	return !s.trusts(endsChecked) && (s.current.load().mustRebuild || !s.has(HasIndex) || !s.has(HasTime))
}

// BuildIndexes checks the indexes against the log and rebuilds wrong ones. It also builds the timestamp summary, if a
// lookup has needed one. end is the position up to which it may read.
func (s *Segment) BuildIndexes(end int64) error {
	before := s.summary.builtBytes()
	if err := s.ensureCompared(); err != nil || !s.summary.needed() {
		return err
	}
	_, err := s.buildSummary(end)
	if s.summary.builtBytes() > before {
		s.env.Metrics.SummariesBuilt.Add(1)
	}
	return err
}

// ensureOffsetIndex prepares for a lookup in the offset index, whose result the caller confirms. If possible it skips
// the check of the time index, which reads most of the log if timestamps stall.
func (s *Segment) ensureOffsetIndex() error {
	if !s.trusts(endsChecked) && s.defersChecks() {
		if _, err := s.useIndexes(hasOffsetEntries); err == nil {
			return nil
		}
	}
	return s.ensureUsable()
}

// hasOffsetEntries fails if every lookup would scan the log from its start.
func hasOffsetEntries(f *fileSet) error {
	if !f.has(HasIndex) {
		return fs.ErrNotExist
	}
	if last, _, err := f.offsets.Last(); err != nil || last.Pos > 0 {
		return err
	}
	return mismatchError(reasonEmpty)
}
