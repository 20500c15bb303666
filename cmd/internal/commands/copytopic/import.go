package copytopic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/scan"
)

// The protection against overlapping runs fails if the cluster does not allow idempotent producers, or if the broker
// expires the producer id while both runs are writing. If the records are older than a day, the broker expires the id
// at its next check, by default every ten minutes. The command then reports the duplicates as records of other clients.

// ImportGroupPrefix begins the name of the group that stores the state of an [Import].
const ImportGroupPrefix = "tidemark-restore-"

// IsCheckpointGroup reports whether the offsets of a group are checkpoints of this package.
func IsCheckpointGroup(name string) bool {
	return strings.HasPrefix(name, groupPrefix) || strings.HasPrefix(name, ImportGroupPrefix) ||
		strings.HasPrefix(name, ReplayGroupPrefix)
}

var (
	// ErrOtherRecords means that the target of an [Import] has records of other clients where its own belong.
	ErrOtherRecords = errors.New("the topic has records of other clients")
	// ErrOtherRun means that another run of an [Import] or a [Replay] has saved its state since this one read it.
	ErrOtherRun = errors.New("another run of this restore has started meanwhile, so this one stops")
)

// ImportOptions describe the target of an [Import].
type ImportOptions struct {
	Env            *cli.Env
	Settings       cli.Properties // of the client
	Timeout        time.Duration  // how long a request is retried
	CheckpointFile string         // replaces the group if it is set
}

// ImportSource is a partition that never changes. It must end right after its last committed record.
type ImportSource struct {
	scan.Source
	Records      int64 // committed ones
	LargestBatch int   // in bytes
}

// Import copies the committed records of sources to a topic. Call Open and Plan. Once the topic exists, call
// Await, Plan, SaveState and Copy.
//
// All runs share one producer, and give record n of a source the sequence number n. So the last batch in the target
// shows the progress and proves everything before it, and the broker rejects what another run has already written.
type Import struct {
	writer
	options ImportOptions
	store   importStore
	sources []ImportSource
	shared  producer // for the partitions whose checkpoint has none
}

// NewImport returns an import into the named topic, which need not exist yet. It sends no request.
func NewImport(admin *cli.Admin, name string, o ImportOptions) *Import {
	m := &Import{options: o, writer: writer{env: o.Env, sharesProducer: true,
		target: &topic{admin: admin, name: name, timeout: o.Timeout, settings: o.Settings}}}
	m.beforeWrite = m.saveIfNeeded
	return m
}

// Open reads the offsets of the topic and the saved state, if the topic exists.
func (m *Import) Open(ctx context.Context) error {
	err := m.target.lookUp(ctx, 0)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	if err == nil {
		err = m.target.findOffsets(ctx)
	}
	if err != nil {
		return err
	}
	m.openStore()
	return m.store.load(ctx)
}

// Await waits until the topic has at least that many partitions, and reads its offsets. It returns [ErrOtherRun] if
// the state is no longer the one that Open has read.
func (m *Import) Await(ctx context.Context, partitions int) error {
	if err := m.target.lookUp(ctx, max(partitions, 1)); err != nil {
		return err
	}
	if err := m.target.findOffsets(ctx); err != nil {
		return err
	}
	m.openStore()
	return m.store.checkOtherRun(ctx)
}

func (m *Import) openStore() {
	id := idFor("", m.target)
	m.store.checkpoints = newCheckpointStore(m.options.CheckpointFile, id,
		&groupStore{target: m.target, group: ImportGroupPrefix + id, omitsOffsets: true})
}

// Partitions returns the number of partitions of the target, or 0 if it does not exist.
func (m *Import) Partitions() int { return len(m.target.partitions) }

// Replicas returns the replication factor of the target, which must exist.
func (m *Import) Replicas() int { return len(m.target.partitions[0].Replicas) }

// State returns what an earlier run has passed to SaveState, or nil.
func (m *Import) State() json.RawMessage { return m.store.state().State }

// CheckOtherRun returns [ErrOtherRun] if this run should make no further change.
func (m *Import) CheckOtherRun(ctx context.Context) error { return m.store.checkOtherRun(ctx) }

// SaveState stores a value as JSON with the checkpoints. A broker's default limit leaves about 3 KB for it. Any run
// that is in progress stops with [ErrOtherRun].
func (m *Import) SaveState(ctx context.Context, state any) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	if m.store.state().Shared == nil {
		if err := m.begin(ctx); err != nil {
			return err
		}
	}
	return m.store.saveState(ctx, importState{State: text, Shared: &m.shared})
}

