package cluster

import (
	"encoding/binary"
	"math"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// The position of the leader epoch in a batch. No checksum covers it.
const epochStart, epochEnd = 12, 16

type epochRange struct{ lowest, highest int32 }

func epochOf(batch []byte) int32 { return int32(binary.BigEndian.Uint32(batch[epochStart:])) }

// plausibleEpochs returns the leader epochs that batch i could have without a sign of corruption. A lower epoch than
// that of the batch before it is such a sign, except at the start of a segment or at the end of the log, where a broker
// that restores its checkpoint may blame only the earlier batch.
func plausibleEpochs(batches []*storedBatch, i int) epochRange {
	plausible := epochRange{lowest: 0, highest: math.MaxInt32}
	trusted := i - 1
	if batches[i].pos == 0 || i+1 == len(batches) {
		trusted--
	}
	if trusted >= 0 {
		plausible.lowest = epochOf(batches[trusted].intact)
	}
	if i+1 < len(batches) {
		plausible.highest = epochOf(batches[i+1].intact)
	}
	return plausible
}

// hasUndetectableEpochWith reports whether a flipped bit would give the batch a wrong leader epoch that neither the
// checkpoint nor the other batches reveal. "What is not detected" in doc/guides/corruption.md describes that limit.
func (b *storedBatch) hasUndetectableEpochWith(at, bit int) bool {
	if at < epochStart || at >= epochEnd {
		return false
	}
	header := slices.Clone(b.intact[:epochEnd])
	header[at] ^= 1 << bit
	wrong := epochOf(header)
	if b.mayLoseCheckpoint && b.plausibleEpochs.lowest <= wrong && wrong <= b.plausibleEpochs.highest {
		return true
	}
	return wrong == b.epochInCheckpoint()
}

func (b *storedBatch) epochInCheckpoint() int32 {
	name := filepath.Join(filepath.Dir(b.path), layout.LeaderEpochFile)
	text, _ := vfs.ReadFile(b.node.FS, name) // a missing or malformed file has no entries
	entries, _ := checkpoint.ParseEpochs(name, text)
	return checkpoint.EpochAt(entries, b.offset)
}
