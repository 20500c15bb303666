package rescue

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
)

// backupLog is a replica on the new node.
type backupLog struct {
	backup.Log
	// These records are appended to an internal topic, so that no group expires at once or is ahead of the data.
	commits []offsetCommit
	empty   emptyGroups
	shares  []*sharestate.Record
}

// restoredEpochGap puts the new leader epochs above those that the old cluster reached after the point, so that a
// consumer that has read further detects the truncation.
const restoredEpochGap = 100_000

// newEpoch returns the leader epoch of the batches that the restore appends.
func (l *backupLog) newEpoch() int32 { return l.LeaderEpoch + restoredEpochGap }

func (r *backupRestore) eachBatch(l *backupLog, visit func(record.Header, []byte) error) error {
	err := l.Read(func(batches []byte) error {
		r.advance(int64(len(batches)))
		for len(batches) > 0 {
			h, batch, rest, err := record.NextEntry(batches)
			if err == nil {
				err = visit(h, batch)
			}
			batches = rest
			if err != nil {
				return err
			}
		}
		return r.ctx.Err()
	})
	if err != nil {
		return cmp.Or(r.ctx.Err(), fmt.Errorf("cannot read %v of restore point %d: %w; tidemark backup verify shows which "+
			"points are intact, and --exclude-topic %s restores the other topics", l.Name, r.point.Number, err, l.Name.Topic))
	}
	return nil
}

// writeLog appends the batches of the point to a new log, which builds the indexes and the producer state.
func (r *backupRestore) writeLog(t *backupTopic, l *backupLog) (err error) {
	to := r.home.liveDir(t.Name, l.Name.Partition, t.id)
	o := r.logOptions(to, nil, 0)
	if o.Config, err = r.defaults.Topic(t.configs); err != nil {
		return err
	}
	o.Config.Preallocate, o.Config.FlushMessages = false, math.MaxInt64 // an interrupted restore starts again
	if err := r.makePartitionDir(to.path); err != nil {
		return err
	}
	return withLog(o, func(log *commitlog.Log) error {
		if l.Start > 0 {
			if err := log.TruncateFully(l.Start); err != nil {
				return err
			}
		}
		err := l.Read(func(batches []byte) error {
			r.advance(int64(len(batches)))
			batches, err := clearDeleteHorizons(batches)
			if err != nil {
				return fmt.Errorf("%v: %w", l.Name, err)
			}
			return cmp.Or(r.ctx.Err(), log.Replicate(batches, math.MaxInt32, l.Start))
		})
		if err != nil {
			return err
		}
		err = cmp.Or(log.SkipTo(l.PlainEnd), log.AssignEpoch(l.newEpoch()), r.endOpenTransactions(log, l.Commit),
			r.appendCommits(log, l.commits, l.empty, r.now.UnixMilli()), r.appendShareState(log, l.shares))
		r.home.setCheckpoints(to.key(), log, l.Start)
		return err
	})
}

// clearDeleteHorizons gives tombstones and markers a new delete.retention.ms. A horizon means that the records which
// they cancel are gone, but an earlier run may have copied those. The first compaction would then remove both at once,
// and a consumer that has just read such a record would keep it. Tombstones of magic 0 and 1 have no horizon, and
// survive the first compaction of a log.
func clearDeleteHorizons(batches []byte) ([]byte, error) {
	var cleared []byte // replaces batches[:done]
	done := 0
	for pos := 0; pos < len(batches); {
		h, batch, _, err := record.NextEntry(batches[pos:])
		if err != nil {
			return nil, err
		}
		if h.HasDeleteHorizon() {
			rebuilt, err := rawlog.ClearDeleteHorizon(batch)
			if err != nil {
				return nil, err
			}
			cleared = append(append(cleared, batches[done:pos]...), rebuilt...)
			done = pos + len(batch)
		}
		pos += len(batch)
	}
	if done == 0 {
		return batches, nil
	}
	return append(cleared, batches[done:]...), nil
}

// endOpenTransactions writes markers with the next producer epoch. Transaction version 2 requires that, and in version
// 1 it fences the producer.
func (r *backupRestore) endOpenTransactions(log *commitlog.Log, committed []int64) (err error) {
	producers := log.ActiveProducers()
	slices.SortFunc(producers, func(a, b producerstate.Entry) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	for _, e := range producers {
		if e.CurrentTxnFirstOffset >= 0 && err == nil {
			err = r.appendMarker(log, e.ProducerID, min(e.ProducerEpoch, math.MaxInt16-1)+1,
				record.EndTxn{Commit: slices.Contains(committed, e.ProducerID), CoordinatorEpoch: max(e.CoordinatorEpoch, 0)})
		}
	}
	return err
}
