package segment

import (
	"encoding/binary"
	"hash/crc32"
)

// TxnSeal is the verification record of the last segment at a clean shutdown. It covers only the transaction index,
// and unlike a [Seal] it can be matched after further appends, so startup need not read it.
type TxnSeal struct {
	BaseOffset, EndOffset, SizeBytes int64
	Sum                              uint32 // CRC-32C of the entries below EndOffset, without their versions
}

// TxnSeal returns the seal for the log end offset end, or false if the transaction index is not known to be right.
func (s *Segment) TxnSeal(end int64) (TxnSeal, bool) {
	if !s.TxnsVerified() {
		return TxnSeal{}, false
	}
	return s.txnSealAt(end, s.size.Load())
}

func (s *Segment) txnSealAt(end, size int64) (TxnSeal, bool) {
	seal := TxnSeal{BaseOffset: s.base, EndOffset: end, SizeBytes: size}
	txns, problem, err := s.readTxns()
	var entry [32]byte
	for _, t := range txns {
		if t.LastOffset >= end {
			break
		}
		for i, n := range [...]int64{t.ProducerID, t.FirstOffset, t.LastOffset, t.LastStableOffset} {
			binary.BigEndian.PutUint64(entry[8*i:], uint64(n))
		}
		seal.Sum = crc32.Update(seal.Sum, castagnoli, entry[:])
	}
	return seal, problem == "" && err == nil
}

// TxnsVerified is like [Segment.TxnsReady], but first adopts the stored [TxnSeal] if it matches.
func (s *Segment) TxnsVerified() bool {
	end := s.current.load().inherited.next
	if s.TxnsReady() || s.env.TxnSeal == nil || end == 0 {
		return s.TxnsReady()
	}
	stored := s.env.TxnSeal()
	if stored.EndOffset != end {
		return false
	}
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if now, ok := s.txnSealAt(end, s.current.load().inherited.pos); ok && now == stored {
		s.setTxnTrust(compared)
	}
	return s.TxnsReady()
}

// reasonTxnsChanged leads to a replay, because the comparison with the markers does not notice every wrong first
// offset or last stable offset.
const reasonTxnsChanged = "an entry of the transaction index has changed"
