package quorum

import (
	"errors"

	"tidemark/internal/commitlog"
	"tidemark/record"
)

// dropCoveredDamage handles damage in the part of the log that the newest snapshot covers; load has already verified
// the rest. It takes a new snapshot and restarts the log after it.
//
// This protects a later start of Kafka, which recovers the whole log even after a clean stop and truncates it at the
// first bad batch. All metadata written since the older snapshot would be lost.
func (q *Quorum) renewDamaged() error {
	n := len(q.snapshots.list)
	if n == 0 || q.loader.TransactionStart() >= 0 {
		return nil
	}
	damage, err := q.damageBelow(q.snapshots.list[n-1].EndOffset)
	if err != nil || damage == nil {
		return err
	}
	q.o.Logger.Warn("the metadata log is damaged where a snapshot has replaced it: it begins anew with another snapshot",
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
