package quorum

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// Errors of a [Quorum].
var (
	// ErrClosed means that the quorum was closed.
	ErrClosed = errors.New("metadata quorum is closed")
	// ErrFailed means that the disk of the metadata log has failed. It is wrapped together with the first cause.
	ErrFailed = errors.New("metadata log failed")
	// ErrNotSoleVoter means that the metadata belongs to a quorum of several
	// nodes, or of another node. Nothing was written.
	ErrNotSoleVoter = errors.New("this node is not the only voter of the metadata quorum")
)

// Options configure a [Quorum] or an [Observer]. An observer needs no Controller, Endpoints, OtherDirs or Random.
type Options struct {
	FS          vfs.FS
	LogDir      string     // the log directory with the folder of the metadata log
	DirectoryID kafka.UUID // of LogDir
	OtherDirs   []string   // log directories that have copies of the bootstrap file
	NodeID      int32
	Controller  *controller.Controller
	// Endpoints are this node's controller addresses. They are only recorded in the metadata.
	Endpoints []metadata.Endpoint

	Clock  func() time.Time
	Random io.Reader    // source of ids
	Logger *slog.Logger // nil: silent

	// Clean means that the log directory had a clean marker.
	Clean bool
	// Preview, if set, spares [Open] a second replay of the records that [Preview] has read.
	Preview *Replay
	// Shared means that other brokers copy the log. A full disk then refuses every change, because they would act on
	// records that a crash can undo.
	Shared bool

	SegmentBytes      int32         // metadata.log.segment.bytes; here and below, 0 means Kafka's default
	SegmentMs         int64         // metadata.log.segment.ms
	SnapshotBytes     int64         // metadata.log.max.record.bytes.between.snapshots
	SnapshotInterval  time.Duration // metadata.log.max.snapshot.interval.ms; negative: never by time
	MaxRetentionBytes int64         // metadata.max.retention.bytes; negative: no limit
	MaxRetention      time.Duration // metadata.max.retention.ms; negative: no limit

	// These are passed to package commitlog and may be nil.
	Files      *filecache.Cache
	Pages      *index.Cache
	Background func(task func())
	After      func(delay time.Duration, task func())
	Failed     func(error) // called once, when the disk failed
	Metrics    *commitlog.Metrics
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&o.SegmentBytes, 1<<30)
	setDefault(&o.SegmentMs, (7 * 24 * time.Hour).Milliseconds())
	setDefault(&o.SnapshotBytes, 20<<20)
	setDefault(&o.SnapshotInterval, time.Hour)
	setDefault(&o.MaxRetentionBytes, 100<<20)
	setDefault(&o.MaxRetention, 7*24*time.Hour)
	return o
}

func setDefault[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}

// Quorum runs the metadata quorum with this node as its only voter. Create it with [Open].
type Quorum struct {
	journal
	epoch     int32       // leader epoch
	unwritten unwritten   // guarded by turn
	dynamic   atomic.Bool // kraft.version is 1

	previewing bool    // [Preview] has opened this quorum
	replayed   *Replay // its result

	closing sync.Once
}

// Open replays or creates the metadata log of a log directory, and makes this node its leader.
//
// Errors: ErrNotSoleVoter, *[record.CorruptError], *[metadata.UnknownRecordError], other replay errors, I/O errors.
func Open(o Options) (*Quorum, error) {
	q := &Quorum{journal: newJournal(o)}
	if err := q.start(); err != nil {
		return nil, err
	}
	return q, nil
}

func (q *Quorum) start() error {
	err := q.open()
	if vfs.IsFull(err) && !q.o.Shared && hasLog(q.o.FS, q.dir) {
		if q.log != nil {
			_ = q.log.Abandon()
		}
		q.keepInMemory(err)
		err = q.open()
	}
	if err != nil {
		if q.log != nil {
			err = errors.Join(err, q.log.Abandon())
		}
		return fmt.Errorf("open metadata log %s: %w", q.dir, err)
	}
	q.dynamic.Store(q.voters.kraftVersion > 0)
	return nil
}

func (q *Quorum) open() error {
	began := q.o.Clock()
	if err := q.makeFolder(); err != nil {
		return err
	}
	if err := q.refuseOutdated(); err != nil {
		return err
	}
	state, _, err := q.readState()
	if err != nil {
		return err
	}
	if err := q.load(); err != nil {
		return err
	}
	if err := q.checkVoters(state); err != nil {
		return err
	}
	if err := controller.CheckFeatures(q.Image()); err != nil {
		return err
	}
	if err := q.dropCoveredDamage(); err != nil {
		return err
	}
	replayed := q.log.EndOffset()
	if err := q.lead(state); err != nil {
		return err
	}
	q.o.Logger.Info("metadata log is open", "dir", q.dir, "leader_epoch", q.epoch, "end_offset", q.log.EndOffset(),
		"replayed_to", replayed, "topics", q.Image().NumTopics(), "partitions", q.Image().NumPartitions(),
		"took", q.o.Clock().Sub(began))
	return nil
}

// LeaderEpoch returns this node's leader epoch.
func (q *Quorum) LeaderEpoch() int32 { return q.epoch }

// VoterDirectory returns the directory id that identifies this voter. It is zero in a static quorum, which identifies
// voters by node id alone.
func (q *Quorum) VoterDirectory() kafka.UUID {
	if !q.dynamic.Load() {
		return kafka.ZeroUUID
	}
	return q.o.DirectoryID
}

// Close ends the quorum after the command in progress. Later commands are
// refused with ErrClosed. A second call does nothing.
func (q *Quorum) Close() (err error) {
	q.closing.Do(func() {
		<-q.turn
		defer q.turn.release()
		written := q.settle()
		failed := q.failure
		q.failure = ErrClosed
		if failed != nil || !written {
			err = q.log.Abandon()
			return
		}
		q.shortenNextReplay()
		err = q.closeFull(q.log.Close())
	})
	return err
}

const folder = layout.MetadataFolder
