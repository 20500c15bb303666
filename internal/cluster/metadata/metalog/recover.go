package metalog

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// Recover loads a log of which other nodes have copies, at startup or after [Replica.ReadError]. It sets corrupt files
// aside. A broker then starts from an empty log, and a voter has a [Replica.PendingRepair]. configured lists the voters
// of a static quorum.
func (r *Replica) Recover(isVoter bool, configured []int32) (*Replay, error) {
	// A killed process may have removed or renamed files without a sync. A power loss must not bring them back later.
	if err := r.fs().SyncDir(r.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	in, err := r.inspectForRepair(configured)
	if err != nil {
		return nil, err
	}
	cause := cmp.Or(in.corruption, r.ReadError())
	// A voter that has a quorum-state, or had one, may have acknowledged records, and must remember that. Any other
	// node can simply start over.
	needsRepair := isVoter && (in.Vote != nil || in.stateErr != nil || r.PendingRepair() != nil)
	if in.stateErr != nil {
		in.Cause = in.stateErr.Error()
		if needsRepair {
			if err := r.WriteRepair(in.Repair); err != nil {
				return nil, err
			}
		}
		if err := r.setAside(r.stateFile(), in.stateErr); err != nil {
			return nil, err
		}
	}
	var replay *Replay
	if cause == nil {
		if replay, err = r.Load(); IsCorruption(err) {
			cause = err
		}
	}
	if cause != nil {
		r.o.Logger.Warn("metadata log is corrupt: renaming its files and fetching it again", "dir", r.dir, "error", cause)
		r.o.Repairs.Add(1)
		in.Cause = cause.Error()
		if needsRepair {
			err = r.beginRepair(in.Repair)
		} else {
			err = r.Discard()
		}
		if err == nil {
			replay, err = r.Load()
		}
	}
	if err != nil {
		return nil, err
	}
	return replay, r.Salvage()
}

// inspectForRepair completes an inspection with what this process or an unfinished repair knows.
func (r *Replica) inspectForRepair(configured []int32) (*inspection, error) {
	if err := r.restoreState(); err != nil {
		return nil, err
	}
	r.state.Store(nil)
	in, err := r.inspect(configured)
	if err != nil {
		return nil, err
	}
	if r.loaded.Load() { // this process knows the true end from before the corruption
		in.End = r.End()
		in.TailBytes = 0
	}
	earlier, err := r.readRepair()
	r.repair.Store(earlier)
	if earlier == nil {
		return in, err
	}
	if in.Vote != nil || in.stateErr != nil { // the repair had not begun, or the node has voted since then
		return in, r.EndRepair()
	}
	suspect := slices.Concat(earlier.Suspect, in.Suspect)
	in.Repair = *earlier
	in.Suspect = suspect
	return in, nil
}

// beginRepair is like Discard, but it first stores the repair, and keeps the intact snapshots.
func (r *Replica) beginRepair(p Repair) error {
	entries, err := r.list()
	if err != nil {
		return err
	}
	keep := []string{layout.MetadataRepairFile}
	for _, id := range snapshotsOf(entries) {
		if _, err := readSnapshot(r.fs(), r.snapshotFile(id)); !IsCorruption(err) {
			keep = append(keep, id.FileName())
		}
	}
	for _, e := range entries {
		if isSegment(e) {
			p.Segments = append(slices.Clip(p.Segments), asideName(entries, e.Name()))
		}
	}
	if err := r.WriteRepair(p); err != nil {
		return err
	}
	return r.discardExcept(keep...)
}

// Salvage appends those intact batches of the old segments that continue the log. A peer therefore has to supply only
// the batches that are corrupt here, or a snapshot that covers them.
func (r *Replica) Salvage() error {
	p := r.PendingRepair()
	if p == nil || p.ReachedBy(r.End()) || r.salvaged == r.outline.Load() {
		return nil
	}
	var previous SnapshotID // the end of the last trusted batch
	salvage := func(h record.Header, batch []byte) error {
		if slices.Contains(p.Suspect, h.CRC) {
			return nil
		}
		// The batch continues the log only if the log has the record before it, with the same epoch. If the old segments
		// lack that record, its epoch is unknown, so the batch is used only if the log's record has the batch's own epoch.
		predecessor := previous
		if predecessor.EndOffset != h.BaseOffset {
			predecessor = SnapshotID{h.BaseOffset, h.LeaderEpoch}
		}
		end := SnapshotID{h.NextOffset(), h.LeaderEpoch}
		previous = end
		if end.Compare(r.End()) <= 0 || h.BaseOffset < r.Committed() || h.BaseOffset > 0 && !r.holds(predecessor) {
			return nil
		}
		if err := r.Truncate(h.BaseOffset); err != nil {
			return err
		}
		return r.Append(batch)
	}
	for _, name := range p.Segments {
		err := scanFile(r.fs(), filepath.Join(r.dir, name), salvage, func(badRange) {})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	r.salvaged = r.outline.Load()
	return r.Sync()
}
