package verify

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// producerCheck replays the producers of a segment from the snapshot at its start. It compares the result with the
// transaction index and the next snapshot. A compacted log lacks batches that went into both files, so there only
// markerCheck applies.
//
// A starting broker does not replay batches below the log start offset, so neither file has to reflect those batches.
type producerCheck struct {
	state   *rawlog.Replay
	known   bool               // the state at the start of the segment is known
	file    []index.AbortedTxn // the entries of the transaction index
	at      int                // the next entry in file
	pending []Finding          // reported only if the segment turns out not to be compacted
	broken  error              // the error that stopped the replay
	present bool               // the transaction index exists
	markers markerCheck
	// ahead holds tentative findings about index entries, keyed by their last stable offset. A finding is dropped if a
	// transactional batch begins at that offset.
	ahead map[int64]Finding
	// deleted holds the producers that have transactional batches below the log start offset.
	deleted map[int64]bool
}

func (x *producerCheck) name(c *segmentCheck) string { return c.path(layout.TxnIndex) }

// start reads the transaction index and the snapshot at the segment's start.
func (x *producerCheck) start(c *segmentCheck) {
	x.readIndex(c)
	x.ahead = map[int64]Finding{}
	x.deleted = map[int64]bool{}
	snapshot := false
	if c.hasSnapshot(c.base) {
		_, err := rawlog.ReadSnapshot(c.fs, c.target.Dir, c.base)
		snapshot = err == nil
	}
	x.known = snapshot || c.base == 0
	x.state, x.broken = rawlog.NewReplay(c.fs, c.target.Dir, c.target.TopicPartition(), c.base, snapshot)
}

// readIndex loads the complete entries and reports an incomplete last one.
func (x *producerCheck) readIndex(c *segmentCheck) {
	name := x.name(c)
	size, err := rawlog.FileSize(c.fs, name)
	if err != nil || size < 0 {
		return
	}
	x.present = true
	if tail := size % index.TxnEntrySize; tail != 0 && !c.mayGrow() {
		c.addIndexFinding(name, Error, TxnTorn, size-tail,
			fmt.Sprintf("the last entry is incomplete: it has only %d bytes", tail), showsAborted)
	}
	txns := index.OpenTxnIndex(index.Options{
		Files: filecache.New(c.fs, 1), Name: name, BaseOffset: c.base, ReadOnly: true,
	})
	defer txns.Close()
	if err = txns.Check(); err == nil || isTorn(err) {
		x.file, err = txns.All()
	}
	if err != nil {
		c.addIndexFinding(name, Error, TxnEntryWrong, -1, "unreadable transaction index: "+err.Error(),
			"read_committed consumers get an error in this segment")
		x.file = nil
	}
}

// isTorn reports whether the only fault of an index is an incomplete last entry.
func isTorn(err error) bool {
	var corruption *index.CorruptError
	return errors.As(err, &corruption) && corruption.Kind == index.Torn
}

func (x *producerCheck) batch(c *segmentCheck, h record.Header, pos int64, entry []byte) {
	if h.IsControl() && entry == nil {
		return
	}
	firstVisible := x.markers.firstOf(h.ProducerID, h.BaseOffset)
	x.markers.batch(x, c, h, entry)
	if h.IsTransactional() && h.LastOffset < c.logStart {
		x.deleted[h.ProducerID] = true
	}
	if h.IsTransactional() && !h.IsControl() {
		delete(x.ahead, h.BaseOffset)
	}
	if x.broken != nil {
		return
	}
	done, aborted, err := x.state.Batch(h, entry)
	if err != nil {
		x.broken = err
		if !c.compactedSoFar() && x.known && !c.report.Corrupt {
			c.add(Error, BadRecords, pos, h.BaseOffset, "the transaction state does not allow this batch: "+err.Error(),
				"Kafka's log recovery truncates the log here", "none: only a truncation would help")
		}
		return
	}
	if done != nil && done.Aborted {
		x.compareEntry(c, aborted, firstVisible)
	}
}

