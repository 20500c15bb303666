// Package selfheal brings back the records that a log has lost. It reads a snapshot of the log, writes replacements for
// the affected segments, derives their transaction indexes and the producer state (replay.go), and commits all of that
// in one edit (rebuild.go). The cases differ in where the batches come from:
//
//   - A repair keeps the intact batches, and fetches the others from any replica (repair.go). If the replicas were
//     compacted to different points, it fetches the whole compacted part from one of them.
//   - A [Backfill] takes them from a follower's ordinary fetches.
//   - An accepted loss uses placeholders and transaction markers for what no replica has (loss.go).
package selfheal

import (
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/commitlog/logconfig"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// Log is the part of commitlog.Log that this package uses.
type Log interface {
	Snapshot(logview.Range) (*logview.Snapshot, error)
	NewReplacement(base int64, suffix string) (*segment.Writer, error)
	ReplaceFailed(error) error
	Commit(logview.Edit) error
	Roll() error

	Dir() string
	Seals() *verification.Store
	ActiveProducers() []producerstate.Entry
	DecidedUntil(offset int64) int64
	ListedSize(*segment.Segment) int64
	Epochs() []checkpoint.EpochEntry
	EpochAt(offset int64) int32
	HasEpochAt(offset int64, epoch int32) bool
	ConfirmFetchedEpoch(*logview.Snapshot, record.Header) error
}

// Restorer restores the records of one log. It has the configs of the time at which it was created.
type Restorer struct {
	Log      Log
	FS       vfs.FS
	Logger   *slog.Logger
	Clock    func() time.Time
	Space    *Space
	CutBytes *atomic.Int64

	// HighestUploaded returns the last offset in object storage, or -1.
	HighestUploaded func() (int64, error)

	Config               *logconfig.Config
	FirstDirty           int64 // an earlier policy may have compacted the offsets below it
	ProducerExpirationMs int64
}

func (r *Restorer) mayBeCompacted(offset int64) bool {
	return r.Config.CleanupPolicy.Compact() || offset < r.FirstDirty
}

func (r *Restorer) path(name string) string { return filepath.Join(r.Log.Dir(), name) }

func (r *Restorer) readSnapshot(offset int64) ([]producerstate.Entry, bool) {
	return producerstate.ReadSnapshot(r.FS, r.Log.Dir(), offset)
}
