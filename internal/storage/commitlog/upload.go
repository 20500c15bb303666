package commitlog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/segment"
)

// Upload is an inactive segment that is ready to be copied to remote storage. Its readers remain valid until
// [Upload.Release], whatever happens to the log.
type Upload struct {
	Base, Next int64 // base offsets of this segment and the next
	// MaxTimestamp is in ms. It is the modification time of the file if no record has a timestamp.
	MaxTimestamp int64
	// Epochs gives the first offset of each leader epoch in the segment, for its metadata. It is never empty.
	Epochs []checkpoint.EpochEntry

	Log, OffsetIndex, TimeIndex *io.SectionReader
	TxnIndex                    *io.SectionReader // nil if no transaction was aborted in the segment
	KeyIndex                    *io.SectionReader // nil if the segment has no key index
	Snapshot                    []byte            // the producer snapshot at Next
	EpochFile                   []byte            // the leader epochs below Next, as in leader-epoch-checkpoint

	// Corruption lists the corrupt ranges found in the segment. A warning has already been logged.
	Corruption []segment.Corruption

	log          *Log
	generation   uint64
	release      func()
	keyIndexFile io.Closer // may be nil
}

// ErrNoEpoch means that a segment cannot be copied, because remote segments are found by their leader epochs.
var ErrNoEpoch = errors.New("its records have no leader epoch, as in a format before Kafka 0.11; " +
	"delete them with kafka-delete-records, so that the later ones can be uploaded")

// NextUpload returns the inactive segment that holds the given offset, or the local start offset if that is higher. It
// returns nil if there is none or the segment ends above lastStable. It reads the whole segment, unless ctx is
// canceled. The caller holds no lock, and must call [Upload.Release].
//
// The error is [ErrNoEpoch], [ErrClosed], the context's error, or an I/O error. It wraps [ErrCorruptMessage] while a
// corrupt segment may yet be restored.
func (l *Log) NextUpload(ctx context.Context, from, lastStable int64) (*Upload, error) {
	for {
		if l.closed.Load() {
			return nil, ErrClosed
		}
		v := l.view.Load()
		i := max(v.floor(max(from, l.StartOffset())), 0)
		if i+1 == len(v.segments) || v.segments[i+1].BaseOffset() > lastStable {
			return nil, nil
		}
		u, err := l.prepareUpload(ctx, v, i)
		if l.outdated(v, err) && ctx.Err() == nil {
			u.Release()
			continue
		}
		if err != nil {
			u.Release()
			return nil, fmt.Errorf("prepare segment %020d of %s for remote storage: %w", u.Base, l.name, closedError(err))
		}
		if len(u.Corruption) > 0 {
			l.o.Logger.Warn("uploading a corrupt segment to remote storage, because it would otherwise block all later "+
				"uploads", "segment", u.Base, "first_offset", u.Corruption[0].From, "places", len(u.Corruption))
		}
		return u, nil
	}
}

// prepareUpload always returns an Upload, which the caller must release even after an error.
func (l *Log) prepareUpload(ctx context.Context, v *logView, i int) (*Upload, error) {
	s := v.segments[i]
	u := &Upload{
		Base: s.BaseOffset(), Next: v.segments[i+1].BaseOffset(), log: l, generation: v.generation, release: func() {},
	}
	if !l.acquire(v, s) {
		return u, errGone
	}
	u.release = sync.OnceFunc(s.Release)
	all := l.epochs.Entries()
	if u.Epochs = checkpoint.EpochsIn(all, u.Base, u.Next); len(u.Epochs) == 0 {
		return u, ErrNoEpoch
	}
	u.EpochFile = checkpoint.FormatEpochs(checkpoint.EpochsIn(all, -1, u.Next))
	// After a power loss, the log must not end below its remote segments and reuse their offsets.
	err := l.flushTo(u.Next, false)
	var verified *segment.StableReader
	if err == nil {
		verified, err = l.checkForUpload(ctx, v, s)
	}
	if err == nil {
		u.Snapshot, err = l.snapshotBefore(v, i+1)
	}
	if err != nil {
		return u, err
	}
	if err := u.open(s, verified); err != nil {
		return u, err
	}
	return u, u.attachKeyIndex(ctx, s)
}

// checkedUpload identifies the segment that was last checked for an upload.
type checkedUpload struct {
	segment    *segment.Segment
	generation uint64
	verified   *segment.StableReader
}

// checkForUpload verifies a segment and its indexes even if they were verified before: readers of remote storage trust
// the indexes, and the files may have been corrupted since. Retries of the same upload do not repeat the check.
// The returned reader fails if the log changes on disk afterwards.
func (l *Log) checkForUpload(ctx context.Context, v *logView, s *segment.Segment) (*segment.StableReader, error) {
	if _, err := s.LargestTimestamp(); err != nil { // loads the verification record, which lists the known corruption
		return nil, err
	}
	if err := cmp.Or(s.RetryUnreadable(), l.restorableCorruption(s)); err != nil {
		return nil, err
	}
	last := l.checkedUpload.Load()
	if last != nil && last.segment == s && last.generation == v.generation && !last.verified.Changed() {
		return last.verified, ctx.Err()
	}
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	defer l.afterRead()
	check := s.Recheck()
	verified := check.Reader(size)
	err = l.finishRecheck(check, func(int) error { return ctx.Err() })
	if err := cmp.Or(err, l.restorableCorruption(s)); err != nil {
		return nil, err
	}
	l.checkedUpload.Store(&checkedUpload{s, v.generation, verified})
	return verified, nil
}

// restorableCorruption returns an error if an upload would make corruption permanent: another replica may have the
// records, or the disk may read them again. Waiting for any other corruption would only fill the disk.
func (l *Log) restorableCorruption(s *segment.Segment) error {
	for _, c := range s.Corruption() {
		if l.HasPeers() || c.IsUnreadable() {
			return wrapCorruption(c.Err)
		}
	}
	return nil
}

// open keeps the .log file open, because the partition directory may be renamed or removed during the copy.
func (u *Upload) open(s *segment.Segment, verified *segment.StableReader) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	if u.MaxTimestamp, err = largestOrModified(s); err != nil {
		return err
	}
	indexes, err := s.IndexFiles()
	if err != nil {
		return err
	}
	if _, err := s.Pin(); err != nil {
		return err
	}
	u.release = sync.OnceFunc(func() {
		if u.keyIndexFile != nil {
			_ = u.keyIndexFile.Close() // nothing was written
		}
		verified.Release()
		s.Unpin()
		s.Release()
	})
	u.Log, u.Corruption = io.NewSectionReader(verified, 0, size), s.Corruption()
	u.OffsetIndex, u.TimeIndex = section(indexes.Offsets), section(indexes.Times)
	if len(indexes.Txns) > 0 {
		u.TxnIndex = section(indexes.Txns)
	}
	return nil
}

func section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

// Release releases the files. It may be called more than once.
func (u *Upload) Release() { u.release() }

// Outdated reports whether the log was truncated, compacted or closed since [Log.NextUpload]. Call it after the upload.
// If it returns true, the uploaded records may differ from the log, and the upload must not be marked as finished.
func (u *Upload) Outdated() bool {
	return u.log.closed.Load() || u.log.view.Load().generation != u.generation
}
