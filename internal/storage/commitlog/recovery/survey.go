package recovery

import (
	"time"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/commitlog/internal/logstart"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// Survey is what recovery has found in a partition directory.
type Survey struct {
	// Log comes from the options. For a Replica, StartOffset is lowered to what the leader epochs confirm.
	Log

	Leftovers logfiles.Leftovers
	// ManifestOutdated means that a broker that does not maintain the manifest, such as Kafka, has begun to replace a
	// listed segment. With it, or with complete .swap files, the survey ends early and all later fields are empty.
	ManifestOutdated bool

	// Known holds the file names, the checkpoint entries, the leader epochs and the manifest.
	Known dataloss.Log
	// RecordedEnd is the highest offset that a checkpoint, a producer snapshot or a leader epoch shows.
	RecordedEnd int64
	// Orphans holds the base offsets of the indexes that have no .log file, and OrphanFiles their names.
	Orphans     []int64
	OrphanFiles []string

	// HoleMarkers holds the offsets of the marker files on disk. Discarded is the subset that a repair has left.
	HoleMarkers, Discarded []int64
	// Lost holds one offset for each further loss that the files prove, before the end of the log.
	Lost []int64
	// Unrecorded is the subset of Lost that only an index proves.
	Unrecorded []int64
	// Changed holds the base offsets of the segments that are missing or shorter than their verification records say.
	Changed []int64
	// Undecided means that a transaction's marker may be in corrupt or missing batches.
	Undecided bool

	// Segments lists the segments by base offset, including those that are missing.
	Segments []Segment
}

// Segment is what the survey has found in one segment.
type Segment struct {
	Base int64
	// Missing means that the .log file is lost. The segment counts as empty.
	Missing bool
	// NextModified is set for a segment that was lost before others. It is the modification time of the next file.
	NextModified time.Time
	// Verified means that every batch was read and checked.
	Verified bool
	// Overflows means that its offsets span more than an index can hold.
	Overflows bool

	// The remaining fields are set for a verified segment, for the last one, and for one with a hole marker.

	GoodBytes int64 // the position after the last good batch
	Next      int64 // the offset after that batch, or Base if there is none
	Tail      Tail  // the rest of the file
	// Corruption lists the bad ranges that a good batch follows.
	Corruption []segment.Corruption
	// Torn holds the positions of the bad ranges, including the tail, that look like incomplete writes: the file ends
	// inside a batch, or a sector holds only zeros. Ranges that were synced are left out.
	Torn []int64
	// HasGaps means that offsets are missing before or between the good batches.
	HasGaps bool
	// Gaps lists those offsets for a segment with a hole marker. Otherwise it is empty.
	Gaps []segment.Corruption
	// Repaired means that an offline repair has removed bytes since the file was last written.
	Repaired bool
	// File is the path of the .log file.
	File string
}

// Tail describes the bytes after the last good batch of a segment.
type Tail struct {
	Bytes      int64
	Cause      *record.CorruptError
	Zeros      bool // all bytes are zero, as after preallocation
	Unreadable bool // the disk has failed to read some of them
	// HeadersEnd is the offset after the tail if that consists of complete batches with wrong checksums, or else 0. It is
	// known only after a clean shutdown.
	HeadersEnd int64
}

// Recovery opens one partition directory. Call Survey once, and then Apply or Release.
type Recovery struct {
	o      Options
	survey Survey

	found    *logfiles.Listing
	segments []*segment.Segment // read-only until Apply; parallel to survey.Segments
	epochs   epochState
	derived  derivedState
}

// New does no I/O.
func New(o Options) *Recovery { return &Recovery{o: o, survey: Survey{Log: o.Log}} }

// Release closes the files of a recovery that has not returned its segments.
func (r *Recovery) Release() {
	for _, s := range r.segments {
		s.Release()
	}
	r.segments = nil
}

// Survey reads the directory. It returns only I/O errors.
func (r *Recovery) Survey() (*Survey, error) {
	s := &r.survey
	if err := r.surveyLeftovers(); err != nil || s.ManifestOutdated || len(s.Leftovers.Swaps) > 0 {
		return s, err
	}
	if !r.found.Has(verification.File) {
		r.o.Seals.Reset()
	}
	marks := layout.ParseUndecided(r.found.Others...)
	r.o.Host.LoadUndecided(marks)
	for _, step := range []func() error{
		r.readEpochs, r.surveyLosses, r.surveySegments, r.compareEpochs, r.surveyCorruption,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	s.Undecided = len(marks)+len(r.derived.undecided) > 0
	return s, nil
}

// logStart returns the log start offset, given the base offset of the first segment.
func (s *Survey) logStart(firstBase int64) int64 {
	return logstart.Evidence{FirstBase: firstBase, Checkpoint: s.StartOffset, Tiered: s.Tiered}.Start()
}

// attach publishes the segments, which must not be released meanwhile.
func (r *Recovery) attach() { r.o.Host.Attach(r.segments, r.epochs.LeaderEpochs) }

// at returns segment i.
func (r *Recovery) at(i int) segment.Recovering { return segment.Recovering{Segment: r.segments[i]} }

// floor returns the index of the segment that holds an offset, or else of the first one.
func (r *Recovery) floor(offset int64) int { return max(logview.Floor(r.segments, offset), 0) }

func (r *Recovery) logPath(base int64) string { return r.o.Dir.Join(layout.FileName(base, layout.Log)) }

func (r *Recovery) epochsPath() string { return r.o.Dir.Join(checkpoint.LeaderEpochFile) }
