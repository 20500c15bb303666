package commitlog

import (
	"context"

	"tidemark/internal/storage/checkpoint"
	"tidemark/record"
)

func hasEpoch(h record.Header) bool { return h.Magic >= 2 && h.LeaderEpoch >= 0 }

func spanOf(h record.Header) checkpoint.EpochSpan {
	return checkpoint.EpochSpan{Epoch: h.LeaderEpoch, From: h.BaseOffset, To: h.NextOffset()}
}

// contradicts reports whether the entries give any offset of a batch another leader epoch than its header does.
func contradicts(h record.Header, entries []checkpoint.EpochEntry) bool {
	last := checkpoint.EpochAt(entries, h.LastOffset)
	return hasEpoch(h) && last >= 0 && (last != h.LeaderEpoch || splits(h, entries))
}

// splits reports whether the leader epoch changes inside a batch.
func splits(h record.Header, entries []checkpoint.EpochEntry) bool {
	first := checkpoint.EpochAt(entries, h.BaseOffset)
	return first >= 0 && first != checkpoint.EpochAt(entries, h.LastOffset)
}

// epochComparison finds the offsets for which the batches prove the entries wrong. One corrupt header must not be
// enough for that. The proof is therefore that adjacent batches contradict the entries, or that an entry begins inside
// a batch. Those batches must also be in order with their neighbors.
type epochComparison struct {
	entries    []checkpoint.EpochEntry
	knownWrong bool // the entries need no further proof

	previous           int32                  // the epoch of the last batch
	run                []checkpoint.EpochSpan // the contradicting batches since the last one that agreed
	proven, disordered bool                   // properties of run
	wrong              []checkpoint.EpochSpan
}

func (c *epochComparison) add(h record.Header) {
	if !hasEpoch(h) {
		return
	}
	c.disordered, c.previous = c.disordered || h.LeaderEpoch < c.previous, h.LeaderEpoch
	if !contradicts(h, c.entries) {
		c.endRun()
		return
	}
	n := len(c.run)
	if n > 1 && c.run[n-2].Epoch == h.LeaderEpoch { // a corrupt header lies between two batches of this epoch
		n--
		c.run, c.disordered = c.run[:n], false
	}
	c.proven = n > 0 || c.knownWrong || splits(h, c.entries)
	if n > 0 && c.run[n-1].Epoch == h.LeaderEpoch {
		c.run[n-1].To = h.NextOffset()
	} else {
		c.run = append(c.run, spanOf(h))
	}
}

func (c *epochComparison) endRun() {
	if c.proven && !c.disordered {
		c.wrong = append(c.wrong, c.run...)
	}
	c.run, c.proven, c.disordered = nil, false, false
}

// findWrongEpochs runs an epochComparison over pinned segments. Unlike their own scans, it includes the batches that
// count as corrupt because of the entries.
func findWrongEpochs(ctx context.Context, v *logView, entries []checkpoint.EpochEntry, knownWrong bool) (
	[]checkpoint.EpochSpan, error,
) {
	firsts := make([]record.Header, len(v.segments)+1)
	for i, s := range v.segments {
		var err error
		if firsts[i], err = firstHeader(s.Log()); err != nil {
			return nil, err
		}
	}
	c := epochComparison{entries: entries, knownWrong: knownWrong}
	for i, s := range v.segments {
		if sameEpoch(firsts[i], firsts[i+1]) && !contradicts(firsts[i], entries) && !contradicts(firsts[i+1], entries) {
			c.add(firsts[i])
			continue
		}
		end, err := v.endOf(i)
		if err == nil {
			err = eachHeader(ctx, s.Log(), end, s.BaseOffset(), v.nextOffset(i), c.add)
		}
		if err != nil {
			return nil, err
		}
	}
	c.endRun()
	return c.wrong, nil
}
