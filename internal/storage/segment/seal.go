package segment

import "tidemark/internal/storage/index"

// Seal is a verification record, the stored result of a full check of an inactive segment: its log was verified and its
// indexes matched. The seal lets later runs skip that check. It carries a fingerprint of the files, because Kafka or an
// operator may change them between two runs. A seal whose fingerprint no longer matches is invalid.
type Seal struct {
	BaseOffset int64
	SizeBytes  int64  // size of the .log file
	First      uint32 // CRC-32C of the first header; 0 if the log is empty
	Last       uint32 // CRC-32C of the last header, at LastPos
	LastPos    int64
	Largest    index.TimeEntry
	Aborts     bool       // the transaction index has entries
	Indexes    [3]FileSum // fingerprints of the offset, time and transaction index
	Corruption []Corruption

	// VerifiedMs is the time of the check, or 0 if unknown. The store keeps it in a separate entry.
	VerifiedMs int64
}

// The positions in Seal.Indexes.
const (
	offsetIndexSum = iota
	timeIndexSum
	txnIndexSum
)

// sealState is what a segment knows about its stored seal.
type sealState uint8

const (
	sealUnknown  sealState = iota // the files have not been compared with it
	sealExpected                  // not compared either, but the [Metadata] shows that the sealed log is unchanged
	sealAbsent                    // there is none, or it does not describe the current files
	sealAdopted                   // the first use has accepted it, possibly without comparing the whole fingerprint
	sealStored                    // this process has written it, or the scrub has compared the whole fingerprint
)

func (x *indexSet) sealTried() bool { return x.seal != sealUnknown && x.seal != sealExpected }

func (x *indexSet) sealed() bool { return x.seal == sealAdopted || x.seal == sealStored }

// Seal computes the seal of the segment, for the caller to store. It returns false if the segment is active, replaced
// or not fully checked, if it has too much corruption to list, or if its [Version] changed during the call.
func (s *Segment) Seal() (Seal, bool, error) {
	if !s.sealable() {
		return Seal{}, false, nil
	}
	before := s.Version()
	seal, ok, err := s.computeSeal()
	if s.Version() != before || s.isReplaced() {
		return Seal{}, false, nil
	}
	if isBadIndex(err) { // an index has changed since its check, so the scrub must check it again
		s.current.update(func(f *fileSet) {
			f.level = endsChecked
			f.txnLevel = unchecked
			f.seal = sealAbsent
		})
	}
	return seal, ok, err
}

func (s *Segment) sealable() bool {
	f := s.current.load()
	return !s.isActive() && s.Verified() && f.fullyChecked() && f.unstored == 0 && len(f.unwritten) == 0
}

// Version is a comparable value that changes with everything that a [Seal] describes: when an index is replaced, the
// log is truncated, or corruption is found.
type Version struct {
	offsets     *index.OffsetIndex
	txns        *index.TxnIndex
	unstored    PresentFiles
	generation  uint64
	corruptions int64
}

// Version returns the current version. It does no I/O.
func (s *Segment) Version() Version {
	f := s.files()
	return Version{f.offsets, f.txns, f.unstored, f.generation, s.content.load().corruptionCount}
}

func (s *Segment) computeSeal() (Seal, bool, error) {
	size, err := s.Size()
	if err != nil {
		return Seal{}, false, err
	}
	list := s.knownCorruption()
	if len(list) > sealMaxCorruption {
		return Seal{}, false, nil
	}
	seal := Seal{BaseOffset: s.base, SizeBytes: size, Corruption: list}
	if seal.Largest, err = s.largestEntry(); err != nil {
		return Seal{}, false, err
	}
	if seal.LastPos, err = s.lastBatchPos(size); err != nil {
		return Seal{}, false, err
	}
	if seal.First, seal.Last, err = s.headerSums(size, seal.LastPos); err != nil {
		return Seal{}, false, err
	}
	if seal.Indexes, err = s.indexSums(HasIndex | HasTime | HasTxn); err != nil {
		return Seal{}, false, err
	}
	// The checksum skips the middle of a large transaction index, and no lookup could confirm those entries.
	if seal.Indexes[txnIndexSum].SizeBytes > fullySummedBytes {
		if err := s.files().txns.Check(); err != nil {
			return Seal{}, false, err
		}
	}
	seal.Aborts = seal.Indexes[txnIndexSum].SizeBytes > 0
	return seal, true, nil
}

// Sealed reports whether the segment is known to have a matching seal.
func (s *Segment) Sealed() bool { return s.current.load().sealed() }

// SetSealed records that the caller has stored the seal.
func (s *Segment) SetSealed() { s.current.update(func(f *fileSet) { f.seal = sealStored }) }

// lastBatchPos returns 0 if there is no batch.
func (s *Segment) lastBatchPos(size int64) (int64, error) {
	sc, err := s.trySeek(lastEntry, size, scanOptions{mayBeTorn: true, skipCorruption: true})
	if err != nil {
		return 0, err
	}
	defer sc.close()
	var pos int64
	for sc.next() {
		pos = sc.Pos()
	}
	return pos, sc.ioErr()
}
