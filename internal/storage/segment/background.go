package segment

// In a broker, a request avoids reading a whole large log to check its indexes or to build its summary. It confirms
// only the entries that it uses, and calls BuildLater if that was slow. A background job then calls BuildIndexes.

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
