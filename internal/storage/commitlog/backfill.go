package commitlog

import (
	"errors"
	"maps"
	"math"
	"os"
	"slices"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/evidence"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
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
	epochs         []checkpoint.EpochEntry
	transactional  bool
}

// ErrBackfillDiverged means that the leader's batches do not fit into the range that a follower lacks.
var ErrBackfillDiverged = errors.New("the leader's log differs from this replica's")

// MayLackRecords reports whether the log has holes, or starts where only the leader can tell that nothing is missing.
func (l *Log) MayLackRecords() bool { return l.HasHoles() || l.lacksStart(0) }

// lacksStart ignores a log start offset above the first base offset, because only a leader can have set it.
func (l *Log) lacksStart(leaderStart int64) bool {
	return !l.Tiered() && leaderStart < l.StartOffset() && l.StartOffset() == l.FirstBaseOffset()
}

// BeginBackfill prepares to fetch the first range that the log lacks at or above the leader's log start offset.
// [Log.BackfillOffset] shows whether there is one.
//
// A compacted or tiered log is truncated at its first hole instead. The leader may have the range only in remote
// storage, or may still have values whose tombstones this log has removed.
func (l *Log) BeginBackfill(leaderStart int64) error {
	l.CancelBackfill()
	if l.HasHoles() && (l.Tiered() || l.Config().CleanupPolicy.Compact()) {
		if err := l.TruncateAtHole(); err != nil {
			return err
		}
	}
	if l.lacksStart(leaderStart) {
		l.backfill = &backfill{from: leaderStart, next: leaderStart, to: l.compactedEnd()}
		return nil
	}
	h := l.holes.Load()
	if h == nil {
		return nil
	}
	if err := l.AdoptStart(leaderStart); err != nil {
		return err
	}
	for _, gap := range h.unfilled {
		if v := l.view.Load(); gap.Segment >= v.active().BaseOffset() && v.endPos > 0 {
			if err := l.Roll(); err != nil {
				return err
			}
		}
		if from, to := rangeToFill(l.view.Load(), gap); max(from, l.StartOffset()) < to {
			from = max(from, l.StartOffset())
			l.backfill = &backfill{from: from, next: from, to: to}
			return nil
		}
	}
	l.lockAll()
	defer l.unlockAll()
	return l.forgetHoles(h)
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

// rangeToFill returns the offsets of a gap, including those of the segment before it if that is incomplete.
func rangeToFill(v *logView, gap evidence.Gap) (from, to int64) {
	i := v.floor(gap.Segment)
	switch {
	case i < 0 || i == len(v.segments)-1:
		return 0, 0
	case gap.From == gap.Segment:
		return gap.From, v.segments[i+1].BaseOffset()
	}
	return v.segments[i].BaseOffset(), v.segments[i+1].BaseOffset()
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
// Errors: ErrBackfillDiverged and those of [Log.AppendFetched].
func (l *Log) Backfill(batches []byte, epoch int32, leaderHighWatermark int64) (done bool, err error) {
	defer func() {
		if done || err != nil {
			l.CancelBackfill()
		}
	}()
	b := l.backfill
	// The leader must not commit records that are only in temporary files. Those below the log start are committed.
	if leaderHighWatermark < b.to && (b.from >= l.StartOffset() || len(batches) == 0) {
		return false, ErrBackfillDiverged
	}
	w, err := l.followerWrite(batches, epoch)
	for rest := w.bytes; err == nil && len(rest) > 0 && b.next < b.to; {
		rest, err = l.stageBatches(b, rest)
	}
	if err != nil || b.next < b.to {
		return false, err
	}
	if err := l.installBackfill(b); err != nil {
		return false, err
	}
	if len(b.bases) == 0 { // the leader has the same gap
		l.CancelBackfill()
		return false, nil
	}
	l.o.Logger.Warn("fetched missing records from the leader", "from", b.from, "to", b.to)
	return true, l.retract()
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
	if h := l.holes.Load(); h != nil {
		left := *h
		left.unfilled = slices.DeleteFunc(slices.Clone(h.unfilled), func(g evidence.Gap) bool { return g.Segment < b.to })
		l.holes.Store(&left)
	}
	return nil
}

// insertSegments makes the temporary files a part of the log. An incomplete segment in their range is kept as a cut-*
// file. The last file is renamed first, so that a crash leaves one hole, which begins at the marker.
func (l *Log) insertSegments(b *backfill) error {
	if len(b.bases) == 0 {
		return nil
	}
	v, marker := *l.view.Load(), layout.HoleMarkerName(b.bases[0])
	first, after := v.floor(b.bases[0]-1)+1, v.floor(b.to)
	if b.from <= l.StartOffset() {
		first = 0 // the segment that holds the log start offset may overlap the range
	}
	if err := vfs.WriteFileAtomic(l.o.FS, l.path(marker), nil); err != nil {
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
	if b.transactional && b.from >= l.StartOffset() && !l.snapshotCovers(b) {
		if err := l.writer.producers.TruncateAndReload(l.StartOffset(), b.from, 0); err != nil {
			return err
		}
		if err := l.loadProducers(v.end); err != nil {
			return err
		}
	}
	l.start.Store(min(l.StartOffset(), b.from))
	l.refreshFirstUnstable()
	l.epochs.Prepend(b.epochs)
	l.afterUnlock(func() {
		l.indexBackfilled(fresh)
		l.restoreSnapshots()
	})
	if err := errors.Join(l.epochs.Flush(), l.saveManifest()); err != nil {
		return err
	}
	return l.removeDurably(marker)
}

// snapshotCovers reports whether the producer snapshot after a restored range has the right open transactions. If not,
// the state was rebuilt without the range, and the whole rest of the log must be replayed while it is locked.
func (l *Log) snapshotCovers(b *backfill) bool {
	v := l.view.Load()
	stored, ok := l.readSnapshot(b.to)
	found, err := l.list()
	if !ok || err != nil || b.to == v.active().BaseOffset() { // replaying one segment is cheap
		return false
	}
	earlier := slices.DeleteFunc(found.snapshots, func(offset int64) bool { return offset > b.from })
	replay := replayer{log: &l.Reader, producers: l.newProducers(vfs.Overlay(l.o.FS), earlier)}
	return replay.load(v.segments[:v.floor(b.to)], l.StartOffset(), b.to) == nil &&
		maps.Equal(transactionStarts(stored), transactionStarts(replay.producers.ActiveProducers()))
}

// transactionStarts returns the first offset of each open transaction, by producer id.
func transactionStarts(producers []producerstate.Entry) map[int64]int64 {
	starts := map[int64]int64{}
	for _, p := range producers {
		if p.CurrentTxnFirstOffset >= 0 {
			starts[p.ProducerID] = p.CurrentTxnFirstOffset
		}
	}
	return starts
}

// openBackfilled durably turns a temporary file into a segment without indexes.
func (l *Log) openBackfilled(base, limit int64) (*segment.Segment, error) {
	if err := errors.Join(l.removeLeftovers(base), l.seals.invalidate(base, l.now())); err != nil {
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
		if _, _, err := s.Scrub(math.MaxInt32); err == nil { // the periodic scrub retries, and reports an error
			l.seal(s)
		}
		s.Release()
	}
}
