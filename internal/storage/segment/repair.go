package segment

import (
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Package selfheal uses the functions in this file to repair a corrupt segment, or to accept the loss of its records.

// EachIntact calls fn with the position and the bytes of every intact batch of an inactive segment. It uses no index,
// verifies the very bytes that it passes on, and records any new corruption.
func (s *Segment) EachIntact(fn func(pos int64, batch []byte) error) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	return s.eachIntact(size, fn)
}

func (s *Segment) eachIntact(end int64, fn func(pos int64, batch []byte) error) error {
	// No checksum covers the base offset of a batch. The option gaps detects one that is too high.
	sc := s.scan(0, end, scanOptions{checksums: true, gaps: true, noIndex: true, skipCorruption: true})
	defer sc.close()
	visit := func() error {
		defer sc.reserve()()
		batch, err := sc.Batch()
		if err != nil {
			return err
		}
		if !record.ValidCRC(batch) {
			sc.Reject(batchlog.WrongChecksum)
			return nil
		}
		return fn(sc.Pos(), batch)
	}
	for sc.next() {
		if err := visit(); err != nil {
			return err
		}
	}
	return sc.ioErr()
}

// WithDoubtfulSuccessor extends a corrupt range of an inactive segment over the next batch, if a gap in the offsets
// follows that batch. The corruption may have lowered its base offset, which no checksum covers.
//
// For example, if the offsets 30 to 39 are missing here, the successor may really have them:
//
//	| corrupt | successor: offsets 20 to 29 | batch from offset 40 |
//	^ c.Pos   ^ c.End                       ^ the new c.End; c.To becomes 40
func (s *Segment) WithDoubtfulSuccessor(c Corruption) (Corruption, error) {
	size, err := s.Size()
	if err != nil {
		return c, err
	}
	successor, ok, err := s.headerAt(c.End, size)
	if !ok || successor.Magic < 2 {
		return c, err
	}
	endPos := c.End + int64(successor.SizeBytes)
	nextOffset := s.limit.Load() // the base offset of the next segment
	if endPos < size {
		after, ok, err := s.headerAt(endPos, size)
		if _, corrupt := s.knownCorruption().at(endPos); !ok || corrupt {
			return c, err
		}
		nextOffset = after.BaseOffset
	}
	if nextOffset > successor.NextOffset() {
		c.End = endPos
		c.To = nextOffset
	}
	return c, nil
}

// StoredAborted returns the plausible entries of the transaction index, without comparing them with the log.
func (s *Segment) StoredAborted() ([]index.AbortedTxn, error) {
	txns, _, err := s.readTxns()
	return s.plausibleTxns(txns), err
}

// SaveCorruption keeps the bytes of a corrupt range, as far as the file still has them; see [SaveCutFile].
func (s *Segment) SaveCorruption(c Corruption, name string) (kept string, err error) {
	size, err := s.files().log.Size()
	if err != nil {
		return "", err
	}
	return SaveCutFile(s.env.Files.FS(), s.Log(), name, min(c.Pos, size), min(c.End, size))
}
