package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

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

	// TxnsUnchecked marks a seal of data format 4 or earlier. It does not prove that the transaction index has entries
	// for the aborted records that compaction has left below the log start offset.
	TxnsUnchecked bool
}

// sealState is what a segment knows about its stored seal.
type sealState uint8

const (
	sealUnknown sealState = iota // Env.Seal has not been called
	sealAbsent
	sealStored // and it matches the files
)

// FileSum is the fingerprint of an index file.
type FileSum struct {
	SizeBytes int64  // -1 if the file does not exist
	Sum       uint32 // CRC-32C of the file or, if it is larger than 64 KiB, of its first and last 32 KiB
}

// sumPart is the number of bytes at each end of an index file that its checksum covers. It limits the cost of matching
// a seal.
const sumPart = 32 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal computes the seal of the segment, for the caller to store. It returns false if the segment is active, replaced
// or not fully checked, if it has too much corruption to list, or if its [Version] changed during the call.
func (s *Segment) Seal() (Seal, bool, error) {
	if !s.sealable() {
		return Seal{}, false, nil
	}
	from := s.Version()
	seal, ok, err := s.computeSeal()
	if s.Version() != from || s.isReplaced() {
		return Seal{}, false, nil
	}
	if isBadIndex(err) { // it has changed since its check, so the scrub must check it again
		s.current.update(func(f *fileSet) { f.level, f.txnLevel, f.seal = endsChecked, unchecked, sealAbsent })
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
	return Version{f.offsets, f.txns, f.unstored, f.generation, s.content.load().count}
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
	if seal.Indexes, err = s.indexSums(); err != nil {
		return Seal{}, false, err
	}
	if seal.Indexes[2].SizeBytes > 2*sumPart { // no lookup could confirm the entries that indexSums has skipped
		if err := s.files().txns.Check(); err != nil {
			return Seal{}, false, err
		}
	}
	seal.Aborts = seal.Indexes[2].SizeBytes > 0
	return seal, true, nil
}

// Sealed reports whether the segment is known to have a matching seal.
func (s *Segment) Sealed() bool { return s.current.load().seal == sealStored }

// SetSealed records that the caller has stored the seal.
func (s *Segment) SetSealed() { s.current.update(func(f *fileSet) { f.seal = sealStored }) }

// trySeal adopts the results in the stored seal, if there is one and it matches the files. The caller holds checkMu.
func (s *Segment) trySeal() error {
	if s.env.Seal == nil || s.current.load().seal != sealUnknown || s.isActive() {
		return nil
	}
	s.current.update(func(f *fileSet) { f.seal = sealAbsent })
	seal, ok := s.env.Seal(s.base)
	if !ok {
		return nil
	}
	reason, err := s.sealMismatch(seal)
	if err != nil {
		return err
	}
	if reason != "" {
		s.env.Metrics.SealsInvalid.Add(1)
		s.env.Logger.Info("segment changed since it was verified; it will be checked again",
			"segment", s.LogName(), "reason", reason)
		if reason == reasonTxnsChanged {
			return s.rebuildTxns(reason)
		}
		return nil
	}
	for _, d := range seal.Corruption {
		d.Err.File = s.LogName()
		s.recordCorruption(d)
	}
	s.setLargest(seal.Largest)
	s.setVerified()
	s.current.update(func(f *fileSet) {
		f.level, f.seal, f.corruptionAtBuild = compared, sealStored, s.content.load().count
		if max(seal.Indexes[0].SizeBytes, seal.Indexes[1].SizeBytes) > 2*sumPart {
			f.level = endsChecked // the checksums skip the middle of the files
		}
		if !seal.TxnsUnchecked {
			f.txnLevel = compared
		}
	})
	return nil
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
	sums, err := s.indexSums()
	if isBadIndex(err) {
		return err.Error(), nil
	}
	if err != nil {
		return "", err
	}
	if sums[2] != seal.Indexes[2] && sums[2].SizeBytes == seal.Indexes[2].SizeBytes {
		return reasonTxnsChanged, nil
	}
	if sums != seal.Indexes {
		return "an index has changed", nil
	}
	for _, d := range seal.Corruption {
		if repaired, err := s.isRepaired(d); repaired || err != nil {
			return "corrupt bytes were replaced", err
		}
	}
	return "", nil
}

// isRepaired reports whether a corrupt range has been replaced by a good batch, as in a file that was copied from
// another replica. The fingerprint does not cover those bytes.
func (s *Segment) isRepaired(d Corruption) (bool, error) {
	var batches batchlog.Reader
	batches.Reset(s.Log(), d.Pos, d.End, batchlog.Options{Base: d.From, Limit: d.To, Checksums: true})
	return batches.Next(), batchlog.IgnoreCorruption(batches.Err())
}

// lastBatchPos returns 0 if there is no batch.
func (s *Segment) lastBatchPos(size int64) (int64, error) {
	sc, err := s.trySeek(lastEntry, size, scanOptions{mayBeTorn: true})
	if err != nil {
		return 0, err
	}
	defer sc.close()
	pos := int64(0)
	for sc.next() {
		pos = sc.Pos()
	}
	return pos, sc.ioErr()
}

func (s *Segment) headerSums(size, lastPos int64) (first, last uint32, err error) {
	if first, err = s.headerSum(0, size); err != nil {
		return 0, 0, err
	}
	last, err = s.headerSum(lastPos, size)
	return first, last, err
}

func (s *Segment) headerSum(pos, size int64) (uint32, error) {
	var buf [record.HeaderSize]byte
	part := buf[:max(min(int64(len(buf)), size-pos), 0)]
	if len(part) == 0 {
		return 0, nil
	}
	if err := readFull(s.Log(), part, pos); err != nil {
		return 0, err
	}
	return crc32.Checksum(part, castagnoli), nil
}

func (s *Segment) indexSums() (sums [3]FileSum, err error) {
	f := s.files()
	verify := [...]func([]byte) error{f.offsets.VerifyPrefix, f.times.VerifyPrefix, f.txns.VerifyPrefix}
	for i, p := range []PresentFiles{HasIndex, HasTime, HasTxn} {
		sums[i].SizeBytes = -1
		if !s.has(p) {
			continue
		}
		if sums[i], err = s.fileSum(s.path(fileKinds[i+1]), verify[i]); err != nil {
			return sums, err
		}
	}
	return sums, nil
}

// fileSum also passes the beginning of the file to verify, or all of it if the checksum covers all.
func (s *Segment) fileSum(name string, verify func([]byte) error) (FileSum, error) {
	f, err := s.env.Files.FS().Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return FileSum{SizeBytes: -1}, nil
	}
	if err != nil {
		return FileSum{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return FileSum{}, err
	}
	sum := FileSum{SizeBytes: info.Size()}
	head := min(info.Size(), sumPart)
	tail := max(head, info.Size()-sumPart)
	buf := make([]byte, head+info.Size()-tail)
	if err := readFull(f, buf[:head], 0); err != nil {
		return sum, err
	}
	if err := readFull(f, buf[head:], tail); err != nil {
		return sum, err
	}
	sum.Sum = crc32.Checksum(buf, castagnoli)
	if tail > head {
		buf = buf[:head]
	}
	return sum, verify(buf)
}
