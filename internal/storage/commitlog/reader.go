package commitlog

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/commitlog/internal/logstart"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// Reader is the part of a log that needs no writer: reads, lookups and the list of segments. Every [Log] embeds one.
// [OpenReader] returns a standalone Reader.
type Reader struct {
	// These fields do not change once the log is open.
	o         Options
	name      string // topic-partition
	env       *segment.Env
	offline   bool   // there is no writer, and o.FS keeps all changes in memory
	afterRead func() // lets the writer react to corruption that a read or lookup has found
	// tiers serves the reads and lookups. It is this Reader without a context, or the receiver of [TieredLog.Reader].
	tiers TieredLog

	// These immutable values are never nil, and are read without a lock.
	view     atomic.Pointer[logView] // replaced under Log.mu
	settings atomic.Pointer[settings]
	health   atomic.Pointer[health]

	epochs *checkpoint.LeaderEpochs // has its own lock; nil in a Reader from [OpenReader]
	maxima maxTimestamps
	remote remoteCache
	seals  *verification.Store // has its own lock

	// truncateMu is held while a truncation changes files. A reader takes it only after an error; see outdated. It is
	// separate from Log.renameMu, so that such a reader does not wait for the syncs of retention or of a commit.
	truncateMu locks.Mutex
}

// init prepares a Reader that has no segments yet.
func (r *Reader) init(o Options) {
	o = o.withDefaults()
	r.name = fmt.Sprintf("%s-%d", o.Topic, o.Partition)
	o.Logger = o.Logger.With("partition", r.name)
	r.o = o
	r.afterRead = func() {}
	r.view.Store(&logView{start: new(logstart.State)})
	r.settings.Store(&settings{
		config: new(o.Config), producerExpirationMs: o.ProducerIDExpirationMs, verifyTransactions: o.VerifyTransactions,
	})
	r.health.Store(new(health))
	r.env = &segment.Env{
		Files: o.Files, Pages: o.Pages, Logger: o.Logger, Clock: o.Clock, Metrics: &o.Metrics.Segment,
		MaxDecompressedBytes: o.MaxDecompressedBytes, Memory: o.Memory, TimeStepsMinBytes: o.TimeStepsMinBytes,
		Aborted: r.abortedIn, OpenTxns: (&openTxnFinder{log: r}).before, Seal: r.storedSeal, Offline: r.offline,
		EagerSummaries: !r.offline, BatchMemory: o.BatchMemory,
	}
	r.env.SetDir(o.Dir)
	r.tiers.log = r
	r.maxima.env = r.env
	r.seals = verification.NewStore(verification.Options{Env: r.env, FS: o.FS, Segments: r.currentSegments,
		Added: &o.Metrics.Seals})
	r.env.Metadata = r.seals.Metadata
}

// Close releases the segments. Their files close when the last [Slice] is released. The error is always nil.
func (r *Reader) Close() error {
	if !r.setClosed() {
		release(r.view.Load().segments)
	}
	return nil
}

// Name returns the topic and the partition, as in "orders-0".
func (r *Reader) Name() string { return r.name }

// Logger returns a logger whose messages name the partition.
func (r *Reader) Logger() *slog.Logger { return r.o.Logger }

// Dir returns the current path of the partition directory.
func (r *Reader) Dir() string { return r.env.Dir() }

func (r *Reader) path(name string) string { return filepath.Join(r.env.Dir(), name) }

func (r *Reader) now() int64 { return r.o.Clock().UnixMilli() }

// Config returns the current configs.
func (r *Reader) Config() Config { return *r.config() }

// StartOffset returns the log start offset, the first offset that readers may ask for.
func (r *Reader) StartOffset() int64 { return r.view.Load().start.Offset }

// EndOffset returns the log end offset, which the next record will get.
func (r *Reader) EndOffset() int64 { return r.view.Load().end }

// FirstBaseOffset returns the base offset of the first segment. Without a checkpoint, the log starts there.
func (r *Reader) FirstBaseOffset() int64 { return r.view.Load().segments[0].BaseOffset() }

// ActiveBaseOffset returns the base offset of the active segment.
func (r *Reader) ActiveBaseOffset() int64 { return r.view.Load().active().BaseOffset() }

// SegmentBaseAt returns the base offset of the local segment that holds an offset, or else of the first one.
func (r *Reader) SegmentBaseAt(offset int64) int64 {
	v := r.view.Load()
	return v.segments[max(v.floor(offset), 0)].BaseOffset()
}

// FirstCorruption returns the lowest offset that is known to be corrupt, or false if no corruption is known.
func (r *Reader) FirstCorruption() (offset int64, found bool) {
	for _, s := range r.view.Load().segments {
		if corruption := s.Corruption(); len(corruption) > 0 {
			return corruption[0].From, true
		}
	}
	return 0, false
}

// AfterCorruption returns the first offset at or after the given one that is not known to be corrupt.
func (r *Reader) AfterCorruption(offset int64) int64 {
	v := r.view.Load()
	i := max(v.floor(offset), 0)
	for _, d := range v.segments[i].Corruption() {
		if d.From <= offset && offset < d.To {
			return min(d.To, v.nextOffset(i))
		}
	}
	return offset
}

// SizeBytes returns the total size of the segments. It loads the sizes that are not cached yet.
func (r *Reader) SizeBytes() (int64, error) {
	var total int64
	v := r.view.Load()
	for i := range v.segments {
		n, err := v.endOf(i)
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}