// compareEntry checks the entry of an aborted transaction. firstVisible is the offset of its first batch in this
// segment that is not deleted, or else that of its marker.
//
// A broker that started above the first offset of the transaction has written a higher one. So where the replayed
// offset is deleted, the entry may have any offset from there up to the first one that is still visible.
func (x *producerCheck) compareEntry(c *segmentCheck, aborted index.AbortedTxn, firstVisible int64) {
	deleted := func(offset int64) bool { return max(offset, c.base) < c.logStart }
	for x.at < len(x.file) && x.file[x.at].LastOffset < aborted.LastOffset {
		x.extra(c, x.file[x.at])
		x.at++
	}
	if x.at == len(x.file) || x.file[x.at].LastOffset > aborted.LastOffset {
		if !deleted(aborted.FirstOffset) || firstVisible < aborted.LastOffset {
			x.missing(c, aborted)
		}
		return
	}
	got := x.file[x.at]
	if deleted(aborted.FirstOffset) {
		aborted.FirstOffset = min(max(aborted.FirstOffset, got.FirstOffset), firstVisible)
	}
	if deleted(aborted.LastStableOffset) {
		aborted.LastStableOffset = min(max(aborted.LastStableOffset, got.LastStableOffset),
			x.markers.firstOpen(aborted.LastOffset+1))
	}
	if c.mayBeCompactedAway(got.FirstOffset, aborted.FirstOffset) {
		aborted.FirstOffset = got.FirstOffset
	}
	if c.mayBeCompactedAway(got.LastStableOffset, aborted.LastStableOffset) {
		aborted.LastStableOffset = got.LastStableOffset
	}
	// In a compacted log whose snapshots were rebuilt, this can be a false alarm if the cleaner has removed the first
	// batches of an aborted transaction. The repair does no harm then.
	if got != aborted && x.known {
		what := fmt.Sprintf("invalid transaction index entry: entry %d is %s, but the log has %s", x.at, txnText(got),
			txnText(aborted))
		if got.Matches(aborted) {
			x.ahead[got.LastStableOffset] = x.finding(c, x.at, TxnEntryWrong, got.LastOffset, what, filtersOthers)
		} else {
			x.deferFinding(c, TxnEntryWrong, got.LastOffset, what, filtersOthers)
		}
	}
	x.at++
}

// mayBeCompactedAway reports whether a transaction may really have begun at the stored offset, although the snapshot
// at the segment's start has a later one. If that was rebuilt, it lacks the batches that the cleaner has removed.
func (c *segmentCheck) mayBeCompactedAway(stored, replayed int64) bool {
	return c.logCompacted && 0 <= stored && stored < replayed && replayed < c.base
}

func txnText(t index.AbortedTxn) string {
	return fmt.Sprintf("(producer %d, offsets %d to %d, last stable %d)", t.ProducerID, t.FirstOffset, t.LastOffset,
		t.LastStableOffset)
}

func (x *producerCheck) missing(c *segmentCheck, t index.AbortedTxn) {
	what := "incomplete transaction index: the aborted transaction " + txnText(t) + " has no entry"
	if !x.present {
		what = "the transaction index is missing: the aborted transaction " + txnText(t) + " needs an entry"
	}
	x.deferFinding(c, TxnMissing, t.FirstOffset, what, showsAborted)
}

// extra reports an entry for which the replay found no abort. If the initial state is unknown, a transaction that began
// before the segment is accepted.
func (x *producerCheck) extra(c *segmentCheck, t index.AbortedTxn) {
	if !x.known && t.FirstOffset < c.base || c.lostBatchAt(t.LastOffset) {
		return
	}
	x.deferFinding(c, TxnEntryWrong, t.LastOffset,
		"invalid transaction index entry "+txnText(t)+": the log has no such abort marker", hidesRecords)
}

// lostBatchAt reports whether the batch at an offset is corrupt, or a repair has removed it. An index entry for it is
// then the only proof of an abort.
func (c *segmentCheck) lostBatchAt(offset int64) bool {
	if slices.ContainsFunc(c.report.Ranges, func(b BadRange) bool { return b.Least <= offset && offset <= b.Most }) {
		return true
	}
	_, err := c.fs.Stat(filepath.Join(c.target.Dir, layout.HoleMarkerName(offset)))
	return err == nil
}

// deferFinding holds a finding back until it is known whether the segment was compacted.
func (x *producerCheck) deferFinding(c *segmentCheck, k Kind, offset int64, what, breaks string) {
	if len(x.pending) < 100 {
		x.pending = append(x.pending, x.finding(c, x.at, k, offset, what, breaks))
	}
}

func (x *producerCheck) finding(c *segmentCheck, entry int, k Kind, offset int64, what, breaks string) Finding {
	return Finding{
		Severity: Error, Kind: k, File: x.name(c), Pos: int64(entry) * index.TxnEntrySize, Offset: offset,
		What: what, Breaks: breaks, Repair: rebuildText, Base: c.base,
	}
}

const (
	showsAborted  = "read_committed consumers receive the records of the aborted transaction"
	hidesRecords  = "read_committed consumers miss committed records"
	filtersOthers = "read_committed consumers filter out the wrong records"
)

func (c *segmentCheck) compactedSoFar() bool {
	return c.report.Compacted || c.report.placeholder || c.report.gaps > 0
}

// finish reports the findings that neither corruption nor compaction explains, and checks the next snapshot.
func (x *producerCheck) finish(c *segmentCheck) error {
	if c.report.Corrupt {
		return nil
	}
	if x.broken != nil || c.compactedSoFar() {
		x.markers.finish(x, c)
		return nil
	}
	for ; x.at < len(x.file); x.at++ {
		if t := x.file[x.at]; t.LastOffset < c.report.next || !c.mayGrow() {
			x.extra(c, t)
		}
	}
	for _, f := range x.pending {
		c.finds.add(f)
	}
	for _, offset := range slices.Sorted(maps.Keys(x.ahead)) {
		c.finds.add(x.ahead[offset])
	}
	next := c.nextBase
	if c.last() {
		next = c.report.next
	}
	if !x.known || !c.hasSnapshot(next) || c.report.next != next {
		return nil
	}
	return x.compareSnapshot(c, next)
}

