package segment

import (
	"errors"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
)

// RecordScan reads all records of an inactive segment, for a job that derives a file from them. It records and skips
// corruption, so a batch need not begin where the previous one ends.
type RecordScan struct {
	s       *Segment
	batches scanner
	records record.Iterator
	before  summary.Fingerprint
	lastPos int64
	cold    ColdPages
}

// ScanRecords starts a scan. The caller references the segment until it has called [RecordScan.Close].
func (s *Segment) ScanRecords() (*RecordScan, error) {
	cold := s.coldLogPages()
	before, err := s.fingerprint(0)
	if err != nil {
		return nil, err
	}
	o := scanOptions{checksums: true, gaps: true, mayBeTorn: true, whole: true, skipCorruption: true}
	return &RecordScan{s: s, before: before, cold: cold, batches: s.scan(0, before.SizeBytes, o)}, nil
}

// Next moves to the next good batch. It returns false at the end and after an error; see [RecordScan.Err].
func (r *RecordScan) Next() (batch Stretch, ok bool) {
	if !r.batches.next() {
		return batch, false
	}
	h := r.batches.Header()
	r.cold.ReleaseBefore(r.batches.Pos())
	r.lastPos = r.batches.Pos()
	return Stretch{Segment: r.s.base, Pos: r.lastPos, End: r.batches.End(), From: h.BaseOffset, To: h.NextOffset()}, true
}

// IsControl reports whether the current batch is a control batch.
func (r *RecordScan) IsControl() bool { return new(r.batches.Header()).IsControl() }

// Each calls fn for the records of the current batch, and reports whether it could decode all of them. It verifies the
// very bytes that it decodes, because the scanner may have read a large batch twice.
func (r *RecordScan) Each(fn func(*record.Record)) (complete bool, err error) {
	defer r.batches.reserve()()
	defer r.records.Close()
	batch, err := r.batches.Batch()
	if batchlog.IgnoreCorruption(err) != nil && !errors.Is(err, record.ErrTooLarge) {
		return false, err
	}
	o := r.s.env.decodeOptions()
	o.SkipKV = false
	decodable := err == nil && record.ValidCRC(batch) && r.records.Reset(batch, o) == nil
	for decodable && r.records.Next() {
		fn(r.records.Record())
	}
	return decodable && r.records.Err() == nil, nil
}

// Err returns the I/O error that has ended the scan, if any.
func (r *RecordScan) Err() error { return r.batches.ioErr() }

// HeaderSum returns the checksum of the batch header at a position.
func (r *RecordScan) HeaderSum(pos int64) (uint32, error) {
	return r.s.headerSum(pos, r.before.SizeBytes)
}

// Fingerprint identifies the log as it was when the scan began. It is complete once the scan has ended.
func (r *RecordScan) Fingerprint() (summary.Fingerprint, error) {
	if r.lastPos == 0 {
		return r.before, nil
	}
	return r.s.fingerprintAfterScan(r.before, r.lastPos)
}

// Close releases the buffers, and the pages that the scan has brought into the page cache.
func (r *RecordScan) Close() {
	r.batches.close()
	r.cold.Release()
}
