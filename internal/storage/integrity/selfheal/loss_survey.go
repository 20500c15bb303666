package selfheal

import (
	"errors"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// lossSurvey splits the damage of a log into the parts that another replica can supply and those that are lost.
type lossSurvey struct {
	repair
	consent    LossConsent
	report     LossReport
	hadOpenTxn map[int64]bool // by producer id, just before the segments were pinned
	damaged    []damagedSegment
	toReplace  int // counts damaged up to the last one with a lost part; the ordinary repair handles the later ones
}

type damagedSegment struct {
	*segment.Segment
	parts []damagedPart
}

// damagedPart is a patch with a single source. Only the last part of a corrupt range replaces any bytes.
type damagedPart struct {
	patch
	lost *LostRange // nil if the source is another replica
}

func (s *lossSurvey) run() error {
	if err := s.reread(); err != nil {
		return err
	}
	s.hadOpenTxn = map[int64]bool{}
	for _, e := range s.Log.ActiveProducers() {
		s.hadOpenTxn[e.ProducerID] = e.CurrentTxnFirstOffset >= 0
	}
	view, err := s.Log.Snapshot(logview.All)
	if err != nil {
		return err
	}
	defer view.Release()
	s.view = view
	s.compacted = s.Config.CleanupPolicy.Compact()
	s.report = LossReport{Lost: []*LostRange{}, Repairable: []RepairableRange{}, CutFiles: []string{}}
	for i, seg := range view.Segments[:len(view.Segments)-1] {
		s.compacted = s.compacted || seg.Corrupt() && seg.BaseOffset() < s.FirstDirty
		lostBefore := len(s.report.Lost)
		if err := s.surveySegment(i); err != nil {
			return err
		}
		if len(s.report.Lost) > lostBefore {
			s.toReplace = len(s.damaged)
		}
	}
	s.report.Compacted = s.compacted
	if s.toReplace == 0 {
		return nil
	}
	if err := s.checkNotUploaded(); err != nil {
		return err
	}
	return s.surveyTransactions()
}

// reread completes the known corruption of the segments that have some, or that the operator has named. Only an
// inactive segment can be checked and replaced, so the log may have to roll first.
func (s *lossSurvey) reread() error {
	suspect := func(v *logview.Snapshot, i int) bool {
		named := func(o OffsetSpan) bool { return o.First < v.NextOffset(i) && v.Segments[i].BaseOffset() <= o.Last }
		return v.Segments[i].Corrupt() || slices.ContainsFunc(s.consent.Offsets, named)
	}
	v, err := s.Log.Snapshot(logview.None)
	if err != nil {
		return err
	}
	if v.End > v.Active().BaseOffset() && suspect(v, len(v.Segments)-1) {
		if err := s.Log.Roll(); err != nil {
			return err
		}
	}
	view, err := s.Log.Snapshot(logview.All)
	if err != nil {
		return err
	}
	defer view.Release()
	for i, seg := range view.Segments[:len(view.Segments)-1] {
		if suspect(view, i) {
			if err := scrub.Reread(s.Log.Seals(), seg.Recheck(), func(int) error { return s.ctx.Err() }); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkNotUploaded refuses to give up records that are in object storage, unless an undecided transaction keeps local
// retention from deleting their segment.
func (s *lossSurvey) checkNotUploaded() error {
	highest, err := s.HighestUploaded()
	if err != nil {
		return refuseLoss("cannot tell whether object storage has a copy; try again later: %v", err)
	}
	if first := s.report.Lost[0].First; first <= highest && s.Log.DecidedUntil(first+1) > first {
		return refuseLoss("object storage has a copy of offset %d; lower the topic's local.retention.ms until the broker "+
			"has deleted the local segment", first)
	}
	return nil
}

// damageIn returns the corrupt ranges and holes of inactive segment i. In a log without other replicas, a gap after the
// segment counts as a hole even if no file proves the loss, unless compaction explains it.
func (s *lossSurvey) damageIn(i int) ([]segment.Corruption, error) {
	seg := s.view.Segments[i]
	next := s.view.NextOffset(i)
	all := seg.Corruption()
	if len(s.sources) > 0 || s.compacted || next <= max(s.view.Start, s.FirstDirty) {
		return all, nil
	}
	size, err := seg.Size()
	if err != nil || len(all) > 0 && all[len(all)-1].End >= size {
		return all, err
	}
	end, _, err := seg.QuickEnd(size)
	if len(seg.Corruption()) != len(all) {
		return nil, logview.ErrChanged
	}
	if err == nil && end < next {
		all = append(all, segment.Corruption{Pos: size, End: size, From: end, To: next})
	}
	return all, err
}

// surveySegment divides the damage of inactive segment i into parts, and adds the segment to s.damaged if it has any.
func (s *lossSurvey) surveySegment(i int) error {
	all, err := s.damageIn(i)
	if err != nil || len(all) == 0 {
		return err
	}
	d := damagedSegment{Segment: s.view.Segments[i]}
	for j, c := range all {
		c.To = min(c.To, s.view.NextOffset(i))
		if !s.compacted {
			wider, err := d.WithDoubtfulSuccessor(c)
			if err != nil {
				return err
			}
			if j == len(all)-1 || wider.To <= all[j+1].From {
				c = wider
			}
		}
		pos := c.Pos
		if c.From < s.view.Start { // as in repair.plan, the batches before deleted records are dropped too
			pos = 0
			d.parts = nil
		}
		parts, err := s.split(c)
		if err != nil {
			return err
		}
		// Each part inserts its batches at the start of the range. An additional, empty part then removes the corrupt
		// bytes.
		for _, p := range append(parts, damagedPart{}) {
			p.Pos = pos
			p.End = pos
			if p.lost != nil {
				p.lost.oneDataBatch = isOneDataBatch(d.Segment, c)
			}
			d.parts = append(d.parts, p)
		}
		d.parts[len(d.parts)-1].End = c.End
	}
	s.damaged = append(s.damaged, d)
	return nil
}

// isOneDataBatch reports whether a corrupt range appears to be a single data batch. It must still have a header that
// matches its size and offsets. A marker with a flipped control bit would pass that test, so a batch with the size of a
// marker must also be transactional and have a sequence number, which a marker lacks.
func isOneDataBatch(s *segment.Segment, c segment.Corruption) bool {
	header := make([]byte, record.HeaderSize)
	if _, err := s.Log().ReadAt(header, c.Pos); err != nil {
		return false
	}
	h, err := record.ParseHeader(header)
	return err == nil && int64(h.SizeBytes) == c.End-c.Pos && h.BaseOffset == c.From && h.NextOffset() == c.To &&
		!h.IsControl() && (h.SizeBytes != segment.MarkerBytes || h.IsTransactional() && h.BaseSequence >= 0)
}

// split divides a damaged range into the parts that a source can supply and those that none can. For example, if
// offsets 100 to 199 are corrupt, and the only source lacks 150 to 159 too, the parts are 100 to 149 from that source,
// 150 to 159 as lost, and 160 to 199 from the source again.
func (s *lossSurvey) split(c segment.Corruption) (parts []damagedPart, err error) {
	lacksUntil := make([]int64, len(s.sources)) // for each source, the offset at which to ask it again
	responses := make([]ReplicaResponse, len(s.sources))
	for next := max(c.From, s.view.Start); next < c.To; next = parts[len(parts)-1].To {
		var p damagedPart
		p.From = next
		p.To = c.To
		for i, source := range s.sources {
			if lacksUntil[i] <= next {
				var end int64
				if end, lacksUntil[i], responses[i] = s.ask(source, next, c.To); end > next {
					p.To = end
					p.sources = s.sources[i : i+1]
					break
				}
			}
			p.To = min(p.To, lacksUntil[i])
		}
		if p.sources != nil {
			s.report.Repairable = append(s.report.Repairable, RepairableRange{OffsetSpan{next, p.To - 1}, p.sources[0].Broker})
			if next == s.view.Start {
				p.From = c.From // the log start offset may be inside a batch
			}
			if p.content, err = s.fetch(p.patch, nil); err == nil && p.content.overlaps {
				err = logview.ErrChanged
			}
			parts = append(parts, p)
		} else {
			parts = s.addLost(parts, p, c, responses)
		}
		if err = errors.Join(err, s.ctx.Err()); err != nil {
			return nil, err
		}
	}
	return parts, nil
}

// addLost appends a lost part, or extends the last one.
func (s *lossSurvey) addLost(parts []damagedPart, p damagedPart, c segment.Corruption, responses []ReplicaResponse,
) []damagedPart {
	if len(parts) == 0 || parts[len(parts)-1].lost == nil {
		p.lost = &LostRange{OffsetSpan: OffsetSpan{First: p.From}, Cause: "its segment file is missing or truncated",
			NextTimestamp: record.NoTimestamp, Replicas: slices.Clone(responses), Transactions: []*InterruptedTxn{}}
		if c.Pos < c.End {
			p.lost.Cause = "its copy is corrupt: " + c.Err.Reason
		}
		parts = append(parts, p)
		s.report.Lost = append(s.report.Lost, p.lost)
	}
	last := &parts[len(parts)-1]
	last.To = p.To
	last.lost.Last = p.To - 1
	last.lost.MaxRecords = p.To - last.From
	for i, r := range responses {
		if r.Unavailable {
			last.lost.Replicas[i] = r
		}
	}
	return parts
}

// ask fetches the offsets [from, to) from a source until it meets one that the source cannot supply. The source has the
// offsets [from, end), and lacks [end, until) for the returned reason.
func (s *lossSurvey) ask(source Source, from, to int64) (end, until int64, why ReplicaResponse) {
	for end = from; end < to; {
		batches, err := s.fetchFrom(source, end)
		var noCopy *NoCopyError
		switch {
		case len(batches) > 0:
		case errors.As(err, &noCopy):
			return end, max(noCopy.Until, end+1), ReplicaResponse{source.Broker, noCopy.Reason, false}
		case errors.As(err, new(*record.CorruptError)): // Kafka sends corrupt batches
			return end, end + 1, ReplicaResponse{source.Broker, "its copy is corrupt too", false}
		default:
			return end, to, ReplicaResponse{source.Broker, err.Error(), true}
		}
		for _, b := range batches {
			switch b = clipPlaceholder(b, end, to); {
			case b.BaseOffset > end && !s.compacted:
				return end, b.BaseOffset, ReplicaResponse{source.Broker, "its log has a gap there", false}
			case b.BaseOffset >= to:
				return to, to, why
			case b.BaseOffset < end && end > s.view.Start || b.LastOffset >= to:
				return end, b.NextOffset(), ReplicaResponse{source.Broker, "its batches do not fit into the range", true}
			}
			end = b.NextOffset()
		}
	}
	return end, to, why
}
