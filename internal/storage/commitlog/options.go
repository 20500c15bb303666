package commitlog

import (
	"cmp"
	"log/slog"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// Options configures a log. FS, Dir, Topic and Config are required.
type Options struct {
	FS        vfs.FS
	Dir       string // the partition directory
	Topic     string
	Partition int32
	TopicID   kafka.UUID // written to partition.metadata before the first append; zero if unknown
	Config    Config

	Clock  func() time.Time // required by appends and retention
	Rand   func() uint64    // source for segment.jitter.ms; nil turns jitter off
	Logger *slog.Logger     // may be nil

	Kind recovery.Kind
	recovery.LastRun
	// LowerFirstDirty, if set, corrects the cleaner's checkpoint when Open finds FirstDirty too high.
	LowerFirstDirty func(offset int64) error
	// FindHoles makes Open look for missing files even though no other replica has their records. It needs the true
	// Config and checkpoint entries. Without it, such a log has only the holes that an earlier Open has marked.
	FindHoles bool
	// Missing is the result of [MissingRanges], for a log whose FS keeps all changes in memory. Reads of those offsets
	// fail. Unlike FindHoles, it also applies to [OpenReader].
	Missing []selfheal.OffsetSpan

	// Tier is used only if Config.RemoteStorageEnable is set. If it is nil, nothing is known about remote storage.
	Tier RemoteLogSource
	// Described is used by [OpenReader] and [EachSegment], if FS presents remote segments as files in the directory. It
	// returns the metadata of a remote segment, or false for a local one. A remote segment is read through the Files of
	// its metadata. Gaps between segments are skipped, as in any directory. Described may be nil.
	Described func(base int64) (segment.Remote, bool)

	// Idle means that the log will probably not be used soon, so Open leaves no file of its last segment open.
	Idle bool

	Files *filecache.Cache // limits open descriptors; if nil, the log creates its own
	Pages *index.Cache     // caches index pages; if nil, the log creates its own

	// SyncAll syncs the whole file system. Its cost depends on all dirty data there, so it is used only when at least
	// SyncAllMinFiles files need a sync. If it is nil, every file is synced separately.
	SyncAll         func() error
	SyncAllMinFiles int // 0 means 64
	// ParallelSyncs limits the segments that are synced at once; 0 means 8.
	ParallelSyncs int
	// SyncFollows means that the caller writes the pending leader epochs and calls [FlushAll] before it uses the log or
	// saves its recovery point. Open then leaves those syncs out, so that the recoveries of many logs share them.
	SyncFollows bool
	// FlushSlots turns on group commit: appends leave the sync for flush.messages to [Log.FlushIfDue]. Its capacity limits
	// the concurrent flushes of the logs that share it. If it is nil, an append syncs before it returns.
	FlushSlots chan struct{}

	// Background runs a task, such as the flush after a roll, on another goroutine. It must not run the task inline. If
	// it is nil, the task runs before the call that caused it returns.
	Background func(task func())
	// Changed, if set, tells background jobs to look at the log again. It is called with each finding of a request. It is
	// called without a finding at the end of Open, when rolled segments have been flushed, after an edit, a truncation, a
	// config change, a rename of the directory or a close, and when corruption is found. Appends and retention do not
	// call it. Any lock may be held, so it must not block; it should add the log to a set that another goroutine visits.
	Changed func(*Log, segment.Finding)
	// DeferChecks makes a read or lookup report an index check or a timestamp summary that it needs as a finding, instead
	// of reading a whole segment itself.
	DeferChecks bool
	// ShortOfSpace, if set, reports whether writing so many bytes would leave too little disk space for appends.
	ShortOfSpace func(bytes int64) bool
	// Reserved is shared by the logs of a file system; if nil, the log creates its own.
	Reserved *selfheal.ReservedSpace
	// After runs a task after a delay. The log uses it to remove *.deleted files. If it is nil, there is no delay.
	After func(delay time.Duration, task func())
	// Timer runs a task on another goroutine after a delay. If it is nil, flush.ms has no effect.
	Timer func(delay time.Duration, task func())
	// Failed, if set, is called once with the first I/O error of an append, flush, roll or truncation. Any lock may
	// be held during the call, so Failed must not call back into it.
	Failed func(error)

	// Save, if set, is called when the recovery point has moved past corruption, or past a gap in the leader's offsets.
	// The caller should checkpoint it, because a recovery may delete everything from there on. A tiered log also calls it
	// to have its log start offset checkpointed. No lock is held during the call.
	Save func()
	// Retract, if set, is called before the first append after Open, a truncation or a config change. It must durably
	// correct any checkpoint entry that would wrongly appear to describe the new records, such as one that exceeds the
	// current state of the log. If it fails, so does the append. No lock is held during the call.
	Retract func(*Log) error

	Metrics *Metrics // may be nil

	// MaxDecompressedBytes limits the decompressed size of a batch, whether incoming or stored; 0 means 256 MiB.
	MaxDecompressedBytes int64
	// Memory limits the memory for decompression, shared by all logs of a process; nil means no limit.
	Memory record.Memory
	// BatchMemory is like Memory, but for stored batches that are loaded whole. It must be another budget.
	BatchMemory record.Memory

	// TimeStepsMinBytes is the minimum size of a batch whose record timestamps a lookup caches in Pages; 0 means 16 KiB.
	TimeStepsMinBytes int32

	// ProducerIndex, if not nil, lists the producers of the log whose epoch is above 0, while the log is open.
	ProducerIndex *producerstate.Index
	// ProducerIDExpirationMs is producer.id.expiration.ms; 0 means Kafka's default of one day.
	ProducerIDExpirationMs int64
	// VerifyTransactions rejects transactional batches that open a transaction without [AppendOptions.VerifiedTransaction]
	// (transaction.partition.verification.enable).
	VerifyTransactions bool
}

func (o Options) withDefaults() Options {
	if o.ParallelSyncs == 0 {
		o.ParallelSyncs = parallelSyncs
	}
	if o.Clock == nil {
		o.Clock = func() time.Time { return time.Time{} }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Files == nil {
		o.Files = filecache.New(o.FS, 64)
		o.FS = o.Files.FS()
	}
	if o.Pages == nil {
		o.Pages = index.NewCache(1 << 20)
	}
	if o.Reserved == nil {
		o.Reserved = new(selfheal.ReservedSpace)
	}
	if o.Metrics == nil {
		o.Metrics = new(Metrics)
	}
	o.SyncAllMinFiles = cmp.Or(o.SyncAllMinFiles, 64)
	o.ProducerIDExpirationMs = cmp.Or(o.ProducerIDExpirationMs, defaultProducerExpirationMs)
	return o
}

// defaultProducerExpirationMs is Kafka's default of producer.id.expiration.ms.
const defaultProducerExpirationMs = 86_400_000