// begin finds out whether the shared producer can be idempotent, and saves where the partitions start.
func (m *Import) begin(ctx context.Context) error {
	allocated, err := m.target.newProducer(ctx)
	if err != nil {
		return err
	}
	changed := map[int32]checkpoint{}
	for _, p := range m.partitions {
		if !allocated.idempotent() && p.Producer.ID == m.shared.ID {
			p.Producer = new(withoutID)
		}
		if _, saved := m.store.checkpoint(p.id); !saved && p.TargetOffset > 0 {
			changed[p.id] = p.checkpoint
		}
	}
	if !allocated.idempotent() {
		m.shared = withoutID
	}
	return m.store.save(ctx, changed)
}

// saveIfNeeded saves a checkpoint only if the target and the saved one do not show the progress.
func (m *Import) saveIfNeeded(ctx context.Context, id int32, c checkpoint) error {
	saved := m.savedCheckpoint(id)
	if c.Producer.idempotent() && c.Producer.ID == saved.Producer.ID && c.Producer.Epoch == saved.Producer.Epoch {
		return m.store.checkOtherRunRarely(ctx)
	}
	if c.Producer.idempotent() {
		c.Sent = nil
	}
	return m.store.save(ctx, map[int32]checkpoint{id: c})
}

// maxCopyAttempts limits how often a run writes records again that the target has lost.
const maxCopyAttempts = 3

// Copy writes the remaining records, and then checks that the target has all. It passes the number of source offsets to
// progress, from several goroutines. It returns [ErrOtherRecords] after the first write that follows a record
// of another client.
func (m *Import) Copy(ctx context.Context, progress func(offsets int64)) error {
	configs, _, _ := m.target.describeConfigs(ctx) // the size has a default
	m.maxBytes = maxBatchBytes(configs)
	reported := make([]int64, len(m.partitions))
	m.afterWrite = func(p *partition) error {
		progress(p.Next - p.Start - reported[p.id])
		reported[p.id] = p.Next - p.Start
		return nil
	}
	for attempt := 1; ; attempt++ {
		err := m.copyRemaining(ctx)
		if !errors.Is(err, errLost) || attempt == maxCopyAttempts {
			return err
		}
		m.env.Advise("warning: %v; writing them again", err)
		if err := m.target.findOffsets(ctx); err != nil {
			return err
		}
		mixed, err := m.Plan(ctx, m.sources)
		if err != nil {
			return err
		}
		if mixed {
			return fmt.Errorf("%w, and %w or an offset gap in their place", errLost, ErrOtherRecords)
		}
	}
}

func (m *Import) copyRemaining(ctx context.Context) error {
	largestBatch := 0
	for _, s := range m.sources {
		largestBatch = max(largestBatch, s.LargestBatch)
	}
	failed, err := m.copyAll(largestBatch, func(p *partition) error {
		if m.isComplete(p) {
			p.Next = p.end
			return m.afterWrite(p)
		}
		p.exclusive = true
		return m.copyPartition(ctx, p, p.end)
	})
	if errors.Is(err, ErrOtherRecords) && errors.Is(m.store.checkOtherRun(ctx), ErrOtherRun) {
		return ErrOtherRun
	}
	if err != nil {
		return fmt.Errorf("copy to %s-%d: %w", m.target.name, failed.id, err)
	}
	if err := m.verify(ctx); err != nil {
		return err
	}
	// Later runs need these once retention or compaction has removed the last batch.
	final := map[int32]checkpoint{}
	for _, p := range m.partitions {
		if p.Records > 0 {
			final[p.id] = p.checkpoint
		}
	}
	return m.store.save(ctx, final)
}

// verify checks that the target has the last record of each partition, because a broker can lose what it has
// acknowledged.
func (m *Import) verify(ctx context.Context) error {
	if err := m.target.findOffsets(ctx); err != nil {
		return err
	}
	return m.eachInTarget(ctx, func(reader *topicReader, p *partition) error {
		holds, err := reader.holds(p.id, p.checkpoint, m.target.offsets[p.id], true)
		if err == nil && (!holds || !m.isComplete(p)) {
			return errLost
		}
		return err
	})
}
