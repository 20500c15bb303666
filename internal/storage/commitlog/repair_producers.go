package commitlog

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logview"
	"tidemark/internal/storage/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// Recovery and truncation skip corrupt batches when they replay the log. The producer state may then have missed a
// marker or the start of a transaction, and so have all later snapshots and transaction indexes. A repair therefore
// replays the restored log until the result agrees with a stored snapshot, which is usually the very next one.

// repairReplay derives the producer state and the aborted transactions from a repaired log, in memory.
type repairReplay struct {
	replayer
	from    int64           // offset of the snapshot at which the replay began, or 0
	markers map[int64]int64 // offset of the last replayed marker, by producer id
	seen    map[int64]bool  // producers with a replayed batch, even if they have expired
	gaps    []offsetGap     // offsets since from that no replayed batch covers, in ascending order
	next    int64           // offset after the last replayed batch

	compacted bool // a stored producer may have no batch left
}

// maxGaps limits the memory of a replay, because a compacted log can have a gap after every batch.
const maxGaps = 1 << 16

// offsetGap is the offset range [from, to).
type offsetGap struct{ from, to int64 }

// restoreProducers writes the transaction indexes of the fresh segments, and corrects the state after them.
func (r *repair) restoreProducers(old, fresh []*segment.Segment) error {
	replay, err := r.replayEarlier()
	if err != nil {
		return err
	}
	var stored []index.AbortedTxn
	for _, s := range old {
		txns, err := s.StoredAborted()
		if err != nil {
			return err
		}
		stored = append(stored, txns...)
	}
	for _, s := range fresh {
		r.snapshots = append(r.snapshots, producerstate.EncodeSnapshot(replay.producers.ActiveProducers()))
		aborted, err := replay.abortedIn(s, stored)
		if err != nil {
			return err
		}
		for _, t := range aborted {
			if err := s.AppendAborted(t); err != nil {
				return err
			}
		}
	}
	return r.correctProducers(replay, old)
}

// addSnapshots writes the snapshots between the replacements, which correctProducers has removed, and the one before
// them if it was lost with its segment. A failure is harmless, because they only shorten a replay.
func (r *repair) addSnapshots(fresh []*segment.Segment) {
	v, first := r.log.view.Load(), 1
	if _, ok := r.log.readSnapshot(fresh[0].BaseOffset()); !ok && r.first > 0 && r.view.segments[r.first].HasHoles() {
		first = 0
	}
	for i := first; i < len(fresh) && slices.Contains(v.segments, fresh[i]); i++ {
		if r.log.addSnapshot(v, fresh[i].BaseOffset(), r.snapshots[i]) != nil {
			return
		}
	}
}

// replayEarlier returns the state before the first segment to replace. In a compacted log it cannot start at a snapshot
// with an open transaction, whose marker may have been removed since.
func (r *repair) replayEarlier() (*repairReplay, error) {
	l, segments := r.log, r.view.segments
	replay := &repairReplay{markers: map[int64]int64{}, seen: map[int64]bool{}, compacted: r.compacted}
	var snapshots []int64
	i := r.first
	for ; i >= 0; i-- {
		if open := l.oldestOpenTxn(segments[i]); open == math.MaxInt64 || open >= 0 && !r.compacted {
			if _, ok := l.readSnapshot(segments[i].BaseOffset()); ok && segments[i].BaseOffset() > l.StartOffset() {
				replay.from = segments[i].BaseOffset()
				snapshots = []int64{replay.from}
				break
			}
		}
	}
	replay.replayer = replayer{log: &l.Reader, producers: l.newProducers(vfs.Overlay(l.o.FS), snapshots)}
	if err := replay.producers.TruncateAndReload(0, replay.from, l.now()); err != nil {
		return nil, err
	}
	for _, s := range segments[max(i, 0):r.first] {
		if _, err := replay.abortedIn(s, nil); err != nil {
			return nil, err
		}
		if s.Corrupt() {
			return nil, fmt.Errorf("segment %020d must be repaired first", s.BaseOffset())
		}
	}
	return replay, nil
}

func (l *Log) readSnapshot(offset int64) ([]producerstate.Entry, bool) {
	data, err := vfs.ReadFile(l.o.FS, l.path(producerstate.SnapshotName(offset)))
	if err != nil {
		return nil, false
	}
	entries, err := producerstate.DecodeSnapshot(data)
	return entries, err == nil
}

