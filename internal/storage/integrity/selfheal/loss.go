package selfheal

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"tidemark/record"
)

// If no replica has an intact copy of some offsets, an operator can accept their loss. That is a repair in which
// placeholders and transaction markers stand in for the lost batches. loss_survey.go finds the offsets, and
// loss_transactions.go the markers. The exported types are sent to "tidemark cluster accept-loss" as JSON.

// OffsetSpan is a range of offsets that includes both ends.
type OffsetSpan struct {
	First int64 `json:"first_offset"`
	Last  int64 `json:"last_offset"`
}

func (s OffsetSpan) String() string { return fmt.Sprintf("%d-%d", s.First, s.Last) }

// Overlaps reports whether two ranges have an offset in common.
func (s OffsetSpan) Overlaps(o OffsetSpan) bool { return s.First <= o.Last && o.First <= s.Last }

func (s OffsetSpan) count() int64 { return s.Last - s.First + 1 }

// FormatSpans returns a list such as "700-799,950-950".
func FormatSpans(spans []OffsetSpan) string {
	var texts []string
	for _, s := range spans {
		texts = append(texts, s.String())
	}
	return strings.Join(texts, ",")
}

// LossConsent is what the operator agrees to lose.
type LossConsent struct {
	// Offsets must equal the lost ranges. Their segments are read even if they have no known corruption.
	Offsets []OffsetSpan `json:"offsets"`
	// Outcomes decides the transactions whose outcome is unknown, by their first offset.
	Outcomes map[int64]Outcome `json:"outcomes"`
	// IgnoreUnavailable accepts the loss although a replica that cannot be asked may have a copy.
	IgnoreUnavailable bool `json:"ignore_unavailable"`
	// Approve, if set, decides in place of the other fields. Transactions then get the suggested outcomes.
	Approve func(*LossReport) error `json:"-"`
}

// LossReport describes the corrupt and missing offsets of a log.
type LossReport struct {
	Lost       []*LostRange      `json:"lost"`
	Repairable []RepairableRange `json:"repairable"`
	Compacted  bool              `json:"compacted"`
	CutFiles   []string          `json:"cut_files"` // paths of the files with the removed bytes
}

// RepairableRange is a range of which another replica has an intact copy.
type RepairableRange struct {
	OffsetSpan
	Broker int32 `json:"broker"`
}

// LostRange is a range of which no replica has returned an intact copy.
type LostRange struct {
	OffsetSpan
	MaxRecords int64  `json:"max_records"` // markers and compacted records take offsets too
	Cause      string `json:"cause"`
	// The timestamps of the batches on both sides, or -1.
	PreviousTimestamp int64             `json:"previous_timestamp"`
	NextTimestamp     int64             `json:"next_timestamp"`
	Replicas          []ReplicaResponse `json:"replicas"`
	Transactions      []*InterruptedTxn `json:"transactions"`
	Accepted          bool              `json:"accepted"` // its segment was replaced

	onlyData bool // it provably held no marker
}

// ReplicaResponse says why a replica has not supplied a range.
type ReplicaResponse struct {
	Broker      int32  `json:"broker"`
	Response    string `json:"response"`
	Unavailable bool   `json:"unavailable"` // it may have a copy
}

// NoCopyError is the error of a [Source] that certainly has no intact batch from the requested offset up to
// Until. After any other error, it may have one.
type NoCopyError struct {
	Until  int64
	Reason string
}

func (e *NoCopyError) Error() string { return e.Reason }

// LossRefusedError means that a loss cannot be accepted as requested. The log is unchanged.
type LossRefusedError struct{ reason string }

func (e *LossRefusedError) Error() string { return e.reason }

func refuseLoss(format string, args ...any) error {
	return &LossRefusedError{fmt.Sprintf(format, args...)}
}

// Spans returns the offsets of the lost ranges.
func (r *LossReport) Spans() (spans []OffsetSpan) {
	for _, lost := range r.Lost {
		spans = append(spans, lost.OffsetSpan)
	}
	return spans
}

