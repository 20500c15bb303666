package inspect

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
	"tidemark/vfs"
)

// outcomeReader finds the outcome of transactional batches in the files of a partition.
//
// A batch is decided by the next marker of its producer. The transaction index is consulted only where the log is
// corrupt, because it has no checksum and a missing entry cannot be noticed.
type outcomeReader struct {
	fs        vfs.FS
	dir       string
	segments  []rawlog.Segment
	snapshots []int64 // offsets of the producer snapshots after the last queried batch
	marks     []layout.Undecided

	near  *txnScanner           // starts at a queried batch, unaware of earlier transactions
	ahead map[int64]*txnScanner // scanners that start at a snapshot, by its offset; nil if it is unusable
	last  map[int64]*txnScanner // by producer: the last of those scanners that inherits its current transaction
}

// newOutcomeReader uses all segments of the partition, even if a command selects only some, because a marker can be in
// any of them.
func newOutcomeReader(fsys vfs.FS, t target.Target, listing *rawlog.Listing) *outcomeReader {
	r := &outcomeReader{fs: fsys, dir: t.Dir, segments: listing.Segments(t.Dir), snapshots: listing.Snapshots,
		marks: layout.ParseUndecided(listing.Others...), ahead: map[int64]*txnScanner{}, last: map[int64]*txnScanner{}}
	for _, missing := range t.Missing { // no broker may have marked them yet
		r.marks = append(r.marks, layout.Undecided{From: missing.First, To: missing.Last + 1})
	}
	for _, name := range listing.Others { // a repair leaves only a hole marker
		if offset, ok := layout.ParseHoleMarker(name); ok {
			r.marks = append(r.marks, layout.Undecided{From: offset, To: offset + 1})
		}
	}
	r.near = r.newScanner(0, nil)
	return r
}

func (r *outcomeReader) close() {
	r.near.close()
	for _, scanner := range r.ahead {
		scanner.close()
	}
}

// outcome must be called with transactional batches in log order. The caller may skip batches.
func (r *outcomeReader) outcome(h record.Header) (visibility, error) {
	scanner, err := r.scannerFor(h)
	if err != nil {
		return batchUnstable, err
	}
	return scanner.outcome(h)
}

// scannerFor returns the scanner that is closest to the marker of a transactional batch. If a later snapshot still
// shows the transaction as open, the scan starts at that snapshot.
func (r *outcomeReader) scannerFor(h record.Header) (*txnScanner, error) {
	r.passSnapshots(h.BaseOffset)
	if known := r.last[h.ProducerID]; known != nil && known.inherited.holds(h) {
		return known, nil
	}
	best, err := r.lastInheriting(h)
	if best == nil {
		r.near.skipTo(h.BaseOffset)
		return r.near, err
	}
	r.last[h.ProducerID] = best
	return best, nil
}

// passSnapshots drops the snapshots up to an offset, and their scanners.
func (r *outcomeReader) passSnapshots(offset int64) {
	for ; len(r.snapshots) > 0 && r.snapshots[0] <= offset; r.snapshots = r.snapshots[1:] {
		if passed := r.ahead[r.snapshots[0]]; passed != nil {
			passed.close()
			maps.DeleteFunc(r.last, func(_ int64, s *txnScanner) bool { return s == passed })
		}
		delete(r.ahead, r.snapshots[0])
	}
}

// lastInheriting returns the scanner at the last snapshot that shows the transaction of a batch as open, or nil. Its
// steps double, so that it reads few of the snapshots inside a long transaction.
func (r *outcomeReader) lastInheriting(h record.Header) (best *txnScanner, err error) {
	for rest, step := r.snapshots, 1; len(rest) > 0; {
		i := min(step, len(rest)) - 1
		scanner, err := r.scannerAt(rest[i])
		switch {
		case err != nil:
			return nil, err
		case scanner != nil && scanner.inherited.holds(h):
			best, rest, step = scanner, rest[i+1:], 2*step
		case scanner != nil:
			rest, step = rest[:i], 1
		case i == 0: // an unusable snapshot does not tell on which side the marker is
			rest = rest[1:]
		default:
			step = 1
		}
	}
	return best, nil
}

// scannerAt returns the scanner that begins at a snapshot, or nil if the snapshot is corrupt or does not match the log.
func (r *outcomeReader) scannerAt(offset int64) (*txnScanner, error) {
	if scanner, tried := r.ahead[offset]; tried {
		return scanner, nil
	}
	r.ahead[offset] = nil
	if slices.ContainsFunc(r.marks, func(u layout.Undecided) bool { return u.To <= offset }) {
		return nil, nil // the broker has derived the snapshot from a log that may lack a marker
	}
	entries, err := rawlog.ReadSnapshot(r.fs, r.dir, offset)
	if errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*producerstate.CorruptSnapshotError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if fits, err := rawlog.SnapshotMatches(r.fs, r.segments, offset, entries); err != nil || !fits {
		return nil, err
	}
	open := openTxns{}
	for _, e := range entries {
		if e.CurrentTxnFirstOffset != producerstate.NoOffset {
			open[e.ProducerID] = e.CurrentTxnFirstOffset
		}
	}
	r.ahead[offset] = r.newScanner(offset, open)
	return r.ahead[offset], nil
}
