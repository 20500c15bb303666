package cleaner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// round is one compaction of one log.
type round struct {
	ctx         context.Context
	plan        *plan
	nowMs       int64 // the earliest time that it may be, given the clocks of the other replicas
	skewMs      int64 // how much later than nowMs it may be
	options     record.IterOptions
	offsets     *offsetMap
	filter      filter
	src         segmentReader
	bufferBytes int // size of the write buffer
	throttle    *throttle
	stats       Stats
	out         []byte // the compacted form of the current batch
	keys        []slot // keys of the current batch that are not in the offset map yet
	skipped     skipReasons
	older       *offsetMap // the keys in skipped segments
}

// Stats summarizes a round.
type Stats struct {
	MapBytes                      int64 // read while building the offset map
	BytesRead, BytesWritten       int64 // counted while rewriting segments
	RecordsRead, RecordsWritten   int64
	InvalidRecords                int64 // records dropped because they had no key
	Keys                          int64 // number of keys in the offset map
	BufferUtilization             float64
	Took                          time.Duration
	SegmentsBefore, SegmentsAfter int64
}

// errStopped ends a canceled round.
var errStopped = errors.New("compaction was stopped")

// errMapTooSmall means that the map cannot hold a single key.
var errMapTooSmall = errors.New("log.cleaner.dedupe.buffer.size is too small: raise it or lower log.cleaner.threads")

// run compacts the log and returns the new first dirty offset. The error is errStopped, logview.ErrClosed,
// logview.ErrChanged, or an I/O error from ReplaceFailed. Any other error means that the log is uncleanable.
func (r *round) run(now func() time.Time) (int64, error) {
	began := now()
	earliest, latest, _ := r.plan.Log.ClockRange(began)
	r.nowMs = earliest.UnixMilli()
	r.skewMs = latest.UnixMilli() - earliest.UnixMilli()
	if r.plan.onlyExpires() {
		r.offsets.latest = r.plan.end - 1
	} else if err := r.fillMap(); err != nil {
		return 0, r.classify(err)
	}
	r.stats.Keys = int64(r.offsets.size)
	r.stats.BufferUtilization = r.offsets.utilization()
	end := r.offsets.latest + 1
	if end <= r.plan.firstDirty && !r.plan.onlyExpires() {
		return 0, errMapTooSmall
	}
	if err := r.rewrite(end); err != nil {
		return 0, r.classify(err)
	}
	r.stats.Took = now().Sub(began)
	return max(end, r.plan.firstDirty), nil
}

// classify passes an I/O error to the log, unless it came from the log, and returns the error for the round.
func (r *round) classify(err error) error {
	known := errors.Is(err, logview.ErrFailed) || errors.Is(err, logview.ErrClosed)
	if !known && isIOError(err) {
		return r.plan.Log.ReplaceFailed(err)
	}
	return err
}

// isIOError reports whether err is an I/O error rather than bad content.
func isIOError(err error) bool { return errors.As(err, new(*fs.PathError)) }

// fillMap adds the keys in the dirty part of the log to the offset map, until the map is full.
func (r *round) fillMap() error {
	p := r.plan
	segments := p.held.Segments[floorSegment(p.held.Segments, p.firstDirty):]
	txns := newTransactions()
	aborted, err := p.Log.Aborted(segments, p.firstDirty, p.end)
	if err != nil {
		return err
	}
	txns.add(aborted)
	for i, s := range segments {
		if s.BaseOffset() >= p.end {
			break
		}
		limit := segments[i+1].BaseOffset()
		resumeAt := int64(0) // where mapSkipped continues if the segment turns out to be bad
		full := false
		if !r.isSkipped(s) {
			full, err = r.mapSegment(s, limit, txns)
			if bad := (*badSegment)(nil); errors.As(err, &bad) {
				resumeAt = r.src.next
				err = r.skip(bad)
			}
		}
		if err == nil && r.isSkipped(s) {
			full, err = r.mapSkipped(s, resumeAt, txns)
		}
		if full || err != nil {
			return err
		}
		r.offsets.latest = limit - 1 // offsets may be missing at the end of the segment
	}
	return nil
}