// covers returns an error unless the operator has agreed to exactly the loss in a report.
func (c LossConsent) covers(report *LossReport) error {
	if c.Approve != nil {
		return c.Approve(report)
	}
	for _, r := range report.Repairable {
		if slices.ContainsFunc(c.Offsets, r.Overlaps) {
			return refuseLoss("broker %d has an intact copy of offsets %v; tidemark why shows what delays their repair",
				r.Broker, r.OffsetSpan)
		}
	}
	if len(report.Lost) == 0 {
		return refuseLoss("no offsets are lost; they may have been repaired, deleted or given up already")
	}
	if !slices.Equal(c.Offsets, report.Spans()) {
		return refuseLoss("the lost offsets are %s, not %s; review them and correct --offsets", FormatSpans(report.Spans()),
			FormatSpans(c.Offsets))
	}
	asked := map[int64]bool{}
	for _, lost := range report.Lost {
		for _, r := range lost.Replicas {
			if r.Unavailable && !c.IgnoreUnavailable {
				return refuseLoss("broker %d may have an intact copy of offsets %v; start it, or pass --ignore-unavailable "+
					"if its data is gone for good", r.Broker, lost.OffsetSpan)
			}
		}
		for _, t := range lost.Transactions {
			if _, decided := c.Outcomes[t.FirstOffset]; !t.Known && !decided {
				return refuseLoss("the outcome of the transaction from offset %d is unknown; choose one, as in "+
					"--transaction %[1]d=%s", t.FirstOffset, t.Outcome)
			}
			asked[t.FirstOffset] = asked[t.FirstOffset] || !t.Known || t.Outcome == c.Outcomes[t.FirstOffset]
		}
	}
	for first := range c.Outcomes {
		if !asked[first] {
			return refuseLoss("no transaction with an unknown outcome starts at offset %d; correct --transaction", first)
		}
	}
	return nil
}

// PreviewLoss reports what [Restorer.AcceptLoss] would give up, and changes no record. After an error, it returns nil.
//
// Errors: *LossRefusedError, ErrChanged and I/O errors.
func (r *Restorer) PreviewLoss(ctx context.Context, sources []Source, c LossConsent) (*LossReport, error) {
	s := lossSurvey{repair: r.newRepair(ctx, sources), consent: c}
	if err := s.run(); err != nil {
		return nil, err
	}
	return &s.report, nil
}

// AcceptLoss gives up the offsets that no source can supply, and repairs the rest of their segments. Each segment is
// replaced atomically; after an error, the report shows which ranges were given up. The rules of Repair apply.
//
// Errors: those of [Restorer.PreviewLoss] and [Restorer.Repair].
func (r *Restorer) AcceptLoss(ctx context.Context, sources []Source, c LossConsent, markDirty func() error,
) (*LossReport, error) {
	s := lossSurvey{repair: r.newRepair(ctx, sources), consent: c}
	if err := s.run(); err != nil {
		return nil, err
	}
	err := c.covers(&s.report)
	if err == nil && s.compacted && len(s.report.Repairable) > 0 {
		err = markDirty()
	}
	for i := 0; err == nil && i < len(s.damaged); i++ {
		err = s.replaceDamaged(s.damaged[i])
	}
	return &s.report, err
}

// replaceDamaged fails with ErrChanged if the segment has more corruption than the survey found.
func (s *lossSurvey) replaceDamaged(d damagedSegment) error {
	r := s.newRepair(s.ctx, nil)
	r.patches = make([][]patch, 1)
	err := r.pin(d.Segment)
	if err != nil {
		return err
	}
	defer r.view.Release()
	for _, p := range d.parts {
		if p.lost != nil {
			p.sources = []Source{s.substitutes(p.lost)}
			if p.content, err = r.fetch(p.patch, nil); err != nil {
				return err
			}
		}
		r.patches[0] = append(r.patches[0], p.patch)
	}
	kept, err := r.replace()
	if err != nil {
		return err
	}
	for _, name := range kept {
		s.report.CutFiles = append(s.report.CutFiles, s.path(name))
	}
	for _, p := range d.parts {
		if p.lost != nil {
			p.lost.Accepted = true
			s.Logger.Warn("gave up records that no replica has supplied", "first_offset", p.lost.First,
				"last_offset", p.lost.Last, "kept", kept)
		}
	}
	return nil
}

// substitutes returns the source of the markers and placeholders for a lost range. They take the timestamp of the
// previous batch, so that they change neither timestamp lookups nor retention.
func (r *Restorer) substitutes(lost *LostRange) Source {
	timestamp := lost.PreviousTimestamp
	return Source{AgreesBelow: math.MaxInt64, Fetch: func(_ context.Context, offset int64) ([]byte, error) {
		to := min(lost.Last+1, offset+math.MaxInt32)
		for _, t := range lost.Transactions {
			if t.markerOffset == offset {
				return record.EndTxnMarker(record.BuilderOptions{BaseOffset: offset, LeaderEpoch: r.Log.EpochAt(offset),
					ProducerID: t.ProducerID, ProducerEpoch: t.epoch}, max(timestamp, 0),
					record.EndTxn{Commit: t.Outcome == Commit, CoordinatorEpoch: max(t.coordinatorEpoch, 0)})
			}
			if t.markerOffset > offset {
				to = min(to, t.markerOffset)
			}
		}
		for _, e := range r.Log.Epochs() {
			if e.StartOffset > offset {
				to = min(to, e.StartOffset)
			}
		}
		return newPlaceholder(offset, to, r.Log.EpochAt(offset), timestamp), nil
	}}
}