// compareSnapshot checks only the producers in the snapshot, because expired producers appear only in the log.
func (x *producerCheck) compareSnapshot(c *segmentCheck, at int64) error {
	entries, err := rawlog.ReadSnapshot(c.fs, c.target.Dir, at)
	if errors.As(err, new(*producerstate.CorruptSnapshotError)) || errors.Is(err, fs.ErrNotExist) {
		return nil // checkSnapshots reports it
	}
	if err != nil {
		return err
	}
	name := filepath.Join(c.target.Dir, producerstate.SnapshotName(at))
	for i := range entries {
		want, ok := x.state.Producer(entries[i].ProducerID)
		reason := "it does not appear in the log"
		if ok {
			reason = x.producerDifference(c, &entries[i], &want)
		} else if idleSince(&entries[i], c.logStart) {
			// A move between log directories copies no deleted batches, so only its last snapshot has their producers.
			continue
		} else if c.remote && idleSince(&entries[i], c.base) {
			// The replica that uploaded the previous segment had forgotten this producer. Each replica expires producers
			// on its own, and a follower of Kafka that starts from the remote log forgets all of them.
			continue
		}
		if reason == "" {
			continue
		}
		c.finds.add(Finding{
			Severity: Warning, Kind: SnapshotStale, File: name, Pos: -1, Offset: at,
			What:   fmt.Sprintf("the producer snapshot does not match the log: producer %d: %s", entries[i].ProducerID, reason),
			Breaks: "after a restart, retries may be stored twice or rejected, and open transactions may be wrong",
			Repair: "rebuild it from the log", Base: -1,
		})
	}
	return nil
}

// idleSince reports whether a producer has no open transaction and no batch at or after offset. It is false for offset
// 0.
func idleSince(e *producerstate.Entry, offset int64) bool {
	last, _ := e.LastBatch()
	return max(last.LastOffset, 0) < offset && e.CurrentTxnFirstOffset == producerstate.NoOffset
}

// producerDifference describes how an entry of a snapshot differs from the replayed entry, or returns "".
func (x *producerCheck) producerDifference(c *segmentCheck, stored, replayed *producerstate.Entry) string {
	storedLast, _ := stored.LastBatch()
	replayedLast, _ := replayed.LastBatch()
	// A broker that has forgotten a producer rebuilds its state from later batches only. The snapshot's entry can be
	// incomplete in this way if the producer has deleted batches. So can the replayed entry of a remote segment, because
	// the replay may start from another replica's snapshot.
	deleted := x.deleted[stored.ProducerID]
	if deleted && storedLast.LastOffset < 0 && replayedLast.LastOffset < c.logStart ||
		c.remote && replayedLast.LastOffset < 0 && storedLast.LastOffset < c.base {
		replayedLast = storedLast
	}
	txnForgotten := deleted && replayed.CurrentTxnFirstOffset >= 0 &&
		replayed.CurrentTxnFirstOffset < stored.CurrentTxnFirstOffset &&
		stored.CurrentTxnFirstOffset <= x.markers.firstOf(stored.ProducerID, c.logStart)
	mayHaveExpired := stored.CurrentTxnFirstOffset >= c.base // between its last marker and this transaction
	markerForgotten := (deleted || mayHaveExpired) && stored.CoordinatorEpoch < 0 ||
		c.remote && replayed.CoordinatorEpoch < 0
	switch {
	case stored.ProducerEpoch != replayed.ProducerEpoch:
		return fmt.Sprintf("epoch %d, but the log has %d", stored.ProducerEpoch, replayed.ProducerEpoch)
	case storedLast.LastSequence != replayedLast.LastSequence:
		return fmt.Sprintf("last sequence %d, but the log has %d", storedLast.LastSequence, replayedLast.LastSequence)
	case storedLast.LastOffset != replayedLast.LastOffset || storedLast.OffsetDelta != replayedLast.OffsetDelta:
		return fmt.Sprintf("last batch %d to %d, but the log has %d to %d", storedLast.BaseOffset(), storedLast.LastOffset,
			replayedLast.BaseOffset(), replayedLast.LastOffset)
	case stored.CurrentTxnFirstOffset != replayed.CurrentTxnFirstOffset && !txnForgotten &&
		!c.mayBeCompactedAway(stored.CurrentTxnFirstOffset, replayed.CurrentTxnFirstOffset):
		return fmt.Sprintf("open transaction from %d, but the log has %d", stored.CurrentTxnFirstOffset,
			replayed.CurrentTxnFirstOffset)
	case stored.CoordinatorEpoch != replayed.CoordinatorEpoch && !markerForgotten:
		return fmt.Sprintf("coordinator epoch %d, but the log has %d", stored.CoordinatorEpoch, replayed.CoordinatorEpoch)
	}
	return ""
}
