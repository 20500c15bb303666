package cleaner

import (
	"cmp"
	"fmt"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// segmentReader reads the batches of a segment and verifies each checksum, because compaction must neither copy
// corruption nor mistake it for the end of the segment.
type segmentReader struct {
	batches batchlog.Reader
	segment *segment.Segment
	size    int64
	name    string
	next    int64 // the offset after the last good batch
	entry   []byte
	err     error

	memory  record.Memory // may be nil
	release func()        // nil unless entry is loaded
}

// open starts at pos. limit is the base offset of the next segment.
func (r *segmentReader) open(seg *segment.Segment, pos, limit int64) error {
	size, err := seg.Size()
	if err != nil {
		return err
	}
	r.name = seg.LogName()
	r.next = seg.BaseOffset()
	r.err = nil
	r.segment = seg
	r.size = size
	r.batches.Reset(seg.Log(), pos, size, batchlog.Options{Name: r.name, Base: seg.BaseOffset(), Limit: limit, Gaps: true})
	return nil
}

// scan loads the next batch into entry. It verifies the loaded bytes itself, so that they are read only once. The
// caller calls unload when it stops scanning, and before it sleeps.
func (r *segmentReader) scan() bool {
	r.unload()
	if r.err != nil || !r.batches.Next() {
		return false
	}
	r.release = r.batches.Scanner().Reserve(r.memory)
	if r.entry, r.err = r.batches.Batch(); r.err != nil {
		return false
	}
	if !record.ValidCRC(r.entry) {
		r.batches.Reject(batchlog.WrongChecksum)
		return false
	}
	if problem := r.segment.EpochProblem(r.batches.Header(), r.batches.Pos(), r.size); problem != "" {
		r.batches.Reject(problem)
		return false
	}
	r.next, _ = r.batches.NextOffset()
	return true
}

// unload gives the memory of entry back.
func (r *segmentReader) unload() {
	if r.release != nil {
		r.release()
	}
	r.entry = nil
	r.release = nil
}

// failure returns why scan stopped: nil at the end, a *record.CorruptError at corruption, or an I/O error.
func (r *segmentReader) failure() error { return cmp.Or(r.err, r.batches.Err()) }

// locate adds the position of the current batch to an error in its records.
func (r *segmentReader) locate(err error) error {
	return fmt.Errorf("batch at byte %d (offset %d) of %s: %w",
		r.batches.Pos(), r.batches.Header().BaseOffset, r.name, err)
}
