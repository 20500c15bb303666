package commitlog

import (
	"errors"
	"math"
	"os"
	"slices"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logview"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// backfill fetches an offset range that a follower lacks before its last segment. The batches collect in temporary
// files, which become segments when the range is complete. The rest of the log stays in place, because it may hold the
// only intact copy of other records.
//
// Calls of the backfill methods must not overlap with each other, with an append or with a truncation.
type backfill struct {
	from, next, to int64   // [from, next) is fetched; to is the base offset of a segment
	bases          []int64 // of the temporary files
	size           int64   // of the last temporary file
	staged         int64   // size of all temporary files
	epochs         []checkpoint.EpochEntry
	transactional  bool
}

// ErrBackfillDiverged means that the leader's batches do not fit into the range that a follower lacks.
var ErrBackfillDiverged = errors.New("the leader's log differs from this replica's")

// MayLackRecords reports whether the log has holes, or starts where only the leader can tell that nothing is missing.
func (l *Log) MayLackRecords() bool {
	return l.HasHoles() || l.unlistedGaps.Load() != nil || l.lacksStart(0)
}

// lacksStart ignores a log start offset above the first base offset, because only a leader can have set it.
func (l *Log) lacksStart(leaderStart int64) bool {
	return !l.Tiered() && leaderStart < l.StartOffset() && l.StartOffset() == l.FirstBaseOffset()
}

// BeginBackfill prepares to fetch the first range that the log lacks at or above the leader's log start offset.
// [Log.BackfillOffset] shows whether there is one.
func (l *Log) BeginBackfill(leaderStart int64) error {
	l.CancelBackfill()
	if l.lacksStart(leaderStart) {
		l.backfill = &backfill{from: leaderStart, next: leaderStart, to: l.compactedEnd()}
		return nil
	}
	if !l.HasHoles() && l.unlistedGaps.Load() == nil {
		return nil
	}
	if err := l.AdoptStart(leaderStart); err != nil {
		return err
	}
	if _, err := l.rollIfCorrupt(); err != nil {
		return err
	}
	if first := l.view.Load().segments[0]; first.HasHoles() && l.StartOffset() < first.BaseOffset() {
		if _, ok := l.readSnapshot(first.BaseOffset()); !ok { // only remote storage knows the open transactions
			return l.TruncateAtHole()
		}
	}
	l.lockAll()
	defer l.unlockAll()
	if err := l.forgetHoles(l.StartOffset()); err != nil {
		return err
	}
	if from, to := l.rangeToFill(); from < to {
		l.backfill = &backfill{from: from, next: from, to: to}
	}
	return nil
}

// compactedEnd returns the base offset of the first segment that the cleaner cannot have changed. A missing start is
// fetched up to there, because the cleaner may have removed the tombstones and markers of the missing records.
func (l *Log) compactedEnd() int64 {
	if !l.Config().CleanupPolicy.Compact() {
		return l.StartOffset()
	}
	v := l.view.Load()
	return v.segments[v.floor(max(l.StartOffset(), l.highWatermark.Load(), l.o.FirstDirty))].BaseOffset()
}

// rangeToFill returns the first segment with a hole, or the first unlisted gap. A compacted log gets its whole
// compacted part from the leader, because either cleaner may have removed tombstones and markers that the other's
// records need.
func (l *Log) rangeToFill() (from, to int64) {
	v := l.view.Load()
	for i, s := range v.segments[:len(v.segments)-1] {
		switch gap, unlisted := l.unlistedGapIn(v, i); {
		case s.HasHoles() && l.Config().CleanupPolicy.Compact():
			from, to = l.StartOffset(), max(v.nextOffset(i), l.compactedEnd())
		case s.HasHoles():
			return max(s.BaseOffset(), l.StartOffset()), v.nextOffset(i)
		case unlisted && to == 0:
			return max(gap, l.StartOffset()), v.nextOffset(i)
		}
	}
	return from, to
}

// BackfillOffset returns the offset to fetch next, or false if no backfill is in progress.
func (l *Log) BackfillOffset() (int64, bool) {
	if l.backfill == nil {
		return 0, false
	}
	return l.backfill.next, true
}

// CancelBackfill discards the backfill in progress, if there is one.
func (l *Log) CancelBackfill() {
	if b := l.backfill; b != nil {
		for _, base := range b.bases {
			l.removeQuietly(l.backfillPath(base))
		}
	}
	l.backfill = nil
}

func (l *Log) backfillPath(base int64) string {
	return l.path(layout.FileName(base, layout.Log+segment.TemporarySuffix))
}

// Backfill stores batches that were fetched at [Log.BackfillOffset] in a leader epoch, and reports whether they have
// restored the range. Any error cancels the backfill.
//
// Errors: ErrBackfillDiverged, *SpaceError and those of [Log.AppendFetched].
func (l *Log) Backfill(batches []byte, epoch int32, leaderHighWatermark int64) (done bool, err error) {
	defer func() {
		if done || err != nil {
			l.CancelBackfill()
		}
	}()
	b := l.backfill
	// The leader must not commit records that are only in temporary files. Those below the log start are committed.
	if leaderHighWatermark < b.to && (b.from >= l.StartOffset() || len(batches) == 0) {
		return false, l.shortenBackfill(leaderHighWatermark)
	}
	w, err := l.followerWrite(batches, epoch)
	for rest := w.bytes; err == nil && len(rest) > 0 && b.next < b.to; {
		rest, err = l.stageBatches(b, rest)
	}
	if errors.Is(err, ErrBackfillDiverged) {
		return false, l.shortenBackfill(b.next)
	}
	if err != nil || b.next < b.to {
		return false, err
	}
	affectsProducers := len(b.bases) > 0 && l.affectsProducers(b)
	if err := l.installBackfill(b); err != nil {
		return false, err
	}
	if affectsProducers {
		if err := l.replayRestored(b.bases[0], b.to); err != nil {
			return false, l.fail("backfill "+l.name, err)
		}
	}
	if err := l.finishBackfill(b); err != nil {
		return false, err
	}
	if len(b.bases) == 0 { // the leader has the same gap
		l.CancelBackfill()
		return false, nil
	}
	l.o.Logger.Warn("fetched missing records from the leader", "from", b.from, "to", b.to)
	return true, l.retract()
}

// shortenBackfill handles a range that the leader can supply only below an offset. If that is past the first hole, the
// log is truncated there and the backfill starts over. The records in between stay, because the leader may need them
// for a repair of its own.
func (l *Log) shortenBackfill(offset int64) error {
	if hole, found := l.firstHole(); !found || offset <= hole.To {
		return ErrBackfillDiverged
	}
	l.CancelBackfill()
	return l.TruncateReplica(offset, true)
}

// stageBatches writes the first batches that belong in the same temporary file, and returns the others.
func (l *Log) stageBatches(b *backfill, batches []byte) (rest []byte, err error) {
	n, limit := int64(0), int64(l.cfg.Load().SegmentBytes)
	for rest = batches; len(rest) > 0; {
		h, entry, more, _ := record.NextEntry(rest) // followerWrite has checked the framing
		if h.BaseOffset >= b.to {
			b.next = b.to
			break
		}
		if h.LastOffset < b.next || h.LastOffset >= b.to || !l.matchesEpochs(h) {
			return nil, ErrBackfillDiverged
		}
		if len(b.bases) == 0 || b.size+n+int64(len(entry)) > limit || h.LastOffset-b.bases[len(b.bases)-1] > math.MaxInt32 {
			if n > 0 {
				break
			}
			b.bases, b.size = append(b.bases, max(min(b.next, h.BaseOffset), h.LastOffset-math.MaxInt32)), 0
		}
		if h.Magic >= 2 && h.LeaderEpoch >= 0 && (b.epochs == nil || b.epochs[len(b.epochs)-1].Epoch < h.LeaderEpoch) {
			b.epochs = append(b.epochs, checkpoint.EpochEntry{Epoch: h.LeaderEpoch, StartOffset: b.next})
		}
		b.next, b.transactional = h.NextOffset(), b.transactional || h.IsTransactional()
		n, rest = n+int64(len(entry)), more
	}
	if n == 0 {
		return nil, nil
	}
	if b.staged == 0 {
		if err := l.checkAwaitedSpace(); err != nil {
			return nil, err
		}
	}
	space, err := l.reserveSpace(n, b.staged)
	if err != nil {
		return nil, err
	}
	defer space.release()
	b.staged += n
	f, err := l.o.FS.OpenFile(l.backfillPath(b.bases[len(b.bases)-1]), os.O_WRONLY|os.O_CREATE, 0o644)
	if err == nil {
		_, err = f.WriteAt(batches[:n], b.size)
		b.size += n
		err = errors.Join(err, f.Truncate(b.size), f.Sync(), f.Close())
	}
	if err != nil {
		return nil, l.failUnlessFull("backfill "+l.name, err)
	}
	return rest, nil
}

// matchesEpochs reports whether the log's leader epochs allow a batch at its offset.
func (l *Log) matchesEpochs(h record.Header) bool {
	first, known := l.epochs.Earliest()
	if !known || h.Magic < 2 || h.LeaderEpoch < 0 {
		return true
	}
	if h.LastOffset < first.StartOffset {
		return h.LeaderEpoch <= first.Epoch
	}
	epoch, end := l.EpochEnd(h.LeaderEpoch)
	_, start := l.EpochEnd(h.LeaderEpoch - 1)
	return epoch == h.LeaderEpoch && start <= h.LastOffset && h.LastOffset < end
}

func (l *Log) installBackfill(b *backfill) error {
	l.lockAll()
	defer l.unlockAll()
	if err := l.writable(); err != nil {
		return err
	}
	if len(b.bases) == 0 && b.from < l.StartOffset() {
		return ErrBackfillDiverged // the leader has no records there either
	}
	if err := l.insertSegments(b); err != nil {
		return l.fail("backfill "+l.name, err)
	}
	return nil
}

// finishBackfill removes the hole markers of the range, and derives the files that the new segments lack.
func (l *Log) finishBackfill(b *backfill) error {
	l.lockAll()
	defer l.unlockAll()
	fresh := slices.DeleteFunc(slices.Clone(l.view.Load().segments), func(s *segment.Segment) bool {
		return !slices.Contains(b.bases, s.BaseOffset())
	})
	l.afterUnlock(func() {
		l.indexBackfilled(fresh)
		l.restoreSnapshots()
	})
	return l.forgetHoles(b.to)
}

// insertSegments makes the temporary files a part of the log. An incomplete segment in their range is kept as a cut-*
// file. The last file is renamed first, so that a crash leaves one hole, which begins at the marker.
func (l *Log) insertSegments(b *backfill) error {
	if len(b.bases) == 0 {
		return nil
	}
	v := *l.view.Load()
	first, after := v.floor(b.bases[0]-1)+1, v.floor(b.to)
	if b.from <= l.StartOffset() {
		first = 0 // the segment that holds the log start offset may overlap the range
	}
	if err := l.markHole(b.bases[0]); err != nil {
		return err
	}
	l.noteTruncation(b.bases[0])
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	drop := l.keepSegment
	if b.from < l.StartOffset() && l.Config().CleanupPolicy.Delete() {
		drop = l.dropSegment // after Kafka's retention, a later start is routine and no sign of a loss
	}
	if err := l.dropFromEnd(v.segments[first:after], drop); err != nil {
		return err
	}
	fresh, limit := make([]*segment.Segment, len(b.bases)), b.to
	for i, base := range slices.Backward(b.bases) {
		var err error
		if fresh[i], err = l.openBackfilled(base, limit); err != nil {
			return err
		}
		limit = base
	}
	if first > 0 {
		v.segments[first-1].SetLimit(limit)
	}
	v.segments = slices.Concat(v.segments[:first], fresh, v.segments[after:])
	v.generation++
	l.view.Store(&v)
	l.start.Store(min(l.StartOffset(), b.from))
	l.refreshFirstUnstable()
	l.epochs.Prepend(b.epochs)
	return l.epochs.Flush()
}

// affectsProducers reports whether the state after a range has to be checked against it. Without transactions, that is
// needed only if a startup may have rebuilt the state while the range was missing.
func (l *Log) affectsProducers(b *backfill) bool {
	_, stored := l.readSnapshot(b.to)
	return b.from >= l.StartOffset() && (b.transactional || !stored || b.to >= l.o.RecoveryPoint)
}

// replayRestored corrects the producer state and the transaction indexes after the inactive segments [from, to).
// Corruption before them is left to its own repair, which replays from there.
func (l *Log) replayRestored(from, to int64) error {
	held, err := l.Snapshot(logview.All)
	if err != nil {
		return err
	}
	defer held.Release()
	r := repair{log: l, view: viewOf(held), first: max(held.Floor(from), 0),
		compacted: l.Config().CleanupPolicy.Compact() || from < l.o.FirstDirty}
	restored := held.Segments[r.first:max(held.Floor(to), r.first)]
	replay, err := r.replayEarlier()
	if len(restored) == 0 || err != nil && slices.ContainsFunc(held.Segments[:r.first], (*segment.Segment).Corrupt) {
		return nil
	}
	for i := 0; i < len(restored) && err == nil; i++ {
		_, err = replay.abortedIn(restored[i], nil)
	}
	if err == nil {
		err = r.correctProducers(replay, restored)
	}
	if errors.Is(err, ErrChanged) { // the segments were deleted or repaired meanwhile
		return nil
	}
	return err
}

// openBackfilled durably turns a temporary file into a segment without indexes.
func (l *Log) openBackfilled(base, limit int64) (*segment.Segment, error) {
	if err := errors.Join(l.removeLeftovers(base), l.seals.Invalidate(base)); err != nil {
		return nil, err
	}
	if err := l.o.FS.Rename(l.backfillPath(base), l.path(layout.FileName(base, layout.Log))); err != nil {
		return nil, err
	}
	return l.openSegment(&dirListing{logs: []int64{base, limit}}, 0), l.o.FS.SyncDir(l.Dir())
}

// restoreSnapshots writes the missing producer snapshots. A failure is harmless, because they only shorten a replay.
func (l *Log) restoreSnapshots() {
	v := l.view.Load()
	for i := v.floor(l.StartOffset()) + 1; i < len(v.segments) && !l.closed.Load(); i++ {
		if _, err := l.snapshotBefore(v, i); err != nil {
			return
		}
	}
}

// indexBackfilled builds the indexes of new segments, which their first reader would otherwise wait for.
func (l *Log) indexBackfilled(fresh []*segment.Segment) {
	for _, s := range fresh {
		if l.closed.Load() || !s.Acquire() {
			continue
		}
		if _, err := s.NeedsCheck(); err == nil { // the periodic scrub retries, and reports an error
			l.seals.Add(s)
		}
		s.Release()
	}
}
