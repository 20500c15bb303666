package objects

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/storage/format/layout"
)

// LeaderEpochs is the file suffix for a segment's leader-epoch-checkpoint, which covers the log up to the segment's
// end.
const LeaderEpochs = ".epochs"

// The parts of the .indexes object, in order.
const (
	offsetPart = iota
	timePart
	snapshotPart
	epochsPart
	txnPart
	partCount
)

var partSuffixes = []string{layout.OffsetIndex, layout.TimeIndex, layout.Snapshot, LeaderEpochs, layout.TxnIndex}

// smallIndexes is the size up to which all indexes are downloaded at once, because the extra bytes cost less than a
// second request.
const smallIndexes = 256 << 10

// position is a byte position in an object, before and after encryption.
type position struct{ original, stored int64 }

// indexParts has the start of each part, and the end of the last.
type indexParts [partCount + 1]position

// parse reads the positions of the parts from a manifest. Each non-empty part includes the encryption overhead.
func (p *indexParts) parse(j indexesJSON, overhead int64) error {
	for i, part := range []*partJSON{j.Offset, j.Time, j.Snapshot, j.Epochs, j.Txn} {
		p[i+1] = p[i]
		switch {
		case part == nil && i != txnPart:
			return errors.New("segmentIndexes lacks an index")
		case part == nil || part.Size == 0:
			continue
		case int64(part.Position) != p[i].stored || int64(part.Size) <= overhead:
			return fmt.Errorf("segmentIndexes has an index of %d bytes at position %d, after one that ends at %d",
				part.Size, part.Position, p[i].stored)
		}
		p[i+1].stored += int64(part.Size)
		p[i+1].original += int64(part.Size) - overhead
	}
	return nil
}

// indexBlocks implements [download.Blocks] for small or encrypted indexes. It holds each block's start, and then the
// end.
type indexBlocks []position

// groups returns one block for small indexes. Otherwise each part is its own block, except that the offset index and
// the time index share a block, because a lookup needs both.
func (p *indexParts) groups() indexBlocks {
	if p[partCount].stored <= smallIndexes {
		return indexBlocks{p[0], p[partCount]}
	}
	return slices.Compact(append(indexBlocks{p[offsetPart]}, p[snapshotPart:]...))
}

func (b indexBlocks) At(pos int64) int {
	return slices.IndexFunc(b, func(p position) bool { return p.original > pos }) - 1
}

func (b indexBlocks) Start(n int) (original, stored int64) { return b[n].original, b[n].stored }

// decrypt decrypts, in place, the parts in a buffer that starts at the given stored position.
func (p *indexParts) decrypt(key *dataKey, stored []byte, from int64) ([]byte, error) {
	plain := stored[:0]
	for i := range partCount {
		start, end := p[i].stored-from, p[i+1].stored-from
		if start < 0 || start == end || end > int64(len(stored)) {
			continue
		}
		part, err := key.open(stored[start:end])
		if err != nil {
			return nil, err
		}
		plain = append(plain, part...)
	}
	return plain, nil
}
