package verify

import (
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// RemoteSegment is an inactive segment that is checked without the rest of its log, such as a remote segment.
type RemoteSegment struct {
	FS         vfs.FS
	Target     target.Target // the directory with its files
	Base, Next int64
	LogStart   int64 // 0 if it is unknown
	Epochs     []checkpoint.EpochEntry
	Snapshots  []int64           // offsets of the available producer snapshots: Base, Next or both
	Progress   func(bytes int64) // may be nil
}

// RemoteSegmentReport is the result of [RemoteSegment.Check].
type RemoteSegmentReport struct {
	Findings                []Finding
	Batches, Records, Bytes int64
	LargestTimestamp        int64 // largest timestamp in the intact batches, or -1
}

// Check reads every batch, and compares the indexes and the snapshot at the end. It returns only I/O errors.
func (s RemoteSegment) Check() (RemoteSegmentReport, error) {
	r, err := checkSegment(&segmentPlan{fs: s.FS, target: s.Target, base: s.Base, nextBase: s.Next, epochs: s.Epochs,
		snapshots: s.Snapshots, progress: s.Progress, remote: true, logStart: s.LogStart})
	return RemoteSegmentReport{Findings: r.findings, Batches: r.Batches, Records: r.records, Bytes: r.bytes,
		LargestTimestamp: r.largest.Timestamp}, err
}
