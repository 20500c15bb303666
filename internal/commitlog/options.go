package commitlog

import (
	"log/slog"
	"time"

	"tidemark/internal/filecache"
	"tidemark/internal/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Options say how a log is opened. FS, Dir, Topic and Config are required.
type Options struct {
	FS        vfs.FS
	Dir       string // the partition's folder
	Topic     string
	Partition int32
	TopicID   [16]byte // written to partition.metadata before the first append; all zero: not known
	Config    Config

	Clock  func() time.Time // required by appends and retention
	Rand   func() uint64    // segment.jitter.ms is drawn from it; nil: no jitter
	Logger *slog.Logger     // nil: silent

	// RecoveryPoint and StartOffset are this partition's lines of the checkpoint files, 0 where there is none.
	RecoveryPoint int64
	StartOffset   int64
	// HighWatermark is the partition's line of that checkpoint. After a clean stop the log does not end below it.
	HighWatermark int64
	// Clean says that the log directory was closed in good order: nothing is scanned or checked at opening.
	Clean bool

	// Gapless is for the metadata log, in which no offset may be missing: it is cut at bad bytes with no good batch behind
	// them, whatever it is known to have held.
	Gapless bool

	Files *filecache.Cache // bounds the open descriptors; nil: the log has one of its own
	Pages *index.Cache     // index pages; nil: the log has one of its own

	// SyncAll makes durable whatever was written to the file system, and costs as much as is dirty there; it is used
	// instead of Many syncs of files or more. nil: every file is synced by itself.
	SyncAll         func() error
	SyncAllMinFiles int // 0: 64

	// Background runs a task soon, on another goroutine: the flush after a roll. It must not run it before it
	// returns. nil: the task is run before the append that caused it returns.
	Background func(task func())
	// After runs a task once a delay has passed: the removal of files marked .deleted. nil: the file is removed
	// at once.
	After func(delay time.Duration, task func())
	// Failed is called at most once, with the first error of the disk that an append, a flush, a roll or a
	// truncation met. The log is locked then: it must not be called from there. May be nil.
	Failed func(error)

	// Save is called when damage was found in a part of the log that the next recovery would read, and the recovery point
	// has moved past it: it is to be written down soon, for Kafka's recovery deletes all from damage on. It is called
	// without a lock. May be nil.
	Save func()

	Metrics *Metrics // nil: not counted

	// MaxDecompressedBytes bounds what one batch may decompress to, of producers and of the log; 0: 256 MiB.
	MaxDecompressedBytes int64
	// Memory is what decompression takes its memory from, shared by all logs of a process; nil: it is not bounded.
	Memory record.Memory

	// RereadAfter is how old the seal of a segment becomes before [Log.Scrub] reads the segment again; 0: it never does.
	RereadAfter time.Duration

	// MarkedBytes is the least size of a batch whose marks look-ups by time keep among Pages; 0: 16 KiB.
	TimeStepsMinBytes int32

	// ProducerIDExpirationMs is producer.id.expiration.ms; 0: Kafka's default of a day.
	ProducerIDExpirationMs int64
	// VerifyTransactions refuses transactional batches that open a transaction without
	// [AppendOptions.VerifiedTransaction] (transaction.partition.verification.enable).
	VerifyTransactions bool
}

func (o Options) withDefaults() Options {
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
	if o.Metrics == nil {
		o.Metrics = new(Metrics)
	}
	if o.SyncAllMinFiles == 0 {
		o.SyncAllMinFiles = 64
	}
	if o.ProducerIDExpirationMs == 0 {
		o.ProducerIDExpirationMs = defaultProducerExpirationMs
	}
	return o
}

// defaultProducerExpirationMs is Kafka's default of producer.id.expiration.ms.
const defaultProducerExpirationMs = 86_400_000