// mayHaveBegunAt reports whether the current transaction of a producer may have begun at an offset. The replay can see
// a later start, or no transaction at all, because retention and compaction remove records.
func (r *repairReplay) mayHaveBegunAt(producer, first int64) bool {
	replayed := int64(math.MaxInt64)
	if e, ok := r.producers.Get(producer); ok && e.CurrentTxnFirstOffset >= 0 {
		replayed = e.CurrentTxnFirstOffset
	}
	marker, ended := r.markers[producer]
	return first == replayed || r.from <= first && first < replayed && (!ended || marker < first)
}

// mayBeCompacted reports whether compaction may have removed the batch at an offset, and with it the start of a
// transaction. Otherwise the replay knows whether a transaction that began there is still open.
func (r *repairReplay) mayBeCompacted(offset int64) bool {
	i := sort.Search(len(r.gaps), func(i int) bool { return r.gaps[i].to > offset })
	return r.log.Config().CleanupPolicy.Compact() && i < len(r.gaps) && r.gaps[i].from <= offset
}

// noteBatch records the gap before a batch. At the limit it extends the last gap instead, which is safe, because that
// only keeps lower last stable offsets.
func (r *repairReplay) noteBatch(h record.Header) {
	switch from := max(r.from, r.next); {
	case from >= h.BaseOffset:
	case len(r.gaps) == maxGaps:
		r.gaps[maxGaps-1].to = h.BaseOffset
	default:
		r.gaps = append(r.gaps, offsetGap{from, h.BaseOffset})
	}
	r.seen[h.ProducerID], r.next = true, h.NextOffset()
}

// abortedIn replays a segment and returns the entries for its transaction index. It keeps a stored entry that knows an
// earlier start of its transaction. A lower last stable offset stays only if compaction explains it, because it may
// also come from a replay that missed a marker.
func (r *repairReplay) abortedIn(s *segment.Segment, stored []index.AbortedTxn) (out []index.AbortedTxn, err error) {
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	err = s.VerifiedBatches(s.BaseOffset(), size, func(h record.Header, entry func() ([]byte, error)) error {
		r.noteBatch(h)
		if !h.IsControl() {
			return r.batch(h, entry, nil)
		}
		for len(stored) > 0 && stored[0].LastOffset < h.LastOffset {
			stored = stored[1:]
		}
		keep := len(stored) > 0 && stored[0].LastOffset == h.LastOffset && stored[0].ProducerID == h.ProducerID &&
			r.mayHaveBegunAt(h.ProducerID, stored[0].FirstOffset)
		if keep {
			out = append(out, stored[0])
		}
		r.markers[h.ProducerID] = h.LastOffset
		return r.batch(h, entry, func(t index.AbortedTxn) error {
			if !keep {
				out = append(out, t)
			} else if kept := &out[len(out)-1]; !kept.Matches(t) &&
				(kept.LastStableOffset > t.LastStableOffset || !r.mayBeCompacted(kept.LastStableOffset)) {
				kept.LastStableOffset = t.LastStableOffset
			}
			return nil
		})
	})
	return out, err
}

// agrees reports whether a stored state has the same open transactions as the replay, has missed no batch, and has
// no producer that came from a corrupt header.
func (r *repairReplay) agrees(stored []producerstate.Entry) bool {
	r.producers.Expire(r.log.now())
	matched := 0
	for _, e := range stored {
		replayed, known := r.producers.Get(e.ProducerID)
		open := known && replayed.CurrentTxnFirstOffset >= 0
		if open != (e.CurrentTxnFirstOffset >= 0) || open && !r.mayHaveBegunAt(e.ProducerID, e.CurrentTxnFirstOffset) {
			return false
		}
		have, _ := e.LastBatch()
		if !known && !r.compacted && !r.seen[e.ProducerID] &&
			have.LastOffset >= max(r.from, r.log.FirstBaseOffset(), r.log.StartOffset()) {
			return false
		}
		if want, _ := replayed.LastBatch(); known && (e.ProducerEpoch > replayed.ProducerEpoch ||
			e.ProducerEpoch == replayed.ProducerEpoch && have.LastOffset >= want.LastOffset) {
			matched++
		}
	}
	return matched == r.producers.Len()
}

