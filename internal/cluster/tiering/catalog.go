package tiering

import (
	"context"
	"maps"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/state"
)

// written is what a term's catalog shows.
type written struct {
	summary summary
	configs map[string]string
	tidied  bool // the catalogs of earlier leaders are gone
	removed bool // all are gone
}

// summary changes with the catalog's content, but not with a copy that fails.
type summary struct {
	finished     state.Total
	reach, start int64
	partitions   int
}

// writeCatalog brings the partition's catalog up to date.
func (m *Manager) writeCatalog(t *term) error {
	at, err := m.look(t)
	image := m.image.Load()
	topic := image.TopicByID(t.id.TopicID)
	if err != nil || topic == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(t.ctx, storePatience)
	defer cancel()
	if !at.Log.Tiered() {
		return m.removeCatalog(ctx, t, at)
	}
	if _, lost := at.view.Head(); lost {
		return nil // an earlier catalog knows more
	}
	configs := image.Config(metadata.TopicConfigs(t.id.Topic)).Map()
	now := summary{at.known.Total(tier.CopyFinished), at.known.Reach(), at.view.Start, topic.NumPartitions()}
	if now != t.catalog.summary || !maps.Equal(configs, t.catalog.configs) {
		err := catalog.Write(ctx, m.store, catalog.Catalog{
			Partition: t.id, LeaderEpoch: t.epoch, WrittenMs: m.nowMs(), StartOffset: at.view.Start,
			Epochs: at.view.Epochs, Segments: at.known.Finished(), Partitions: int32(now.partitions), Configs: configs,
		})
		if err != nil {
			return err
		}
		t.catalog = written{summary: now, configs: configs, tidied: t.catalog.tidied || t.epoch == 0}
	}
	if !t.catalog.tidied {
		err = catalog.DeleteBefore(ctx, m.store, t.id, t.epoch)
		t.catalog.tidied = err == nil
	}
	return err
}

// removeCatalog deletes the catalogs of a topic that is no longer tiered, unless its segments stay.
func (m *Manager) removeCatalog(ctx context.Context, t *term, at sight) error {
	if t.catalog.removed || !deletesAll(at.Log) && at.known.Len() > 0 {
		return nil
	}
	t.catalog = written{}
	err := catalog.DeleteBefore(ctx, m.store, t.id, t.epoch+1)
	t.catalog.removed = err == nil
	return err
}
