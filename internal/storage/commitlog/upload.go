package commitlog

import (
	"context"
	"errors"
	"io"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/segment"
)

// Upload is an inactive segment that is ready to be copied to remote storage. Its readers keep their bytes until
// [Upload.Release], whatever happens to the log.
type Upload struct {
	Base, Next int64 // its own base offset, and that of the next segment
	// MaxTimestamp is in ms. It is the modification time of the file if no record has a timestamp.
	MaxTimestamp int64
	// Epochs gives the first offset of each leader epoch in the segment, for its metadata. It is never empty.
	Epochs []checkpoint.EpochEntry

	Log, OffsetIndex, TimeIndex *io.SectionReader
	TxnIndex                    *io.SectionReader // nil if no transaction was aborted in the segment
	Snapshot                    []byte            // the producer snapshot at Next
	EpochFile                   []byte            // the leader epochs below Next, as in leader-epoch-checkpoint

	// Damage is what the check of the segment has found. The log has already warned of it.
	Damage []segment.Damage
}

// NextUpload returns the first inactive segment that has offsets from the offset from on, or nil if there is none or it
// ends above lastStable. It may read the whole segment, and stops when ctx ends. The caller holds no lock, and must
// call [Upload.Release].
func (l *Log) NextUpload(ctx context.Context, from, lastStable int64) (*Upload, error) {
	return nil, errors.ErrUnsupported
}

// Release lets the files go. It may be called more than once.
func (u *Upload) Release() {}

// Outdated reports whether a truncation has taken records of the segment out of the log, or the log was closed. Ask
// after the copy: if so, the copy must not count as finished.
func (u *Upload) Outdated() bool { return false }

// Backlog is the part of a log that is not in remote storage.
type Backlog struct {
	// Segments and Bytes count the inactive segments. They wait for a copy.
	Segments int
	Bytes    int64
	// ActiveBytes is the size of the active segment.
	ActiveBytes int64
	// From is the first offset of a local segment that no complete copy holds, and at least the log start offset.
	From int64
}

// Uncopied measures the local segments that complete copies do not cover. It returns [ErrTierUnknown] or I/O errors.
func (l *Log) Uncopied() (Backlog, error) { return Backlog{}, errors.ErrUnsupported }

// Epochs returns the leader epochs, oldest first. They reach back to the log start offset. Nobody changes the slice.
func (l *Log) Epochs() []checkpoint.EpochEntry { return l.epochs.Entries() }

// EpochAt returns the leader epoch of an offset, or -1 if it lies before all known epochs.
func (l *Log) EpochAt(offset int64) int32 {
	epoch := checkpoint.UndefinedEpoch
	for _, e := range l.epochs.Entries() {
		if e.StartOffset > offset {
			break
		}
		epoch = e.Epoch
	}
	return epoch
}

// StartFromTier empties the log and continues it at localStart, after a remote segment with the given leader epochs and
// producer snapshot. start is the leader's log start offset.
func (l *Log) StartFromTier(start, localStart int64, epochs []checkpoint.EpochEntry, snapshot []byte) error {
	return errors.ErrUnsupported
}
