// Package upload verifies a local segment and gathers its files for a copy to remote storage.
package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/segment"
)

// Log is the part of commitlog.Log that a [Preparer] uses.
type Log interface {
	keyindexer.Log
	Epochs() []checkpoint.EpochEntry
	HasPeers() bool
	DecidedUntil(offset int64) int64
	FlushTo(offset int64) error
	Seals() *verification.Store
	ProducerSnapshot(view *logview.Snapshot, i int) ([]byte, error)
}

// ErrNoEpoch means that a segment cannot be copied, because remote segments are found by their leader epochs.
var ErrNoEpoch = errors.New("its records have no leader epoch, as in a format before Kafka 0.11; " +
	"delete them with kafka-delete-records, so that the later ones can be uploaded")

// ErrCorrupt means that a segment is not copied for now, because its corrupt batches may yet be restored.
var ErrCorrupt = errors.New("corrupt message")

// Preparer prepares the uploads of one partition, one at a time. It remembers its last check, so that a retry need not
// repeat it, but holds no reference or file. The zero value is ready for use.
type Preparer struct {
	checked    *segment.Segment
	generation uint64 // of the log during the check
	verified   *segment.StableReader
}

// Next returns the inactive segment that holds the given offset, or the local start offset if that is higher. It
// returns nil if there is none or the segment ends above lastStable. It reads the whole segment, unless ctx is
// canceled. The caller holds no lock, and must call [Segment.Release].
//
// The error is [ErrNoEpoch], [ErrCorrupt], logview.ErrClosed, the context's error, or an I/O error.
func (p *Preparer) Next(ctx context.Context, log Log, keys *keyindexer.Indexer, from, lastStable int64,
) (*Segment, error) {
	for {
		view, err := log.Snapshot(logview.None)
		if err != nil {
			return nil, err
		}
		i := view.Floor(max(from, view.Start))
		s := view.Segments[i]
		if s == view.Active() || view.NextOffset(i) > lastStable {
			*p = Preparer{}
			return nil, nil
		}
		u := &Segment{Base: s.BaseOffset(), Next: view.NextOffset(i), log: log, generation: view.Generation}
		err = log.WithSegment(s, func(held *logview.Snapshot, i int) error {
			if held.Generation != view.Generation {
				return logview.ErrChanged
			}
			u.hold(s)
			if err := p.prepare(ctx, u, held, i); err != nil {
				return err
			}
			return u.attachKeyIndex(ctx, keys, s)
		})
		if err == nil && !u.Outdated() {
			u.warnOfCorruption()
			return u, nil
		}
		u.Release()
		if err = cmp.Or(ctx.Err(), err); err != nil && !errors.Is(err, logview.ErrChanged) {
			return nil, fmt.Errorf("prepare segment %020d of %s for remote storage: %w", u.Base, log.Name(), err)
		}
	}
}

// prepare fills in u from segment i of the snapshot. It flushes and verifies the segment first.
func (p *Preparer) prepare(ctx context.Context, u *Segment, held *logview.Snapshot, i int) (err error) {
	all := u.log.Epochs()
	if u.Epochs = checkpoint.EpochsIn(all, u.Base, u.Next); len(u.Epochs) == 0 {
		return ErrNoEpoch
	}
	u.EpochFile = checkpoint.FormatEpochs(checkpoint.EpochsIn(all, -1, u.Next))
	// After a power loss, the log must not end below its remote segments and reuse their offsets.
	if err := u.log.FlushTo(u.Next); err != nil {
		return err
	}
	if err := p.check(ctx, u.log, held.Segments[i], held.Generation); err != nil {
		return err
	}
	if u.Snapshot, err = u.log.ProducerSnapshot(held, i+1); err != nil {
		return err
	}
	// The checks above may have rebuilt the transaction index or the snapshot.
	if first := u.log.DecidedUntil(u.Next); first < u.Next {
		return fmt.Errorf("%w: the marker of the transaction at offset %d may be corrupt or missing", ErrCorrupt, first)
	}
	return u.open(held.Segments[i], p.verified)
}

// check verifies a segment and its indexes even if they were verified before: readers of remote storage trust the
// indexes, and the files may have been corrupted since. It sets p.verified, which fails if the log changes on disk
// afterwards.
func (p *Preparer) check(ctx context.Context, log Log, s *segment.Segment, generation uint64) error {
	if _, err := s.LargestTimestamp(); err != nil { // loads the verification record if it lists corruption
		return err
	}
	if err := cmp.Or(s.RetryUnreadable(), restorableCorruption(log, s)); err != nil {
		return err
	}
	if p.checked == s && p.generation == generation && !p.verified.Changed() {
		return ctx.Err()
	}
	size, err := s.Size()
	if err != nil {
		return err
	}
	check := s.Recheck()
	verified := check.Reader(size)
	err = scrub.Reread(log.Seals(), check, func(int) error { return ctx.Err() })
	if err := cmp.Or(err, restorableCorruption(log, s)); err != nil {
		return err
	}
	*p = Preparer{s, generation, verified}
	return nil
}

// restorableCorruption returns an error if an upload would make corruption permanent: another replica may have the
// records, the disk may read them again, or an operator may put a missing file back. Waiting for any other corruption
// would only fill the disk.
func restorableCorruption(log Log, s *segment.Segment) error {
	for _, c := range s.Corruption() {
		if log.HasPeers() || c.IsUnreadable() || s.HasHoles() {
			return fmt.Errorf("%w: %w", ErrCorrupt, c.Err)
		}
	}
	return nil
}