// mapSegment adds one segment to the map, until the map is full. If it returns a *badSegment, r.src.next is the offset
// after the last batch read.
func (r *round) mapSegment(s *segment.Segment, limit int64, txns *transactions) (full bool, err error) {
	r.src.next = s.BaseOffset()
	pos := int64(0)
	if first := r.plan.firstDirty; first > s.BaseOffset() {
		size, err := s.Size()
		if err != nil {
			return false, err
		}
		at, found, err := s.Find(first, size)
		if err != nil || !found {
			return false, asBadSegment(s, err)
		}
		pos = at.Pos
	}
	if err := r.src.open(s, pos, limit); err != nil {
		return false, err
	}
	var it record.Iterator
	defer it.Close()
	defer r.src.unload()
	for r.src.scan() {
		h := r.src.batches.Header()
		r.stats.MapBytes += int64(h.SizeBytes)
		full, err := r.mapBatch(h, r.src.entry, &it, txns)
		if err != nil {
			return false, asBadSegment(s, r.src.locate(err))
		}
		r.src.unload()
		if err := r.pace(int(h.SizeBytes)); err != nil {
			return false, err
		}
		if full {
			return true, nil
		}
		if h.LastOffset >= r.plan.firstDirty {
			r.offsets.latest = h.LastOffset
		}
	}
	return false, asBadSegment(s, r.src.failure())
}

// mapBatch adds the keys of a batch only after decoding it. If readers cannot decode the batch, they still need the
// older records of its keys.
func (r *round) mapBatch(
	h record.Header, entry []byte, it *record.Iterator, txns *transactions,
) (full bool, err error) {
	if h.IsControl() {
		_, err := txns.control(h, entry, it)
		return false, err
	}
	if txns.data(h) {
		return false, nil
	}
	if err := it.Reset(entry, r.options); err != nil {
		return false, err
	}
	r.keys = r.keys[:0]
	for it.Next() {
		if rec := it.Record(); rec.Key != nil && rec.Offset >= r.plan.firstDirty {
			r.keys = append(r.keys, r.offsets.slotOf(rec.Key, rec.Offset))
		}
		if len(r.keys) == maxKeys && !r.mapKeys() {
			return true, nil
		}
	}
	if err := it.Err(); err != nil {
		return false, err
	}
	return !r.mapKeys(), nil
}

// maxKeys bounds the keys that are held back until their batch is decoded.
const maxKeys = 1 << 16

// mapKeys moves the held-back keys into the map. It returns false if the map is full.
func (r *round) mapKeys() bool {
	for _, key := range r.keys {
		if !r.offsets.add(key) {
			return false
		}
	}
	r.keys = r.keys[:0]
	return true
}

// pace accounts for bytes read or written, and waits if the throttle requires it.
func (r *round) pace(bytes int) error {
	if r.ctx.Err() != nil {
		return errStopped
	}
	return r.throttle.wait(r.ctx, bytes)
}

// rewrite compacts the segments below end, group by group.
func (r *round) rewrite(end int64) error {
	p := r.plan
	legacyHorizonMs, err := r.oldDeleteHorizon()
	if err != nil {
		return err
	}
	n := 0
	for n < len(p.held.Segments)-1 && p.held.Segments[n].BaseOffset() < end {
		n++
	}
	r.filter = filter{
		offsets: r.offsets, nowMs: r.nowMs, retentionMs: addMs(r.skewMs, p.cfg.DeleteRetentionMs), end: p.end,
		txns: newTransactions(), options: r.options, stats: &r.stats, older: keySet{keys: r.older},
	}
	for i := 0; i < n; {
		if i, err = r.rewriteFrom(i, n, legacyHorizonMs); err != nil {
			return err
		}
		p.held.ReleaseBefore(i)
	}
	return nil
}

// rewriteFrom compacts the next group of the segments [i, n), or steps over a skipped segment. It returns the index to
// continue with. If the group has a bad segment, that index is i again, and the next call forms a group without it.
func (r *round) rewriteFrom(i, n int, legacyHorizonMs int64) (int, error) {
	p := r.plan
	if p.awaitsRepair() {
		return i, errStopped
	}
	if r.isSkipped(p.held.Segments[i]) {
		return i + 1, r.trackSkipped(i)
	}
	end := p.end
	for j := i; j < n; j++ {
		if s := p.held.Segments[j]; r.isSkipped(s) {
			n = j
			end = s.BaseOffset()
		}
	}
	bounds := groupLimits{logBytes: int64(p.cfg.SegmentBytes), indexBytes: int64(p.cfg.SegmentIndexBytes)}
	size, err := bounds.group(p.held.Segments[i:n], end)
	if err != nil {
		return i, err
	}
	before := r.progress()
	err = r.rewriteGroup(i, i+size, legacyHorizonMs)
	if bad := (*badSegment)(nil); errors.As(err, &bad) {
		r.rollBack(before)
		return i, r.skip(bad)
	}
	return i + size, err
}

