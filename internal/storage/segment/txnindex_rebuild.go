package segment

import (
	"fmt"
	"slices"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// rebuildTxns computes the transaction index from the log, and replaces the file if it differs. Existing entries stay
// unless the log contradicts them, because their markers may have been lost to compaction or corruption. The caller
// holds checkMu.
//
// If Env.Aborted is nil, nothing can replay the log. There is then nothing to compare the index with, so it is used as
// it is.
func (s *Segment) rebuildTxns(reason string) error {
	if s.names.is(namesReadOnly) { // the replay may have to mark transactions as undecided
		s.current.update(func(f *fileSet) { f.txnsInDoubt = true })
		return nil
	}
	if s.env.Aborted != nil {
		s.setTxnTrust(unchecked)
		if err := s.replayTxns(reason); err != nil {
			return fmt.Errorf("rebuild transaction index of segment %020d: %w", s.base, err)
		}
	}
	s.setTxnTrust(compared)
	return nil
}

// replayTxns merges two lists: the stored entries that the log does not contradict, and the entries that a replay of
// the producer state yields. It replaces the index unless that already has the result.
func (s *Segment) replayTxns(reason string) error {
	if err := s.mayRebuild(); err != nil {
		return err
	}
	appended, err := s.startBacklog()
	if err != nil {
		return err
	}
	defer s.stopBacklog()
	old := s.files().txns
	stored, problem, err := s.readTxns()
	if err != nil {
		return err
	}
	stored = txnsBelow(stored, appended.from.next)
	filter := txnFilter{rest: s.plausibleTxns(stored), lastMarker: map[int64]int64{}}
	// Env.Aborted replays the producer state over the batches that eachBatch passes to it. The filter sees them too.
	eachBatch := func(replay BatchFunc) error {
		filterAndReplay := func(sc *scanner) error {
			err := filter.batch(sc.Header(), sc.Batch)
			if err == nil {
				err = replay(sc.Header(), sc.Batch)
			}
			return batchlog.IgnoreCorruption(err)
		}
		return s.scanForRebuild(appended.from, filterAndReplay)
	}
	replayed, err := s.env.Aborted(s, eachBatch)
	if err != nil {
		return err
	}
	want := mergeTxns(filter.finish(), replayed)
	if problem == "" && slices.Equal(stored, want) {
		return nil
	}
	s.logTxnRebuild(reason)
	draft, err := s.draftTxns(want)
	if err != nil && !needsMemory(err) {
		return err
	}
	if err := s.replaceTxns(old, draft, want, appended); err != nil || !s.files().stored(HasTxn) {
		return err
	}
	return s.env.Files.FS().SyncDir(s.env.Dir())
}

// readTxns returns the readable entries of the transaction index, and the problem of its file or "".
func (s *Segment) readTxns() (txns []index.AbortedTxn, problem string, err error) {
	if !s.has(HasTxn) {
		return nil, "", nil
	}
	f, err := s.useIndexes(func(f *fileSet) (err error) {
		txns = nil
		if !f.stored(HasTxn) {
			return mismatchError(errUnstored.Error())
		}
		if txns, err = f.txns.All(); err != nil {
			return err
		}
		return f.txns.Check()
	})
	problem, err = asProblem(err)
	return withTxns(txns, f.unwritten...), problem, err
}

// replaceTxns publishes txns and the aborts that were appended since. draft is a temporary file that holds txns, or nil
// if none could be written. The outcomes are:
//   - If [Segment.RewriteAborted] has replaced the index old meanwhile, its result stays, and the draft is removed.
//   - If there is no draft, or the disk is full or read-only, the entries stay in memory, which is not an error.
//   - After any other error, the entries stay in memory too, and the error is returned.
//   - Otherwise the draft becomes the index file.
func (s *Segment) replaceTxns(old, draft *index.TxnIndex, txns []index.AbortedTxn, appended *backlog) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.flush.dirty.Store(true)
	stillCurrent := s.files().txns == old
	all := withTxns(txns, appended.aborted...)
	if stillCurrent {
		s.keepTxnsInMemory(all)
	}
	if draft == nil {
		return nil
	}
	for i := len(txns); i < len(all) && err == nil; i++ {
		err = draft.Append(all[i])
	}
	if err == nil {
		err = draft.Sync() // does nothing without new entries
	}
	if err == nil && stillCurrent {
		err = s.installTxnsLocked(draft, all)
	} else {
		_ = draft.Remove() // if this fails, the next startup removes the file
	}
	if needsMemory(err) {
		return nil
	}
	return err
}

// plausibleTxns drops entries that contradict themselves, and stops at the first entry that is out of order.
func (s *Segment) plausibleTxns(txns []index.AbortedTxn) []index.AbortedTxn {
	var out []index.AbortedTxn
	last := s.base - 1
	for _, t := range txns {
		if t.LastOffset <= last {
			break
		}
		if !t.Plausible() || t.ProducerID < 0 {
			continue
		}
		out = append(out, t)
		last = t.LastOffset
	}
	return out
}

// txnFilter drops an entry if the batch at its offset is not an abort marker of its producer, or if an earlier
// marker has ended its transaction.
type txnFilter struct {
	kept       []index.AbortedTxn // the entries that have passed
	rest       []index.AbortedTxn // the entries whose markers the scan has not reached
	lastMarker map[int64]int64    // offsets by producer id
}

func (k *txnFilter) spansMarker(t index.AbortedTxn) bool {
	marker, found := k.lastMarker[t.ProducerID]
	return found && t.FirstOffset <= marker
}

func (k *txnFilter) batch(h record.Header, load func() ([]byte, error)) error {
	for len(k.rest) > 0 && k.rest[0].LastOffset <= h.LastOffset {
		t := k.rest[0]
		k.rest = k.rest[1:]
		if t.LastOffset >= h.BaseOffset {
			aborts, err := IsAbort(h, load)
			if err != nil {
				return err
			}
			if !aborts || t.ProducerID != h.ProducerID {
				continue
			}
		}
		if !k.spansMarker(t) {
			k.kept = append(k.kept, t)
		}
	}
	if h.IsControl() {
		k.lastMarker[h.ProducerID] = h.LastOffset
	}
	return nil
}

// finish returns the entries that have passed, including those whose markers lie beyond the last batch of the scan.
func (k *txnFilter) finish() []index.AbortedTxn {
	return append(k.kept, slices.DeleteFunc(k.rest, k.spansMarker)...)
}

// mergeTxns merges two lists that are sorted by LastOffset. If their entries for a marker do not match, b wins.
func mergeTxns(a, b []index.AbortedTxn) []index.AbortedTxn {
	var out []index.AbortedTxn
	for len(a) > 0 || len(b) > 0 {
		if len(b) == 0 || len(a) > 0 && a[0].LastOffset < b[0].LastOffset {
			out = append(out, a[0])
			a = a[1:]
			continue
		}
		if len(a) > 0 && a[0].LastOffset == b[0].LastOffset {
			if a[0].Matches(b[0]) {
				b = b[1:]
				continue
			}
			a = a[1:]
		}
		out = append(out, b[0])
		b = b[1:]
	}
	return out
}
