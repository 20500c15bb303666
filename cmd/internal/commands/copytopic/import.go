package copytopic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/scan"
	"tidemark/record"
)

// ImportGroupPrefix begins the name of the group that stores the progress of an [Import].
const ImportGroupPrefix = "tidemark-restore-"

// IsCheckpointGroup reports whether the offsets of a group are checkpoints of this package.
func IsCheckpointGroup(name string) bool {
	return strings.HasPrefix(name, groupPrefix) || strings.HasPrefix(name, ImportGroupPrefix)
}

// ErrOtherRecords means that the target of an [Import] has records of other clients where its own belong.
var ErrOtherRecords = errors.New("the topic has records of other clients")

// ImportOptions describe the target of an [Import].
type ImportOptions struct {
	Env            *cli.Env
	Settings       cli.Properties // of the client
	Timeout        time.Duration  // how long a request is retried
	CheckpointFile string         // replaces the group if it is set
	Append         bool           // continue after the records of other clients
}

// Import copies the committed records of sources that never change to a topic. Unlike the command, it keeps its
// checkpoints at the end, so that a later run knows where the records are. Call Open or Await, then Plan, SaveState and
// Copy.
type Import struct {
	writer
	options ImportOptions
	saved   map[int32]checkpoint
}

// NewImport sends no request. The topic need not exist yet.
func NewImport(client *kgo.Client, name string, o ImportOptions) *Import {
	return &Import{options: o, writer: writer{env: o.Env,
		target: &topic{client: client, name: name, timeout: o.Timeout, env: o.Env, settings: o.Settings}}}
}

// Open is like Await, but returns at once if the topic does not exist.
func (m *Import) Open(ctx context.Context) error {
	err := m.target.retry(ctx, func() error {
		if err := m.target.findLeaders(ctx); !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return err
		}
		return nil
	})
	if err != nil || m.target.leaders == nil {
		return err
	}
	return m.Await(ctx, 1)
}

// Await waits until the topic has at least that many partitions, and reads its offsets and the checkpoints.
func (m *Import) Await(ctx context.Context, partitions int) error {
	err := m.target.retry(ctx, func() error {
		if err := m.target.findLeaders(ctx); err != nil {
			return err
		}
		if len(m.target.leaders) < partitions {
			return kerr.UnknownTopicOrPartition
		}
		return m.target.findOffsets(ctx)
	})
	if err != nil {
		return err
	}
	id := idFor("", m.target)
	m.checkpoints = newCheckpointStore(m.options.CheckpointFile, id,
		&groupStore{target: m.target, group: ImportGroupPrefix + id, omitsOffsets: true})
	m.saved, err = m.checkpoints.load(ctx)
	return suggestCheckpointFile(err)
}

func suggestCheckpointFile(err error) error {
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, errNoOffsetsTopic) {
		return fmt.Errorf("%w (--checkpoint-file keeps the progress without a group)", err)
	}
	return err
}

// Partitions returns those of the target, or none if it does not exist.
func (m *Import) Partitions() kadm.PartitionDetails { return m.target.leaders }

// State returns what an earlier run has passed to SaveState, or nil.
func (m *Import) State() json.RawMessage { return m.saved[0].State }

// SaveState stores a value as JSON with the checkpoints. A broker's default limit leaves about 3 KB for it.
func (m *Import) SaveState(ctx context.Context, state any) (err error) {
	first := m.partitions[0]
	if first.State, err = json.Marshal(state); err != nil {
		return err
	}
	m.checkpointed = true
	return suggestCheckpointFile(m.checkpoints.save(ctx, first.id, first.checkpoint))
}

// Plan finds where each partition continues, and changes nothing. It reports whether the target has records of other
// clients, unless they follow all those of the source. A source must end right after its last committed record.
func (m *Import) Plan(ctx context.Context, sources []scan.Source) (mixed bool, err error) {
	m.partitions = nil
	for i, source := range sources {
		info := source.Info()
		m.partitions = append(m.partitions, &partition{id: int32(i), log: source, end: info.Stable,
			checkpoint: checkpoint{Start: info.Start, Next: info.Start}})
	}
	for i, existing := range m.target.offsets {
		others := !existing.empty()
		if mixed = mixed || others && len(m.saved) == 0; i >= len(m.partitions) {
			continue
		}
		p := m.partitions[i]
		p.TargetStart, p.TargetOffset = existing.start, existing.end
		if last, ok := m.saved[p.id]; ok {
			if others, err = m.resumePartition(ctx, p, last); err != nil {
				return false, fmt.Errorf("resume the copy to %s-%d: %w", m.target.name, p.id, err)
			}
		}
		mixed = mixed || p.Leading < p.Records || others && !p.remaining().empty()
	}
	return mixed, nil
}

// Copy writes the remaining records, and passes the number of source offsets to progress after each batch. Without
// Append, it returns [ErrOtherRecords] after the first batch that follows a record of another client.
func (m *Import) Copy(ctx context.Context, progress func(offsets int64)) error {
	m.batchBytes = maxBatchBytes(ctx, m.target) - record.HeaderSize
	for _, p := range m.partitions {
		reported := p.Next
		if progress(p.Next - p.Start); p.Start >= p.end {
			continue
		}
		m.afterBatch = func(*partition) error {
			progress(p.Next - reported)
			if reported = p.Next; p.Leading < p.Records && !m.options.Append {
				return ErrOtherRecords
			}
			return nil
		}
		err := m.checkStillEmpty(ctx, p)
		if err == nil {
			err = m.copyPartition(ctx, p, p.end)
		}
		if err != nil {
			return fmt.Errorf("copy to %s-%d: %w", m.target.name, p.id, err)
		}
	}
	return m.target.retry(ctx, func() error { return m.target.findOffsets(ctx) })
}

// checkStillEmpty notices the records that other clients wrote while earlier partitions were copied.
func (m *Import) checkStillEmpty(ctx context.Context, p *partition) error {
	if m.options.Append || p.Records > 0 || p.Pending != nil {
		return nil
	}
	var now offsetRange
	err := m.target.retry(ctx, func() (err error) {
		now, err = m.target.currentOffsets(ctx, p.id)
		return err
	})
	if err == nil && !now.empty() {
		return ErrOtherRecords
	}
	p.TargetStart = now.start
	return err
}

// Copied returns the number of records that all runs have written, and at least how many of them have been deleted.
func (m *Import) Copied() (records, deleted int64) {
	for _, p := range m.partitions {
		if records += p.Records; p.Records > 0 {
			deleted += min(max(m.target.offsets[p.id].start-p.TargetStart, 0), p.Leading)
		}
	}
	return records, deleted
}

// OffsetAfter returns the target offset for a consumer that has read the first n records of a source. It is never past
// a record of another client. Before Copy has finished, it assumes that no more of those are written.
func (m *Import) OffsetAfter(partition int32, n int64) int64 {
	if int(partition) >= len(m.target.offsets) {
		return n
	}
	p, existing := m.partitions[partition], m.target.offsets[partition]
	if p.Leading < p.Records || existing.end > p.TargetStart+p.Leading {
		n = min(n, p.Leading)
	}
	return max(p.TargetStart+n, existing.start)
}
