package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/commitlog/internal/manifest"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
)

// Log is the log of one partition: a [Reader] plus appends, flushes, truncation and retention. Create it with [Open]
// and end it with [Log.Close] or [Log.Abandon].
//
// Between two changes, its offsets are ordered like this:
//
//	first base offset ≤ log start ≤ last stable offset ≤ high watermark ≤ log end
//	                                                     recovery point ≤ log end
//
// In a tiered log, the log start may be below the first base offset. The larger of the two is the local start, which is
// at most the high watermark. The last stable offset may be below the local start if a follower has started from remote
// storage and has not yet fetched the marker of a transaction that began there.
//
// The view publishes the log start and end together. The other offsets are published one by one, so a reader without mu
// may see values from before and after a change. A truncation publishes the lower end first, and lowers the other
// offsets when the files are durable; until then, and permanently if the log fails, they may lie beyond the end.
type Log struct {
	Reader

	// lostTail is the offset range that Open skipped because its records were missing at the end of the log. It is valid
	// until the next truncation or append. Only Open writes it.
	lostTail struct{ from, to int64 }

	// These fields can be read without a lock.

	// highWatermark is set by [Log.UpdateHighWatermark]. It equals the local start after Open. The log
	// only keeps it in range: a rising log start raises it, and a truncation lowers it.
	highWatermark atomic.Int64
	// firstUnstable is the first offset of the oldest transaction that is open or whose marker is not below the high
	// watermark, but at least the log start; -1 if there is none. It may lie above the high watermark. The last stable
	// offset is the lower of the two, and is not stored.
	firstUnstable atomic.Int64
	// recoveryPoint is the offset below which the log is durable. A flush raises it, without mu, and so does a rising
	// log start. It may be above or below the high watermark, because a record may be replicated before or after it is
	// flushed. After an unclean shutdown or a truncation it may lie below the log start.
	recoveryPoint atomic.Int64

	// unlistedGaps holds the first offset of each gap that Open found after a segment that the manifest does not list,
	// or nil. Reads skip these gaps, and a follower tries to fill them.
	unlistedGaps atomic.Pointer[[]int64]

	// flushMu allows one flush at a time. It is separate from mu so that appends continue during a sync.
	flushMu locks.Mutex
	// renameMu is held while segments leave the log and their files are renamed. Appends continue meanwhile.
	renameMu locks.Mutex

	// mu serializes appends and every other change to the segment list, and guards writer. Code that may queue a task must
	// release it with [Log.unlock].
	mu     locks.Mutex
	writer struct {
		active        *segment.Writer // of the last segment
		producers     *producerstate.Manager
		afterUnlock   []func()       // background tasks to start once mu is released
		pending       []pendingFlush // rolled segments that wait for the background flush
		flushing      bool           // flushPending is scheduled or running
		epochsPending bool           // the leader epochs may not be on disk; the next append first flushes them

		// retractedFor is the config with which the checkpoints and verification records were last corrected, or nil if they
		// may refer to an offset beyond the log end. If it is not the current config, the next append first corrects them.
		retractedFor *Config
		truncatedTo  int64 // the lowest truncation offset since the last TruncatedTo, or math.MaxInt64
		// truncatedForFuture is the lowest offset that was truncated, or whose segment was replaced, since the future
		// replica in another log directory last asked; math.MaxInt64 if there is none.
		truncatedForFuture int64
	}

	deleting deletedfiles.Queue // guarded by renameMu, except for RemoveLater
	cuts     cutRetention       // guarded by renameMu
	manifest manifest.Tracker   // guarded by flushMu

	// These fields do their own synchronization.
	groupCommit groupCommit
	flushTimer  flushTimer
	corruption  corruptionState
	epochCheck  leaderepoch.Check // tracks the comparison of the leader epoch file with the batches
	space       selfheal.Space    // reserves disk space for repairs, backfills and cut-* files
}

func newLog(o Options) *Log {
	l := new(Log)
	l.init(o)
	l.afterRead = l.noticeCorruption
	l.env.Corrupted = l.notifyCorruption
	l.env.Found = l.notify // passes the segments' findings to the background jobs
	if o.DeferChecks {
		l.env.DeferChecks = true
		l.env.TxnSeal = l.seals.TxnSeal // can save the check of the last segment's transaction index
	}
	l.space = selfheal.Space{Reserved: l.o.Reserved, Short: l.o.ShortOfSpace, Clock: l.o.Clock, Logger: l.o.Logger}
	l.firstUnstable.Store(-1)
	l.writer.truncatedTo = math.MaxInt64
	l.writer.truncatedForFuture = math.MaxInt64
	return l
}

// SetDir updates all paths after the caller has renamed the partition directory.
func (l *Log) SetDir(dir string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.env.SetDir(dir)
	for _, s := range l.view.Load().segments {
		s.DirMoved()
	}
	l.writer.producers.SetDir(dir)
	l.epochs.SetName(filepath.Join(dir, checkpoint.LeaderEpochFile))
	l.changed()
}

// UpdateConfig replaces the configs. Index interval, index size, jitter and preallocation apply from the next segment.
// If remote storage is switched off, the log start offset moves to the local start.
func (l *Log) UpdateConfig(c Config) {
	if c == l.Config() {
		return
	}
	defer l.changed()
	defer l.scheduleFlush()
	if c.RemoteStorageEnable != l.Tiered() {
		l.switchTiering(&c)
		return
	}
	l.setConfig(&c)
}

// RecoveryPoint returns the offset below which everything is durable.
func (l *Log) RecoveryPoint() int64 { return l.recoveryPoint.Load() }

// UnflushedMessages returns the number of offsets that are not durable yet.
func (l *Log) UnflushedMessages() int64 { return l.EndOffset() - l.RecoveryPoint() }

// TopicID returns the id in partition.metadata, or Options.TopicID if that file does not exist.
func (l *Log) TopicID() (kafka.UUID, error) {
	id, err := checkpoint.ReadPartitionMetadata(l.o.FS, l.path(checkpoint.PartitionMetadataFile))
	if errors.Is(err, fs.ErrNotExist) {
		return l.o.TopicID, nil
	}
	return id, err
}
