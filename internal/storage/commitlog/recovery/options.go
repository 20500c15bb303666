package recovery

import (
	"math"
	"sync/atomic"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Kind says where a log can get lost records from, which decides how recovery treats them. It describes the log at
// startup only, because replicas can be added and removed later.
type Kind uint8

const (
	// Standalone is a log outside a cluster: on a single node, in a tool, or in the Go package. It must never reuse an
	// offset.
	Standalone Kind = iota
	// OnlyReplica is a partition in a cluster that has no other replica. It is treated like Standalone, but keeps the
	// manifest and the leader epochs that it needs once it gets another replica.
	OnlyReplica
	// Replica is a partition with other replicas, which can supply its records again. It must never skip an offset.
	Replica
	// MetadataLog must never skip an offset either. If no good batch follows bad bytes, it is truncated there, even if
	// it is known to have been longer. Package metalog decides about any other corruption.
	MetadataLog
)

// ReplicaKind returns the kind of a partition in a cluster.
func ReplicaKind(sole bool) Kind {
	if sole {
		return OnlyReplica
	}
	return Replica
}

// InCluster reports whether the log is a partition of a broker in a cluster.
func (k Kind) InCluster() bool { return k == OnlyReplica || k == Replica }

// LastRun is what the log directory knows about the last run of a log.
type LastRun struct {
	// Clean means that the log was closed cleanly, so its batches need no check.
	Clean bool

	// These come from the checkpoint files, and are 0 if the partition has no entry.

	RecoveryPoint, StartOffset int64
	// After a clean shutdown, a log without other replicas never ends below HighWatermark.
	HighWatermark int64
	// FirstDirty comes from the cleaner. Below it, compaction may have left gaps.
	FirstDirty int64

	// StartLost means that the checkpoint was damaged and may have had an entry. StartVerified means that StartOffset
	// comes from memory. Only a replica needs them; see package logstart.
	StartLost, StartVerified bool
	// FirstAtShutdown is the base offset of the first segment at the last shutdown, if nobody has opened the log since.
	// Only a tiered replica needs it.
	FirstAtShutdown *int64

	// SyncedTo is for a log that is known to be synced beyond RecoveryPoint. Recovery checks the batches below it, but
	// neither rewrites them nor takes them for torn writes.
	SyncedTo int64
	// AppendsSynced means that each append was synced before its records were acknowledged or its segment was rolled.
	// The config cannot tell, because it may have changed since.
	AppendsSynced bool
	// KeepIntact means that RecoveryPoint may be far too low, so corruption above it need not come from a crash. A log
	// without other replicas then truncates no intact batch.
	KeepIntact bool

	// splitInto holds the base offsets of the segments that an earlier round of this recovery has created by a split.
	splitInto []int64
}

// firstUnsynced returns the offset from which batches may exist only in the page cache.
func (l *LastRun) firstUnsynced() int64 {
	if l.Clean {
		return math.MaxInt64
	}
	return max(l.RecoveryPoint, l.SyncedTo)
}

// Log describes the log to recover.
type Log struct {
	Kind Kind
	LastRun
	// FindHoles makes recovery look for missing files even though no other replica has their records. Without it, such a
	// log has only the holes that an earlier recovery has marked.
	FindHoles bool

	Compacted         bool // the cleanup policy includes compaction
	Tiered            bool // remote storage is enabled
	MayHaveBeenTiered bool // it is, or was until recently
}

// Metrics counts the work of recoveries. Its fields may be read at any time.
type Metrics struct {
	SegmentsRecovered atomic.Int64
	RecoveryBytes     atomic.Int64 // bytes that recovery has to read
	RecoveryBytesRead atomic.Int64 // bytes that recovery has read so far
	CutBytes          atomic.Int64 // bytes truncated and saved to cut-* files, at startup or later
}

// Options configures a [Recovery]. All fields are required, unless their zero value is described.
type Options struct {
	Log
	Dir     logfiles.Dir
	TopicID kafka.UUID // for a missing partition.metadata; zero if unknown
	// Missing lists offsets that the caller knows to be lost. They become holes.
	Missing []selfheal.OffsetSpan

	// WriteBack permits the two writes that cannot wait for the plan. Neither depends on it, or changes a byte of a .log
	// file. Without WriteBack, the survey writes nothing, and its plan may only be applied in memory.
	//
	//   - Batches that may not have been synced are written again, unchanged, while their verified bytes are still in the
	//     page cache; see [vfs.Rewriter].
	//   - The indexes of verified segments are stored once they exceed maxHeldBytes of log.
	WriteBack bool
	// SyncFollows means that the caller syncs the whole file system before it relies on the result.
	SyncFollows bool

	Metrics    *Metrics
	Env        *segment.Env
	Seals      *verification.Store
	EpochCheck *leaderepoch.Check
	Host       Host
}

// Host is the log that is being opened. The segments call back into it through [Options.Env].
type Host interface {
	// Attach publishes the segments and the leader epochs, because reading one segment may need the others.
	Attach(segments []*segment.Segment, epochs *checkpoint.LeaderEpochs)
	// SegmentConfig returns the config for one more segment.
	SegmentConfig() segment.Config
	// NewProducers returns an empty producer state that can load the given snapshots.
	NewProducers(fsys vfs.FS, snapshots []int64) *producerstate.Manager
	// NewReplayer returns a replayer whose MarkUndecided is that of the host.
	NewReplayer(producers *producerstate.Manager) *replay.Replayer
	// LoadUndecided takes the marks that are on disk.
	LoadUndecided(marks []layout.Undecided)
	// MarkUndecided durably adds a mark.
	MarkUndecided(layout.Undecided) error
}
