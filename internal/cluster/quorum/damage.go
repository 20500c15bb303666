package quorum

import (
	"errors"
	"path/filepath"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// refuseDamage returns an error if a good batch or a non-empty segment follows a bad batch.
//
// Each batch is synced before the next is written, so a crash can only hurt the last batch, which recovery may cut. Any
// other bad batch held acknowledged metadata. Kafka truncates the log there, but that turns the partitions of the lost
// topics into strays.
func (q *Quorum) refuseDamage() error {
	entries, err := q.o.FS.ReadDir(q.dir)
	if err != nil {
		return err
	}
	var damage *record.CorruptError
	for _, e := range entries {
		base, suffix, _ := layout.ParseFile(e.Name())
		if suffix != layout.Log {
			continue
		}
		if damage != nil {
			info, err := e.Info()
			if err != nil {
				return err
			}
			if info.Size() > 0 {
				return damage
			}
			continue
		}
		found, inside, err := q.scanSegment(filepath.Join(q.dir, e.Name()), base)
		if err != nil {
			return err
		}
		if damage = found; inside {
			return damage
		}
	}
	return nil
}

// scanSegment returns the first bad batch of a segment, if any, and reports whether a good batch follows it.
func (q *Quorum) scanSegment(name string, base int64) (damage *record.CorruptError, inside bool, err error) {
	f, err := q.o.FS.Open(name)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	var r batchlog.Reader
	r.Reset(f, 0, info.Size(), batchlog.Options{Name: name, Base: base, Limit: batchlog.NoLimit, Checksums: true,
		Gaps: true, MaxBatchBytes: maxBatchBytes})
	for r.Next() {
	}
	if batchlog.AsDamage(r.Err()) == nil {
		return nil, false, r.Err()
	}
	offset, _ := r.NextOffset()
	damage = &record.CorruptError{File: name, Pos: r.End(), Offset: offset,
		Reason: "a damaged batch is followed by intact batches"}
	inside = r.SkipDamage()
	return damage, inside, batchlog.IgnoreDamage(r.Err())
}

// dropCoveredDamage handles damage in the part of the log that the newest snapshot covers; load has already verified
// the rest. It takes a new snapshot and restarts the log after it.
//
// This protects a later start of Kafka, which recovers the whole log even after a clean stop and truncates it at the
// first bad batch. All metadata written since the older snapshot would be lost.
func (q *Quorum) dropCoveredDamage() error {
	n := len(q.snapshots.list)
	if n == 0 || q.loader.TransactionStart() >= 0 {
		return nil
	}
	damage, err := q.damageBelow(q.snapshots.list[n-1].EndOffset)
	if err != nil || damage == nil {
		return err
	}
	q.o.Logger.Warn("metadata log is damaged in a part that a snapshot covers; restarting the log from a new snapshot",
		"error", damage)
	if _, _, err := q.snapshot(q.o.Clock()); err != nil {
		return err
	}
	if err := q.log.TruncateFully(q.Image().Offset() + 1); err != nil {
		return err
	}
	q.snapshots.list, err = q.dropOldSnapshots(q.snapshots.list)
	return err
}

// damageBelow returns the first damage below an offset, or nil.
func (q *Quorum) damageBelow(end int64) (damage *record.CorruptError, err error) {
	var buf []byte
	for offset := q.log.StartOffset(); offset < end; {
		slice, err := q.log.Read(offset, commitlog.ReadOptions{MaxBytes: readChunkBytes, MinOneBatch: true, UpTo: end})
		if errors.As(err, &damage) {
			return damage, nil
		}
		if err != nil {
			return nil, err
		}
		buf, err = slice.AppendTo(buf[:0])
		slice.Release()
		if err != nil {
			return nil, err
		}
		next := offset
		for rest := buf; len(rest) > 0; {
			h, _, more, err := record.NextEntry(rest)
			if err != nil {
				break // the read ended inside this batch
			}
			next, rest = h.NextOffset(), more
		}
		if next == offset {
			return nil, nil // the snapshot ends inside a batch
		}
		offset = next
	}
	return nil, nil
}

func isDamage(err error) bool { return errors.As(err, new(*record.CorruptError)) }

// setAside renames an unusable file.
func (j *journal) setAside(name string, cause error) error {
	kept, err := vfs.SetAside(j.o.FS, name)
	if err == nil {
		j.o.Logger.Warn("unusable file of the metadata log was set aside", "file", name, "kept", kept,
			"error", cause)
	}
	return err
}
