package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Errors of a [Standalone].
var (
	// ErrClosed means that the quorum was closed.
	ErrClosed = errors.New("metadata quorum is closed")
	// ErrFailed means that the disk of the metadata log has failed. It is wrapped together with the first cause.
	ErrFailed = errors.New("metadata log failed")
	// ErrNotSoleVoter means that the metadata belongs to a quorum of several
	// nodes, or of another node. Nothing was written.
	ErrNotSoleVoter = errors.New("this node is not the only voter of the metadata quorum")
)

// Options configure a [Standalone], a [Controller] or an [Observer]. An observer needs no Controller, Endpoints or
// Random.
type Options struct {
	metalog.Options
	DirectoryID kafka.UUID // directory id of LogDir
	NodeID      int32
	Controller  *controller.Controller
	// Endpoints are this node's controller addresses.
	Endpoints []metadata.Endpoint
	Random    io.Reader // source of ids

	// Preview, if set, lets [Open] skip replaying the records that [Preview] has read.
	Preview *metalog.LoadResult
}

func (o *Options) leader(epoch int32, directoryID func() kafka.UUID, incarnation kafka.UUID) active.Leader {
	return active.Leader{Controller: o.Controller, Epoch: epoch, NodeID: o.NodeID, DirectoryID: directoryID,
		Incarnation: incarnation, Endpoints: o.Endpoints, Clock: o.Clock, Random: o.Random}
}

// Standalone runs the metadata quorum of a single node, which no other can join. Create it with [Open].
type Standalone struct {
	publication
	o       Options
	log     *metalog.Standalone
	dynamic atomic.Bool // kraft.version is 1
	closing sync.Once

	stateMu await.Mutex   // guards the fields below, the log and the subscribers
	writer  active.Writer // its Leader is constant after Open
	failure error         // ErrFailed or ErrClosed, wrapped
}

// Open replays or creates the metadata log of a log directory, and makes this node its leader.
//
// It may fail with ErrNotSoleVoter, a *[record.CorruptError], a *[metadata.UnknownRecordError], another replay error or
// an I/O error.
func Open(o Options) (*Standalone, error) {
	q, _, err := openStandalone(o)
	return q, err
}

// Preview returns the image that [Open] would publish, and changes nothing on disk. Its errors are those of Open. As
// long as the log directory stays locked, loaded may be passed to Open, as Options.Preview.
func Preview(o Options) (image *metadata.Image, loaded *metalog.LoadResult, err error) {
	o.Options = o.ForPreview()
	o.Logger = nil
	q, loaded, err := openStandalone(o)
	if err != nil {
		return nil, nil, err
	}
	return q.Image(), loaded, q.log.Abandon()
}

func openStandalone(o Options) (*Standalone, *metalog.LoadResult, error) {
	preview := o.Preview
	o.Options = o.WithDefaults()
	o.Preview = nil
	q := &Standalone{o: o, log: metalog.NewStandalone(o.Options)}
	loaded, err := q.open(preview)
	if vfs.IsFull(err) && q.log.HasRecords() { // a new cluster must not start in memory
		q.log.UseMemory(err)
		q.failure = nil
		loaded, err = q.open(preview)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open metadata log %s: %w", q.log.Dir(), errors.Join(err, q.log.Abandon()))
	}
	q.log.ReserveFor(q.Image())
	return q, loaded, nil
}

// open loads and checks the log, and starts a new leader epoch. It returns the state from before that epoch.
func (s *Standalone) open(preview *metalog.LoadResult) (*metalog.LoadResult, error) {
	began := s.o.Clock()
	state, _, err := s.log.ReadState()
	if err != nil {
		return nil, err
	}
	loaded, err := s.log.Load(preview)
	if err != nil {
		return nil, err
	}
	s.writer = active.Writer{Replay: loaded.Replay.Fork(), Commit: s.commit, Publish: s.committed, Space: s.space,
		SingleNode: true, Peers: func() []active.Peer { return nil }}
	s.image.Store(s.writer.Replay.Image())
	// Check for a ZooKeeper migration first. Such a broker would fail the voter check too, but with misleading advice.
	if err := cmp.Or(s.Image().CheckMigrated(), s.checkVoters(state), controller.CheckFeatures(s.Image())); err != nil {
		return nil, err
	}
	if err := s.log.DropCoveredCorruption(s.writer.Replay); err != nil {
		return nil, err
	}
	if err := s.lead(state); err != nil {
		return nil, err
	}
	s.o.Logger.Info("metadata log is open", "dir", s.log.Dir(), "leader_epoch", s.writer.Epoch,
		"end_offset", s.EndOffset(), "replayed_to", loaded.Replay.Next(), "topics", s.Image().NumTopics(),
		"partitions", s.Image().NumPartitions(), "took", s.o.Clock().Sub(began))
	return loaded, nil
}

// EndOffset returns the offset of the next record.
func (s *Standalone) EndOffset() int64 { return s.log.EndOffset() }

// MaybeSnapshot takes a snapshot if one is due, and reports whether it did. The broker calls it periodically.
func (s *Standalone) MaybeSnapshot() (metalog.SnapshotID, bool, error) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if s.failure != nil {
		return metalog.SnapshotID{}, false, s.failure
	}
	return s.log.SnapshotIfDue(s.writer.Replay)
}

// LeaderEpoch returns this node's leader epoch.
func (s *Standalone) LeaderEpoch() int32 { return s.writer.Epoch }

// VoterDirectory returns the directory id that identifies this voter. It is zero in a static quorum, which identifies
// voters by node id alone.
func (s *Standalone) VoterDirectory() kafka.UUID {
	if !s.dynamic.Load() {
		return kafka.ZeroUUID
	}
	return s.o.DirectoryID
}

// Close shuts down the quorum after the command in progress. Later commands are
// rejected with ErrClosed. A second call does nothing.
func (s *Standalone) Close() (err error) {
	s.closing.Do(func() {
		s.stateMu.Lock()
		defer s.stateMu.Unlock()
		written := s.flushPending()
		failed := s.failure
		s.failure = ErrClosed
		if failed != nil || !written {
			err = s.log.Abandon()
			return
		}
		s.log.ShortenNextReplay(s.writer.Replay)
		err = s.log.Close()
	})
	return err
}

const metadataDir = layout.MetadataDir
