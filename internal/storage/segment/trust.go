package segment

import (
	"fmt"
	"sync/atomic"

	"tidemark/internal/base/locks"
)

// trustLevel is the level to which the indexes of a segment were checked against its log, now or according to a stored
// [Seal] (verification record). An operation calls ensureTrust with the level that it needs. The level only increases,
// except that [Segment.Unload] and noteScan may reset it.
//
//	event                                                              level afterwards
//	Open                                                               unchecked
//	ensure(endsChecked)                                                endsChecked
//	ensure(usable), above fullCheckBytes or defersChecks               usable
//	ensure(usable), smaller log                                        compared
//	ensure(txnsChecked), log of any size                               compared
//	first ensure, matching seal with TxnsUnchecked                     usable
//	first ensure, matching seal, an offset or time index > 2*sumPart   txnsChecked
//	first ensure, matching seal, smaller index files                   compared
//	Create, Recover, Recheck, a rebuild after any failed check         compared
//	OpenRemote                                                         txnsChecked, without a check
//	OpenRemote, after a call has found an entry wrong                  unchecked; the first ensure rebuilds
type trustLevel int32

const (
	// unchecked means that the indexes must not be used.
	unchecked trustLevel = iota
	// endsChecked means that the entries increase, and the last ones match the log. That is enough to find the largest
	// timestamp and the end of the log.
	endsChecked
	// usable means that lookups may use the offset and time index, but must confirm each entry with its batch, because the
	// segment was too large to compare while a reader waits.
	usable
	// txnsChecked is like usable, but the transaction index was also compared with the log. That index cannot be confirmed
	// entry by entry, because the dangerous fault is a missing entry.
	txnsChecked
	// compared means that all entries were compared with the log, or this process wrote them. They need no confirmation.
	compared
)

// fullCheckBytes is the size of the largest log whose headers are all read before the first lookup, in a
// process without background tasks. It limits the delay of that lookup.
const fullCheckBytes = 64 << 20

// checkState records how far the indexes were checked.
type checkState struct {
	// mu is held for the whole of a check, rebuild, recovery or truncation. It guards the plain fields and changes of
	// level. An operation that finds the level high enough does not take it.
	mu    locks.Mutex
	level atomic.Int32 // holds a trust value

	sealTried         bool  // Env.Seal has been called
	corruptionAtBuild int64 // corruption.count when the indexes were last built, or accepted with a seal

	sealed      atomic.Bool // a matching seal is stored
	mustRebuild atomic.Bool // see RequireRebuild
	// inheritedSize is the length that an active segment had when it was activated. Only that part needs a check,
	// because this process indexed the rest.
	inheritedSize atomic.Int64
	inheritedEnd  atomic.Int64 // the log end offset at that time, or 0

	offsetEndValid atomic.Bool // see ensureOffsetIndex
	txnOrderValid  atomic.Bool // see wroteTxnsFrom
	txnsSealed     atomic.Bool // see TxnsVerified
}

func (s *Segment) trusts(t trustLevel) bool { return trustLevel(s.check.level.Load()) >= t }

// raiseTrust records a successful check. The caller holds check.mu, or is the segment's only user.
func (s *Segment) raiseTrust(t trustLevel) {
	if !s.trusts(t) {
		s.check.level.Store(int32(t))
	}
}

// trustOwnIndexes records that this process wrote the indexes, so they need no check.
func (s *Segment) trustOwnIndexes() {
	s.raiseTrust(compared)
	s.check.corruptionAtBuild = s.corruption.count.Load()
}

// resetTrust returns to the state after Open. The caller is the segment's only user.
func (s *Segment) resetTrust() {
	s.disk.present.Store(uint32(s.disk.presentAtOpen))
	s.check.level.Store(int32(unchecked))
	s.check.sealed.Store(false)
	s.check.sealTried, s.check.corruptionAtBuild = false, 0
}

// RequireRebuild makes the first use rebuild the indexes, unless the segment has a matching seal. Call it for a segment
// that rolled just before a crash, because its closing time index entry may not have reached the disk.
func (s *Segment) RequireRebuild() { s.check.mustRebuild.Store(true) }

// ensureTrust raises the trust level to at least need, which is endsChecked, usable or txnsChecked. It rebuilds indexes
// that are missing or wrong.
func (s *Segment) ensureTrust(need trustLevel) error {
	if s.trusts(need) {
		return nil
	}
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	if err := s.ensureEndsLocked(); err != nil || s.trusts(need) {
		return err
	}
	size, err := s.sizeToCheck()
	if err != nil {
		return err
	}
	if size > fullCheckBytes || s.defersChecks() {
		s.raiseTrust(usable) // also keeps lookups from waiting for the comparison below
		if need == usable {
			return nil
		}
	}
	problem, txnProblem, err := s.compare(size)
	if err != nil {
		return err
	}
	if problem != "" {
		return s.backend.rebuildLocked(problem)
	}
	return s.finishComparison(txnProblem)
}

func (s *Segment) ensureEndsLocked() error {
	if s.trusts(endsChecked) {
		return nil
	}
	return s.backend.firstCheckLocked()
}

func (s localSegment) firstCheckLocked() error {
	if err := s.trySeal(); err != nil || s.trusts(endsChecked) {
		return err
	}
	problem, err := s.checkEnds()
	if err != nil {
		return err
	}
	if problem != "" {
		return s.rebuildLocked(problem)
	}
	s.raiseTrust(endsChecked)
	return nil
}

func (s *Segment) sizeToCheck() (int64, error) {
	if s.active.Load() {
		return s.check.inheritedSize.Load(), nil
	}
	return s.Size()
}

// finishComparison raises the level to compared, once the offset and time index are known to be right. If the
// transaction index has a problem, it rebuilds that index first. The caller holds check.mu.
func (s *Segment) finishComparison(txnProblem string) error {
	if txnProblem != "" {
		if err := s.rebuildTxns(txnProblem); err != nil {
			return fmt.Errorf("rebuild transaction index of segment %020d: %w", s.base, err)
		}
	}
	s.raiseTrust(compared)
	return nil
}
