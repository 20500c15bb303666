package tiering

import (
	"context"
	"maps"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/state"
)

// catalogState describes the last catalog (the partition's segment list in the bucket) written in a leader epoch.
type catalogState struct {
	digest  catalogDigest
	configs map[string]string
	pruned  bool // the catalogs of earlier leaders have been deleted
	removed bool // all catalogs of the partition have been deleted
}

// catalogDigest changes with the catalog's content, but not with a failed upload.
type catalogDigest struct {
	finished         state.Total
	remoteEnd, start int64
	partitions       int
}

// writeCatalog brings the partition's catalog up to date.
func (m *Manager) writeCatalog(t *leaderTerm) error {
	at, err := m.snapshot(t)
	image := m.image.Load()
	topic := image.TopicByID(t.id.TopicID)
	if err != nil || topic == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.ctx, storageTimeout)
	defer cancel()
	if !at.Log.Tiered() {
		return m.removeCatalog(ctx, t, at)
	}
	if _, lost := at.view.Head(); lost {
		return nil // an earlier catalog is more complete
	}
	if len(at.view.MissingEpochs()) > 0 {
		return nil // the catalog would omit the segments of the missing epochs until expire restores them
	}
	configs := m.o.DynamicDefaults()
	delete(configs, "cleanup.policy") // a tiered topic does not inherit compaction
	maps.Copy(configs, image.Config(metadata.TopicConfigs(t.id.Topic)).Map())
	g := m.guardOf(t.replica)
	now := catalogDigest{at.known.Total(tier.CopyFinished), at.known.UploadedEnd(), at.view.Start, topic.NumPartitions()}
	outdated := now != t.catalog.digest || !maps.Equal(configs, t.catalog.configs)
	other := g.otherOwner.Load()
	if outdated || other != nil || !t.catalog.pruned {
		if other, err = m.findOtherOwner(t); err != nil {
			return err
		}
	}
	if outdated && (other == nil || other.epoch != t.epoch) {
		g.wroteEpoch.Store(t.epoch)
		err := catalog.Write(ctx, m.store, catalog.Catalog{
			Partition: t.id, LeaderEpoch: t.epoch, WrittenMs: m.nowMs(), StartOffset: at.view.Start,
			Epochs: at.view.Epochs, Segments: at.known.Finished(), Partitions: int32(now.partitions), Configs: configs,
			ClusterID: m.o.ClusterID,
		})
		if err != nil {
			return err
		}
		t.catalog = catalogState{digest: now, configs: configs, pruned: t.catalog.pruned || t.epoch == 0}
	}
	if t.catalog.pruned || g.otherOwner.Load() != nil {
		return nil
	}
	if err := catalog.DeleteBefore(ctx, m.store, t.id, t.epoch); err != nil {
		return err
	}
	t.catalog.pruned = true
	g.pruned.Store(true)
	return nil
}

// removeCatalog deletes the catalogs of a topic that is no longer tiered, unless its remote segments are retained.
func (m *Manager) removeCatalog(ctx context.Context, t *leaderTerm, at leaderSnapshot) error {
	if t.catalog.removed || !deletesAll(at.Log) && at.known.Len() > 0 {
		return nil
	}
	if other, err := m.findOtherOwner(t); other != nil || err != nil {
		return err
	}
	t.catalog = catalogState{}
	err := catalog.DeleteBefore(ctx, m.store, t.id, t.epoch+1)
	t.catalog.removed = err == nil
	return err
}
