package leaderepoch

import (
	"context"
	"log/slog"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
)

// Has reports whether a batch has a leader epoch.
func Has(h record.Header) bool { return h.Magic >= 2 && h.LeaderEpoch >= 0 }

// SpanOf returns the leader epoch and the offsets of a batch.
func SpanOf(h record.Header) checkpoint.EpochSpan {
	return checkpoint.EpochSpan{Epoch: h.LeaderEpoch, From: h.BaseOffset, To: h.NextOffset()}
}

// Contradicts reports whether the entries give any offset of a batch another leader epoch than its header does.
func Contradicts(h record.Header, entries []checkpoint.EpochEntry) bool {
	last := checkpoint.EpochAt(entries, h.LastOffset)
	return Has(h) && last >= 0 && (last != h.LeaderEpoch || splits(h, entries))
}

// splits reports whether the leader epoch changes inside a batch.
func splits(h record.Header, entries []checkpoint.EpochEntry) bool {
	first := checkpoint.EpochAt(entries, h.BaseOffset)
	return first >= 0 && first != checkpoint.EpochAt(entries, h.LastOffset)
}

// epochComparison finds the offsets for which the batches prove the entries wrong. One corrupt header must not be
// enough for that. The proof is therefore that adjacent batches contradict the entries, or that an entry begins inside
// a batch. Those batches must also be in order with their neighbors.
//
// For example, let the entries say that all offsets have epoch 3. Batches with the epochs 3, 5, 5 prove them wrong.
// Batches with 3, 5, 3 do not, because the header in the middle is more likely to be corrupt.
type epochComparison struct {
	entries    []checkpoint.EpochEntry
	knownWrong bool // the entries need no further proof

	previous   int32                  // the epoch of the last batch
	run        []checkpoint.EpochSpan // the contradicting batches since the last one that agreed
	proven     bool                   // run is enough to prove the entries wrong, provided that it is in order
	disordered bool                   // the epoch decreases within run, or at one of its ends
	wrong      []checkpoint.EpochSpan // the result
}

func (c *epochComparison) add(h record.Header) {
	if !Has(h) {
		return
	}
	c.disordered = c.disordered || h.LeaderEpoch < c.previous
	c.previous = h.LeaderEpoch
	if !Contradicts(h, c.entries) {
		c.endRun()
		return
	}
	n := len(c.run)
	if n > 1 && c.run[n-2].Epoch == h.LeaderEpoch { // a corrupt header lies between two batches of this epoch
		n--
		c.run = c.run[:n]
		c.disordered = false
	}
	c.proven = n > 0 || c.knownWrong || splits(h, c.entries)
	if n > 0 && c.run[n-1].Epoch == h.LeaderEpoch {
		c.run[n-1].To = h.NextOffset()
	} else {
		c.run = append(c.run, SpanOf(h))
	}
}

func (c *epochComparison) endRun() {
	if c.proven && !c.disordered {
		c.wrong = append(c.wrong, c.run...)
	}
	c.run = nil
	c.proven = false
	c.disordered = false
}

// FindWrong returns the offsets for which the batches prove the entries wrong; see epochComparison. The snapshot must
// reference all segments. FindWrong reads their files directly, because a segment's own scan would skip the batches
// that count as corrupt only because they contradict the entries.
func FindWrong(ctx context.Context, v *logview.Snapshot, entries []checkpoint.EpochEntry, knownWrong bool) (
	[]checkpoint.EpochSpan, error,
) {
	firsts := make([]record.Header, len(v.Segments)+1)
	for i, s := range v.Segments {
		var err error
		if firsts[i], err = firstHeader(s.Log()); err != nil {
			return nil, err
		}
	}
	c := epochComparison{entries: entries, knownWrong: knownWrong}
	for i, s := range v.Segments {
		if sameEpoch(firsts[i], firsts[i+1]) && !Contradicts(firsts[i], entries) && !Contradicts(firsts[i+1], entries) {
			c.add(firsts[i]) // the whole segment has this epoch, so it needs no scan
			continue
		}
		end, err := v.EndOf(i)
		if err == nil {
			err = eachHeader(ctx, s.Log(), end, s.BaseOffset(), v.NextOffset(i), c.add)
		}
		if err != nil {
			return nil, err
		}
	}
	c.endRun()
	return c.wrong, nil
}

// Correct makes the epochs agree with a span, in memory, and reports that.
func Correct(epochs *checkpoint.LeaderEpochs, span checkpoint.EpochSpan, log *slog.Logger) {
	log.Warn("the leader epoch checkpoint contradicts the batches; correcting it", "epoch", span.Epoch,
		"first_offset", span.From, "next_offset", span.To)
	epochs.Overwrite(span)
}
