package inspect

import (
	"context"
	"time"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
	"tidemark/vfs"
)

// Nothing shows when the deleted records were written, so a quiet topic can get the note about a deleted start although
// it had no records in that time. For that reason the note never affects the exit status.

// DescribeDeletedStart returns one note about all partitions in which a time range begins before the oldest remaining
// record, or "" if there are none.
func DescribeDeletedStart(fsys vfs.FS, targets []target.Target, configOf func(target.Target) commitlog.Config,
	fromMs int64, zone *time.Location) string {
	starts := LookUpEach(targets, func(t target.Target) *logsearch.DeletedStart {
		return checkStart(fsys, t, configOf(t), fromMs)
	})
	var note logsearch.DeletedStartNote
	for i, start := range starts {
		note.Add(targets[i].Name(), start)
	}
	return note.Format(zone)
}

func checkStart(fsys vfs.FS, t target.Target, cfg commitlog.Config, fromMs int64) *logsearch.DeletedStart {
	if t.Source != nil {
		return checkStartInCluster(t, fromMs)
	}
	log, err := target.OpenLog(fsys, t, cfg)
	if err != nil {
		return nil // the search itself reports this
	}
	defer log.Close()
	finder := logsearch.LogFinder{Log: log, MaxBytes: logsearch.MaxFinderBytes}
	return finder.CheckStart(context.Background(), log.EndOffset(), fromMs)
}

func checkStartInCluster(t target.Target, fromMs int64) *logsearch.DeletedStart {
	info := t.Source.Info()
	leader, hasLeader := t.Source.(Leader)
	if info.Err != nil {
		return nil
	}
	return logsearch.CheckStart(info.Start, info.End, fromMs, func() int64 {
		if hasLeader && hasOlderRecords(leader, info.Start, fromMs) {
			return record.NoTimestamp
		}
		return oldestInSource(t, fromMs)
	})
}

// hasOlderRecords avoids a request for the oldest record, which may be in remote storage. In a compacted topic, the
// offsets before the result of the lookup may have no records.
func hasOlderRecords(leader Leader, start, ms int64) bool {
	first, err := leader.StartOfTime(ms, new(scan.Usage))
	if err != nil || first <= start {
		return false
	}
	compacts, _ := leader.CleanupPolicy()
	return !compacts
}

// oldestInSource returns the timestamp of the first record of a [scan.Source], or -1 if that is unknown. The result of
// a lookup may be a transaction marker, so it is confirmed by a read unless it is below confirmFrom.
func oldestInSource(t target.Target, confirmFrom int64) int64 {
	oldest := record.NoTimestamp
	if leader, ok := t.Source.(Leader); ok {
		oldest = leader.OldestTimestamp(new(scan.Usage))
	}
	if oldest < 0 || oldest >= confirmFrom {
		_ = Cat(nil, t, commitlog.Config{}, CatOptions{Limit: 1}, func(r Record) error {
			oldest = r.Timestamp
			return nil
		})
	}
	return oldest
}
