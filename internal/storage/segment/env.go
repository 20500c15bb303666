package segment

import (
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Env holds the settings and services that the segments of one log share. Its exported fields must not change after
// the first use.
type Env struct {
	Files   *filecache.Cache
	Pages   *index.Cache
	Logger  *slog.Logger
	Clock   func() time.Time
	Metrics *Metrics
	// MaxDecompressedBytes limits the decompressed size of one batch; 0 means [record.DefaultMaxBytes].
	MaxDecompressedBytes int64
	// Memory, if not nil, limits the memory of all decompressions together.
	Memory record.Memory
	// BatchMemory, if not nil, limits the stored batches that are loaded whole. It is acquired before Memory.
	BatchMemory record.Memory
	// TimeStepsMinBytes is the size of the smallest batch that gets an in-memory time index ([timeSteps]); 0 means 16 KiB.
	// For a compressed batch, which costs more to read, an eighth of that size is enough.
	TimeStepsMinBytes int32
	// DeferChecks makes lookups report [IndexesUnchecked] instead of comparing large indexes with the log or building
	// timestamp summaries.
	DeferChecks bool
	// EagerSummaries makes the first lookup that needs a timestamp summary build it, without DeferChecks. Otherwise a
	// lookup does so only once scans have cost as much, which suits a tool that does a single lookup.
	EagerSummaries bool
	// EpochAt, if not nil, returns the leader epoch of an offset according to the epoch cache, or -1.
	EpochAt func(offset int64) int32
	// EpochMismatch, if not nil, is called when a batch disagrees with EpochAt. Any lock may be held.
	EpochMismatch func()
	// StrictEpochs, if not nil, reports whether a repair can settle a disagreement between a batch and the epoch cache.
	StrictEpochs func() bool
	// Offline means that there is no writer.
	Offline bool
	// Aborted returns the aborted transactions that end in s, given a function that iterates over the batches of s. A
	// segment cannot work them out alone, because a transaction may begin in an earlier segment. If Aborted is nil,
	// transaction indexes are never rebuilt.
	Aborted func(s *Segment, each func(BatchFunc) error) ([]index.AbortedTxn, error)
	// OpenTxns returns the transactions that have records before s and no marker there. It may be nil.
	OpenTxns func(s *Segment) (OpenTxns, error)
	// Seal, if not nil, returns the stored verification record of a segment. The segment checks whether it still matches.
	Seal func(base int64) (Seal, bool)
	// Metadata, if not nil, is like Seal, but returns the stored metadata.
	Metadata func(base int64) (Metadata, bool)
	// TxnSeal, if not nil, returns the record that the last clean shutdown stored, or the zero value.
	TxnSeal func() TxnSeal
	// Corrupted, if not nil, is called when a segment has recorded new corruption. Any lock may be held.
	Corrupted func()
	// Found, if not nil, passes a finding to the background jobs. It must not block.
	Found func(Finding)

	dir         atomic.Pointer[string]
	corrections atomic.Int64
	corruptions atomic.Int64
}

// Metrics counts events in segments. The counters may be read at any time.
type Metrics struct {
	IndexesRebuilt    atomic.Int64 // rebuilds of an offset and a time index
	TxnIndexesRebuilt atomic.Int64 // rebuilds of a transaction index
	BadBatches        atomic.Int64 // batches that a timestamp lookup skipped because it could not decode them
	Corruptions       atomic.Int64 // corrupt ranges found
	CorruptBytes      atomic.Int64
	SealsInvalid      atomic.Int64 // seals that no longer matched their segments
	TimeStepSearches  atomic.Int64 // batches searched by their time steps: tidemark_lookup_marked_total
	SummarySearches   atomic.Int64 // segments that a timestamp lookup searched by their summary
	SummariesBuilt    atomic.Int64 // summaries built because a lookup needed them
	KeyIndexSearches  atomic.Int64 // segments that were searched by their key index
	KeyIndexesInvalid atomic.Int64 // searches that found a key index corrupt, incomplete or outdated
	KeyIndexesBuilt   atomic.Int64
}

// Corruptions returns a counter that increases whenever a segment finds corruption.
func (e *Env) Corruptions() int64 { return e.corruptions.Load() }

// Corrections returns a counter that increases whenever the largest timestamp of a segment changes other than by an
// append. Callers that cache the result of [Segment.LargestTimestamp] or [Segment.EstimateLargest] watch it.
func (e *Env) Corrections() int64 { return e.corrections.Load() }

// Dir returns the partition directory.
func (e *Env) Dir() string { return *e.dir.Load() }

// SetDir sets the partition directory. Call it before the first use, and again after the directory was renamed.
func (e *Env) SetDir(dir string) {
	if dir != "" {
		dir = filepath.Clean(dir)
	}
	e.dir.Store(&dir)
}

// join returns the path of a file in the directory. It is cheaper than filepath.Join, because SetDir has cleaned the
// path.
func (e *Env) join(name string) string {
	switch dir := e.Dir(); dir {
	case "", ".":
		return name
	case string(filepath.Separator):
		return dir + name
	default:
		return dir + string(filepath.Separator) + name
	}
}

// decodeOptions decodes only the offsets and timestamps of records.
func (e *Env) decodeOptions() record.IterOptions {
	return record.IterOptions{SkipKV: true, MaxBytes: e.MaxDecompressedBytes, Memory: e.Memory}
}
