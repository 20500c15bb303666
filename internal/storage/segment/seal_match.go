package segment

import (
	"fmt"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
)

func (s *Segment) storedSeal() (Seal, bool) {
	if s.env.Seal == nil {
		return Seal{}, false
	}
	return s.env.Seal(s.base)
}

// trySeal adopts the results in the stored seal, if there is one and it matches the files. The caller holds checkMu.
func (s *Segment) trySeal() error {
	if s.current.load().sealTried() || s.isActive() {
		return nil
	}
	s.current.update(func(f *fileSet) { f.seal = sealAbsent })
	seal, ok := s.storedSeal()
	if !ok {
		return nil
	}
	if !s.matchesQuickly(seal) {
		if ok, err := s.matchSeal(seal); !ok {
			return err
		}
	}
	for _, c := range seal.Corruption {
		c.Err.File = s.LogName()
		s.recordCorruption(c)
	}
	s.setLargest(seal.Largest)
	s.setVerified()
	s.current.update(func(f *fileSet) {
		f.level = compared
		f.seal = sealAdopted
		f.corruptionAtBuild = s.content.load().corruptionCount
		if max(seal.Indexes[offsetIndexSum].SizeBytes, seal.Indexes[timeIndexSum].SizeBytes) > fullySummedBytes {
			f.level = endsChecked // the checksums skip the middle of the files
		}
		f.txnLevel = compared
	})
	return nil
}

// matchesQuickly compares the files with a seal in few reads. The [Metadata] shows that the log is unchanged. Of a
// large offset or time index it compares only the length and the closing entry, because lookups confirm the entries
// that they use. If the result is false, matchSeal decides.
func (s *Segment) matchesQuickly(seal Seal) bool {
	if m, _, valid := s.storedMetadata(); !valid || !m.sealCovers(s.current.load()) {
		return false
	}
	f := s.files()
	toSum := HasIndex | HasTime | HasTxn
	want := seal.Indexes
	if size := want[offsetIndexSum].SizeBytes; size > fullySummedBytes {
		if n, err := f.offsets.Len(); err != nil || int64(n)*index.OffsetEntrySize != size {
			return false
		}
		toSum &^= HasIndex
		want[offsetIndexSum] = FileSum{SizeBytes: -1}
	}
	if size := want[timeIndexSum].SizeBytes; size > fullySummedBytes {
		if n, err := f.times.Len(); err != nil || int64(n)*index.TimeEntrySize != size {
			return false
		}
		if last, _, err := f.times.Last(); err != nil || last != seal.Largest {
			return false
		}
		toSum &^= HasTime
		want[timeIndexSum] = FileSum{SizeBytes: -1}
	}
	sums, err := s.indexSums(toSum)
	return err == nil && sums == want
}

// confirmSeal compares what matchesQuickly has left out.
func (s *Segment) confirmSeal() error {
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if s.current.load().seal != sealAdopted {
		return nil
	}
	if seal, found := s.storedSeal(); found { // if not, this process has renewed the seal
		if ok, err := s.matchSeal(seal); !ok {
			return err
		}
	}
	s.SetSealed()
	return nil
}

// matchSeal compares the whole fingerprint. If it differs, the segment drops what it has adopted, and needs a full
// check. The caller holds checkMu.
func (s *Segment) matchSeal(seal Seal) (bool, error) {
	reason, err := s.sealMismatch(seal)
	if err != nil || reason == "" {
		return err == nil, err
	}
	s.env.Metrics.SealsInvalid.Add(1)
	s.env.Logger.Info("segment changed since it was verified; it will be checked again",
		"segment", s.LogName(), "reason", reason)
	s.current.update(func(f *fileSet) {
		f.level = unchecked
		f.txnLevel = unchecked
		f.seal = sealAbsent
	})
	s.content.update(func(c *contentInfo) { c.verified = false })
	if reason == reasonTxnsChanged {
		err = s.rebuildTxns(reason)
	}
	return false, err
}

// sealMismatch returns how the files differ from a seal, or "" if they match.
func (s *Segment) sealMismatch(seal Seal) (string, error) {
	size, err := s.Size()
	if err != nil {
		return "", err
	}
	if size != seal.SizeBytes {
		return fmt.Sprintf("the log has %d bytes, not %d", size, seal.SizeBytes), nil
	}
	first, last, err := s.headerSums(size, seal.LastPos)
	if err != nil {
		return "", err
	}
	if first != seal.First || last != seal.Last {
		return "the first or the last batch has changed", nil
	}
	sums, err := s.indexSums(HasIndex | HasTime | HasTxn)
	if isBadIndex(err) {
		return err.Error(), nil
	}
	if err != nil {
		return "", err
	}
	if got, want := sums[txnIndexSum], seal.Indexes[txnIndexSum]; got != want && got.SizeBytes == want.SizeBytes {
		return reasonTxnsChanged, nil
	}
	if sums != seal.Indexes {
		return "an index has changed", nil
	}
	for _, c := range seal.Corruption {
		if repaired, err := s.isRepaired(c); repaired || err != nil {
			return "corrupt bytes were replaced", err
		}
	}
	return "", nil
}

// isRepaired reports whether a corrupt range has been replaced by a good batch, as in a file that was copied from
// another replica. The fingerprint does not cover those bytes.
func (s *Segment) isRepaired(c Corruption) (bool, error) {
	var batches batchlog.Reader
	batches.Reset(s.Log(), c.Pos, c.End, batchlog.Options{Base: c.From, Limit: c.To, Checksums: true})
	return batches.Next(), batchlog.IgnoreCorruption(batches.Err())
}
