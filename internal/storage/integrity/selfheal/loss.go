package selfheal

import (
	"fmt"
	"slices"
	"strings"
)

// If no replica has an intact copy of some offsets, an operator can accept their loss. That is a repair in which
// placeholders and transaction markers stand in for the lost batches. loss_survey.go finds the offsets,
// loss_transactions.go finds the transactions that they interrupt, loss_markers.go decides their outcomes, and
// loss_accept.go replaces the segments. The exported types are sent to "tidemark cluster accept-loss" as JSON.

// OffsetSpan is a range of offsets that includes both ends.
type OffsetSpan struct {
	First int64 `json:"first_offset"`
	Last  int64 `json:"last_offset"`
}

func (s OffsetSpan) String() string { return fmt.Sprintf("%d-%d", s.First, s.Last) }

// Overlaps reports whether two ranges have an offset in common.
func (s OffsetSpan) Overlaps(o OffsetSpan) bool { return s.First <= o.Last && o.First <= s.Last }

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
	// Outcomes decides the transactions whose outcome is unknown.
	Outcomes map[TxnKey]Outcome `json:"outcomes"`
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

	oneDataBatch bool // its corrupt bytes still look like a single batch that is no marker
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
	// The operator may choose the outcome of a transaction if it is unknown, or repeat the one that is known.
	mayChoose := map[TxnKey]bool{}
	for _, lost := range report.Lost {
		for _, r := range lost.Replicas {
			if r.Unavailable && !c.IgnoreUnavailable {
				return refuseLoss("broker %d may have an intact copy of offsets %v; start it, or pass --ignore-unavailable "+
					"if its data is gone for good", r.Broker, lost.OffsetSpan)
			}
		}
		for _, t := range lost.Transactions {
			key := t.Key()
			if _, decided := c.Outcomes[key]; !t.Known && !decided {
				return refuseLoss("the outcome of the transaction from offset %d in offsets %v is unknown; choose one, as in "+
					"--transaction %v=%s", t.FirstOffset, lost.OffsetSpan, key, t.Outcome)
			}
			mayChoose[key] = !t.Known || t.Outcome == c.Outcomes[key]
		}
	}
	for key := range c.Outcomes {
		if !mayChoose[key] {
			return refuseLoss("no transaction with an unknown outcome starts at offset %v; correct --transaction", key)
		}
	}
	return nil
}
