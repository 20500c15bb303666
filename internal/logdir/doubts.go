package logdir

import (
	"errors"
	"log/slog"
	"time"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/segment"
)

const (
	// warningsAtOnce limits the warnings of one retention check.
	warningsAtOnce = 20
	// warnedAtMost limits the memory that is used to suppress repeated warnings.
	warnedAtMost = 100_000
)

// warningKey identifies the cause of a retention warning.
type doubtKey struct {
	tp      checkpoint.TopicPartition
	kind    commitlog.DoubtKind
	segment int64
}

// retentionWarnings logs surprising effects of retention by time, once per cause. It needs no lock, because only the
// retention task uses it.
type doubts struct {
	warned map[doubtKey]bool
	left   int // warnings that this check may still log
	unsaid int
}

// begin starts a check of all logs.
func (d *doubts) begin() {
	if d.warned == nil || len(d.warned) > warnedAtMost {
		d.warned = map[doubtKey]bool{}
	}
	d.left, d.unsaid = warningsAtOnce, 0
}

// end logs how many warnings were postponed to the next check.
func (d *doubts) end(logger *slog.Logger) {
	if d.unsaid > 0 {
		logger.Warn("more about retention by time is odd; it is told with the next looks", "causes", d.unsaid)
	}
}

// check logs the warnings for one log. It must run before retention deletes the log's old segments.
func (d *doubts) look(logger *slog.Logger, tp checkpoint.TopicPartition, log *commitlog.Log, now time.Time) {
	found, err := log.RetentionDoubts(now)
	if err != nil && !errors.Is(err, commitlog.ErrClosed) {
		logger.Debug("retention by time cannot be explained", "partition", tp.String(), "error", err)
	}
	for _, doubt := range found {
		key := doubtKey{tp, doubt.Kind, doubt.Segment}
		if doubt.Kind == commitlog.NoTimestamp {
			key.segment = 0 // warn once per partition, because all of its segments are affected
		}
		if d.warned[key] {
			continue
		}
		if d.left == 0 {
			d.unsaid++
			continue
		}
		d.left--
		d.warned[key] = true
		logger.Warn("retention: "+string(doubt.Kind), doubtFields(tp, log, doubt, now)...)
	}
}

func doubtFields(tp checkpoint.TopicPartition, log *commitlog.Log, d commitlog.Doubt, now time.Time) []any {
	retentionMs := log.Config().RetentionMs
	fields := []any{"topic", tp.Topic, "partition", tp.Partition,
		"segment", segment.Name(d.Segment, segment.LogSuffix), "offset", d.Offset,
		"timestamp_ms", d.Timestamp, "timestamp", time.UnixMilli(d.Timestamp).UTC().Format(time.RFC3339),
		"retention_ms", retentionMs}
	if d.Unit != "" {
		fields = append(fields, "likely_unit", d.Unit)
	}
	if d.Kind == commitlog.FutureTimestamp || d.Kind == commitlog.YoungRecord {
		held := time.Duration(min(d.Timestamp-now.UnixMilli()+retentionMs, int64(never/time.Millisecond))) * time.Millisecond
		fields = append(fields, "held_for", held.Round(time.Second).String())
	}
	return fields
}
