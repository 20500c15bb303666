package tiering

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
	"tidemark/internal/storage/tier/upload"
)

// If a partition has only one replica, corrupt batches are uploaded unchanged, with a warning. Otherwise a corrupt
// segment blocks all further uploads until it is repaired.

// copier is the state of the copy job during one term (a leader epoch in which this node leads).
type copier struct {
	// halted is a failure that every further attempt would repeat.
	halted    error
	attempted time.Time
	preparer  upload.Preparer
}

// uploadedSegment is a segment whose objects are complete. It is kept if the metadata write fails, to avoid a second
// upload.
type uploadedSegment struct {
	tier.Segment
	term *leaderTerm
	// proposed means that its COPY_SEGMENT_FINISHED record may have been written.
	proposed bool
}

// Each attempt adds remote log metadata records that are kept forever. Attempts are therefore rate-limited while the
// objects of failed attempts cannot be deleted. They do not stop, because only the permission to delete may be missing.
const (
	maxAbandoned      = 3
	slowRetryInterval = 10 * time.Minute
)

// copyOne copies the next segment, if there is one. t is nil unless the node leads.
func (m *Manager) copyOne(p *partition, t *leaderTerm) (again bool, err error) {
	if p.uploaded.Load() != nil {
		return true, m.finish(p)
	}
	if t == nil {
		return false, nil
	}
	if err := t.checkCopyEnabled(); err != nil {
		return false, err
	}
	at, err := m.snapshot(t)
	if err != nil {
		return false, err
	}
	if err := m.mayAttempt(p, t); err != nil {
		return false, err
	}
	u, err := t.copier.preparer.Next(t.ctx, at.Log, m.o.LogDirs.KeyIndexer(),
		at.view.NextUploadOffset(), at.LastStableOffset)
	if err != nil || u == nil {
		return false, t.unlessOver(err)
	}
	defer u.Release()
	if err := m.awaitQuota(t, u.Log.Size()); err != nil {
		return false, err
	}
	if err := m.startCopy(p, t, u); err != nil {
		return false, err
	}
	return true, m.finish(p)
}

// checkCopyEnabled returns errTermOver unless the node is the leader and the topic's config enables uploads.
func (t *leaderTerm) checkCopyEnabled() error {
	lead, err := t.leading()
	if err == nil && !new(lead.Log.Config()).RemoteCopyEnabled() {
		return errTermOver
	}
	return err
}

// unlessOver replaces err if the term has ended, because errors such as a closed log are then expected.
func (t *leaderTerm) unlessOver(err error) error {
	if _, over := t.leading(); err != nil && over != nil {
		return over
	}
	return err
}

// mayAttempt returns nil if an upload may begin. Otherwise it returns the job's last error while attempts are
// rate-limited, or the error that has halted the job.
func (m *Manager) mayAttempt(p *partition, t *leaderTerm) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(p.abandoned) >= maxAbandoned && m.o.Clock().Sub(t.copier.attempted) < slowRetryInterval {
		if last := p.jobs[copying].failure.Err; last != nil {
			return last
		}
	}
	return t.copier.halted
}

// startCopy records COPY_SEGMENT_STARTED and uploads the segment's objects.
func (m *Manager) startCopy(p *partition, t *leaderTerm, u *upload.Segment) error {
	id, err := controller.NewUUID(rand.Reader)
	if err != nil {
		return err
	}
	t.copier.attempted = m.o.Clock()
	s := tier.Segment{
		Partition: t.id, ID: id, StartOffset: u.Base, EndOffset: u.Next - 1, SizeBytes: int32(u.Log.Size()),
		MaxTimestamp: u.MaxTimestamp, Epochs: u.Epochs, NoAborts: u.TxnIndex == nil,
		BrokerID: m.o.NodeID, EventTimestamp: m.nowMs(),
	}
	if err := m.o.MetadataTopic.Write(t.ctx, state.Record{Segment: s}); err != nil {
		t.caughtUp.Store(false)
		return err
	}
	m.Counts.Copies.Add(1)
	s.Custom, err = m.upload(p, t, s, u)
	if limit := m.o.Config().MaxCustomBytes; err == nil && len(s.Custom) > limit {
		err = fmt.Errorf("the custom metadata of a segment has %d bytes, but "+
			"remote.log.metadata.custom.metadata.max.bytes is %d: raise it, or include fewer fields", len(s.Custom), limit)
		t.copier.halted = err
	}
	if err == nil && u.Outdated() {
		err = errTermOver
	}
	if err != nil {
		m.abandon(p, s)
		if err = t.unlessOver(err); !errors.Is(err, errTermOver) {
			m.Counts.FailedCopies.Add(1)
		}
		return err
	}
	p.uploaded.Store(&uploadedSegment{Segment: s, term: t})
	return nil
}

// finish records COPY_SEGMENT_FINISHED, unless the term is over or another leader has made the segment redundant.
//
// The result is taken from the remote log metadata, because a write that failed may still have taken effect.
func (m *Manager) finish(p *partition) error {
	c := p.uploaded.Load()
	s := c.Segment
	t := c.term
	t.caughtUp.Store(false) // the process may have been paused during the upload
	at, err := m.snapshot(t)
	if err == nil && m.stateOf(s) == tier.CopyStarted && at.view.CopiedFrom(s.StartOffset) <= s.EndOffset {
		if err = t.checkCopyEnabled(); err == nil {
			c.proposed = true
			err = m.recordTransition(t.ctx, s, tier.CopyFinished)
		}
	}
	switch now := m.stateOf(s); {
	case now == tier.CopyFinished:
		err = nil
		t.changed.Store(true)
		m.Counts.CopiedBytes.Add(int64(s.SizeBytes))
		m.o.Logger.Info("segment uploaded to remote storage", "partition", t.id.String(), "from", s.StartOffset,
			"to", s.EndOffset, "bytes", s.SizeBytes, "id", s.ID.String())
	case err != nil && !errors.Is(t.unlessOver(err), errTermOver) && !errors.Is(err, errStaleLeader):
		return err // p.uploaded stays set, so the next run repeats only this step
	// A segment whose COPY_SEGMENT_FINISHED record may still be in flight must not be deleted.
	case now != tier.CopyStarted || !c.proposed:
		m.abandon(p, s)
	}
	p.uploaded.Store(nil)
	return t.unlessOver(err)
}

// stateOf returns a segment's state in the remote log metadata. A segment that is not listed counts as DeleteFinished.
func (m *Manager) stateOf(s tier.Segment) tier.State {
	if known, ok := m.metadata.Table().Segment(s.Partition, s.ID); ok {
		return known.State
	}
	return tier.DeleteFinished
}

// abandon passes a segment to the delete job. No COPY_SEGMENT_FINISHED record for it may be in flight.
func (m *Manager) abandon(p *partition, s tier.Segment) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p.abandoned = append(p.abandoned, s)
	m.enqueue(p, deleting)
}