// oldDeleteHorizon returns the horizon for tombstones of magic 0 and 1: a segment modified after it keeps them. It is
// delete.retention.ms before the modification time of the last clean segment.
func (r *round) oldDeleteHorizon() (int64, error) {
	p := r.plan
	if p.held.Segments[0].BaseOffset() >= p.firstDirty {
		return 0, nil
	}
	last := p.held.Segments[floorSegment(p.held.Segments, p.firstDirty-1)]
	modified, err := last.LastModified()
	return modified.UnixMilli() - p.cfg.DeleteRetentionMs, err
}

// rewriteGroup compacts the segments [i, j) into one.
func (r *round) rewriteGroup(i, j int, legacyHorizonMs int64) error {
	group := r.plan.held.Segments[i:j]
	out := &logview.ReplacementWriter{Log: r.plan.Log, BufferBytes: r.bufferBytes}
	r.filter.expiry.beginGroup(r.plan.Log)
	if err := r.fillGroup(i, j, legacyHorizonMs, out); err != nil {
		out.Discard()
		return err
	}
	modified, err := group[len(group)-1].LastModified()
	if err == nil {
		err = out.SetTime(modified)
	}
	if err == nil {
		err = r.filter.expiry.commitGroup(r.plan.Log)
	}
	if err != nil {
		out.Discard()
		return err
	}
	r.stats.BytesWritten += out.Written
	r.stats.SegmentsBefore += int64(len(group))
	r.stats.SegmentsAfter += int64(len(out.Done))
	inactive := r.plan.held.Inactive()
	return r.plan.Log.Commit(logview.Edit{
		Old: group, New: out.Done, ReadUpTo: inactive[len(inactive)-1], Compaction: true,
	})
}

// fillGroup writes what remains of the segments [i, j) to out.
func (r *round) fillGroup(i, j int, legacyHorizonMs int64, out *logview.ReplacementWriter) error {
	segments := r.plan.held.Segments
	if err := out.Open(segments[i].BaseOffset()); err != nil {
		return err
	}
	r.filter.producers = r.plan.Log.LastRecords()
	r.filter.txns.keep = func(t index.AbortedTxn) error { return out.Current.AppendAborted(t) }
	for ; i < j; i++ {
		s := segments[i]
		limit := segments[i+1].BaseOffset()
		// Kafka omits the transactions below the log start offset. It keeps their records without an index entry, so
		// they appear as committed if that offset is lost or lowered.
		aborted, err := r.plan.Log.Aborted(segments[i:], s.BaseOffset(), limit)
		if err != nil {
			return err
		}
		r.filter.txns.add(aborted)
		modified, err := s.LastModified()
		if err != nil {
			return err
		}
		r.filter.keepLegacyTombstones = modified.UnixMilli() > legacyHorizonMs
		if err := r.rewriteSegment(s, limit, out); err != nil {
			return err
		}
	}
	return out.Finish()
}

func (r *round) rewriteSegment(s *segment.Segment, limit int64, out *logview.ReplacementWriter) error {
	if err := r.src.open(s, 0, limit); err != nil {
		return err
	}
	defer r.src.unload()
	for r.src.scan() {
		h := r.src.batches.Header()
		r.stats.BytesRead += int64(h.SizeBytes)
		var err error
		if r.out, err = r.filter.batch(r.out[:0], h, r.src.entry); err != nil {
			if isIOError(err) {
				return err
			}
			return asBadSegment(s, r.src.locate(err))
		}
		r.src.unload()
		if err := r.pace(int(h.SizeBytes)); err != nil {
			return err
		}
		if len(r.out) == 0 {
			continue
		}
		if err := r.throttle.wait(r.ctx, len(r.out)); err != nil {
			return err
		}
		if err := out.Add(r.out); err != nil {
			return fmt.Errorf("write the compacted log: %w", err)
		}
	}
	return asBadSegment(s, r.src.failure())
}