// correction is the state that a segment after the repaired ones should have.
type correction struct {
	segment  *segment.Segment
	snapshot []byte // for its base offset
	stored   []index.AbortedTxn
	aborted  []index.AbortedTxn
	corrupt  bool // aborted is incomplete, so the transaction index must stay unchanged
}

// correctProducers continues a replay after the old segments. It also stops at a corrupt segment, whose own repair
// continues from there.
func (r *repair) correctProducers(replay *repairReplay, old []*segment.Segment) error {
	l := r.log
	l.lockAll()
	defer l.unlockAll()
	if err := l.replaceable(logview.Edit{Old: old}); err != nil {
		return err
	}
	later := l.view.Load().segments[indexOf(l.view.Load().segments, old)+len(old):]
	var corrections []correction
	reachedEnd := true
	for _, s := range later {
		if stored, ok := l.readSnapshot(s.BaseOffset()); ok && replay.agrees(stored) {
			reachedEnd = false
			break
		}
		c := correction{segment: s, snapshot: producerstate.EncodeSnapshot(replay.producers.ActiveProducers())}
		var err error
		if c.stored, err = s.StoredAborted(); err == nil {
			c.aborted, err = replay.abortedIn(s, c.stored)
		}
		c.corrupt = s.Corrupt()
		if corrections = append(corrections, c); c.corrupt {
			reachedEnd = false
			break
		}
		if err != nil {
			return err
		}
		replay.producers.UpdateHighWatermark(l.highWatermark.Load())
	}
	if r.copying && len(corrections) > 0 {
		if err := limitLastStableOffsets(corrections, later); err != nil {
			return err
		}
	}
	l.writer.producers.DropSavepoints()
	for _, offset := range l.writer.producers.Snapshots() { // these are optional, and may be wrong too
		if offset > old[0].BaseOffset() && !startsAt(later, offset) {
			if err := l.writer.producers.InvalidateSnapshot(offset); err != nil {
				return err
			}
		}
	}
	if err := l.o.FS.SyncDir(l.Dir()); err != nil {
		return err
	}
	for _, c := range corrections {
		if !c.corrupt && !slices.Equal(c.stored, c.aborted) {
			if err := c.segment.RewriteAborted(c.aborted); err != nil {
				return err
			}
			l.restartReaders()
		}
	}
	if reachedEnd && !replay.agrees(l.writer.producers.ActiveProducers()) {
		l.writer.producers.Adopt(replay.producers)
		l.refreshFirstUnstable()
	}
	return l.correctSnapshots(corrections)
}

// limitLastStableOffsets keeps each corrected last stable offset at or below the start of every transaction that was
// open at its marker and was aborted later. A copy may lack that start, but the old segments serve it until they are
// replaced, and a higher value would hide the abort from read_committed fetches.
func limitLastStableOffsets(corrections []correction, later []*segment.Segment) error {
	first := int64(math.MaxInt64)
	for i, s := range slices.Backward(later) {
		var txns []index.AbortedTxn
		var err error
		if i < len(corrections) && !corrections[i].corrupt {
			txns = corrections[i].aborted
		} else if txns, err = s.StoredAborted(); err != nil {
			return err
		}
		for j, t := range slices.Backward(txns) {
			if first < t.LastOffset {
				txns[j].LastStableOffset = min(t.LastStableOffset, first)
			}
			first = min(first, t.FirstOffset)
		}
	}
	return nil
}

// correctSnapshots writes the last snapshot first, because a repeated repair stops at the first correct one.
func (l *Log) correctSnapshots(corrections []correction) error {
	for _, c := range slices.Backward(corrections) {
		base := c.segment.BaseOffset()
		open, _ := producerstate.OldestOpenTxn(c.snapshot) // it was just encoded
		c.segment.SetOpenTxn(open)
		if err := l.writer.producers.AddSnapshot(base, c.snapshot); err != nil {
			return err
		}
		if err := producerstate.SyncSnapshot(l.o.FS, l.Dir(), base); err != nil {
			return err
		}
	}
	return nil
}

// restartReaders makes the current reads start over. The caller holds mu.
func (l *Log) restartReaders() {
	v := *l.view.Load()
	v.generation++
	l.view.Store(&v)
}
