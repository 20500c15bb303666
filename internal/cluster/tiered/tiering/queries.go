package tiering

import (
	"context"
	"fmt"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
)

// segmentCache caches the result of describe. It is validated by slice identity, because state.Partition.Pieces returns
// the same slice until the remote log metadata or the log's epochs change.
type segmentCache struct {
	first    *state.Piece
	segments []segment.Remote
}

// RemoteLog implements [commitlog.RemoteLogSource].
func (m *Manager) RemoteLog(h commitlog.EpochHistory) (commitlog.RemoteLog, error) {
	id := tier.PartitionID{Topic: h.Topic, TopicID: h.TopicID, Partition: h.Partition}
	if _, unsure := m.unreliable.Load(id); unsure || !m.metadata.Loaded(id) {
		return commitlog.RemoteLog{}, commitlog.ErrTierUnknown
	}
	p := m.metadata.Table().Of(id)
	return commitlog.RemoteLog{Segments: m.describe(id, p.Pieces(h.Epochs, h.End)),
		Highest: p.HighestOffset(h.Epochs, h.End)}, nil
}

func (m *Manager) describe(id tier.PartitionID, pieces []state.Piece) []segment.Remote {
	if len(pieces) == 0 {
		m.segmentCaches.Delete(id)
		return nil
	}
	kept, _ := m.segmentCaches.Load(id)
	if known, ok := kept.(*segmentCache); ok && known.first == &pieces[0] {
		return known.segments
	}
	segments := make([]segment.Remote, len(pieces))
	for i, piece := range pieces {
		segments[i] = piece.Remote(m.store.SharedFiles(&pieces[i].Segment))
	}
	m.segmentCaches.Store(id, &segmentCache{&pieces[0], segments})
	return segments
}

// pruneSegmentCaches drops the cached segments of the partitions that the node no longer has.
func (m *Manager) pruneSegmentCaches(local map[tier.PartitionID]bool) {
	m.segmentCaches.Range(func(key, _ any) bool {
		if id, _ := key.(tier.PartitionID); !local[id] {
			m.segmentCaches.Delete(key)
		}
		return true
	})
}

// StateAfter implements [replica.Tier].
func (m *Manager) StateAfter(
	ctx context.Context, id tier.PartitionID, epoch int32, offset int64,
) (replica.TierState, error) {
	if !m.metadata.Loaded(id) {
		return replica.TierState{}, commitlog.ErrTierUnknown
	}
	s, found := m.metadata.Table().Of(id).SegmentAt(epoch, offset)
	if !found {
		return replica.TierState{}, fmt.Errorf("%s lists no finished segment with offset %d in leader epoch %d of %s",
			tier.MetadataTopic, offset, epoch, id)
	}
	text, err := m.store.ReadFile(ctx, s, objects.LeaderEpochs)
	if err != nil {
		return replica.TierState{}, err
	}
	epochs, err := checkpoint.ParseEpochs("the leader epochs of "+m.store.Files(s).String(), text)
	if err != nil {
		return replica.TierState{}, err
	}
	snapshot, err := m.store.ReadFile(ctx, s, layout.Snapshot)
	return replica.TierState{Next: s.EndOffset + 1, Epochs: epochs, Snapshot: snapshot}, err
}
