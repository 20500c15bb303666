package readonly

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/broker/settings"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/mount"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/remotestore"
)

// A read-only broker lists the segments of a bucket once, at startup, and never writes to it.

// bucketDir pairs a bucket URL with the in-memory log directory that represents it.
type bucketDir struct{ address, dir string }

// bucketTopic describes a topic according to the partition catalogs stored in a bucket.
type bucketTopic struct {
	configs    map[string]string
	writtenMs  int64 // write time of the catalog that configs came from
	partitions int32
	complete   bool // all partitions were searched, so a missing one has no remote segments
}

// addBucket reserves a log directory for an address. It sends no request.
func (f *Inventory) addBucket(address string) error {
	dir, err := filepath.Abs(address)
	if mount.IsURL(address) {
		dir, err = filepath.Clean("/"+address), nil
	}
	if err != nil {
		return err
	}
	f.buckets = append(f.buckets, bucketDir{address, dir})
	if err := f.fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return f.addDir(dir)
}

// parallelDownloads limits the producer snapshots that are downloaded at once.
const parallelDownloads = 16

// readBucket presents each partition as an empty local log that starts where its remote segments end.
func (f *Inventory) readBucket(ctx context.Context, b bucketDir) error {
	place, err := mount.Locate(ctx, f.base, b.address, f.store, remotestore.Bucket)
	if err != nil {
		return err
	}
	f.stores = append(f.stores, place.Store)
	entries, err := place.Partitions(ctx, mount.Filter{}, func(t catalog.Topic) {
		f.log.Warn("several topics have had this name, so an earlier one is served under a different name", "topic", t.Name,
			"served_as", t.String())
	})
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return fmt.Errorf("%s holds no remote segments; to list those that are there, run: %s", b.address,
			shell.Tidemark("log ls").Paths(place.Dir))
	}
	f.log.Info("reading the list of remote segments", "bucket", b.address, "partitions", len(entries))
	loaded := place.Load(ctx, entries)
	var group errgroup.Group
	group.SetLimit(parallelDownloads)
	for i, l := range loaded {
		if l.Err == nil {
			group.Go(func() error {
				loaded[i].Err = l.Partition.WritePartitionDir(ctx, place.Store, f.fs, filepath.Join(b.dir, l.Name.String()))
				return nil
			})
		}
	}
	_ = group.Wait() // the errors are in loaded
	starts := checkpoint.Offsets{}
	var ends []string
	for _, l := range loaded {
		if err := f.addRemote(b, place, l); err != nil {
			return err
		}
		starts[l.Name] = l.Partition.StartOffset
		ends = append(ends, fmt.Sprintf("%v from %d", l.Name, l.Partition.EndOffset))
	}
	f.log.Warn("offsets that were not uploaded are not served", "bucket", b.address, "offsets", human.List(ends))
	return checkpoint.WriteOffsets(f.fs, filepath.Join(b.dir, checkpoint.LogStartOffsetFile), starts)
}

func (f *Inventory) addRemote(b bucketDir, place *mount.Location, l mount.LoadResult) error {
	if l.Err != nil {
		return fmt.Errorf("%s: %w", place.DirOf(l.Entry), l.Err)
	}
	p := l.Partition
	if p.Unusable != nil {
		f.log.Warn("read every manifest instead of the catalog", "partition", l.Name.String(), "error", p.Unusable)
	}
	for _, other := range p.Others {
		f.log.Warn("the bucket holds another history of this partition, which is not served; to read it, restore it with "+
			"tidemark log restore --rehearse", "partition", l.Name.String(), "history", other.String())
	}
	f.warnOfGaps(l.Name, catalog.Gaps(p.Pieces))
	f.tier.fixed[partitionKey{p.ID.TopicID, p.ID.Partition}] = commitlog.RemoteLog{Segments: p.Remotes(place.Store),
		Highest: p.EndOffset - 1}

	topic := f.inBuckets[l.Name.Topic]
	topic.partitions = max(topic.partitions, l.Name.Partition+1)
	topic.complete = topic.complete || place.AllPartitions()
	if c := p.Catalog; c != nil && c.WrittenMs >= topic.writtenMs {
		topic.configs = c.Configs
		topic.writtenMs = c.WrittenMs
		topic.partitions = max(topic.partitions, c.Partitions)
	}
	f.inBuckets[l.Name.Topic] = topic
	f.tiered[l.Name.Topic] = true
	return f.addPartitionDir(b.dir, layout.Location{Path: filepath.Join(b.dir, l.Name.String()),
		PartitionDir: layout.PartitionDir{Topic: l.Name.Topic, Partition: l.Name.Partition}})
}

// withTiering adjusts a topic's configs to reflect whether this broker serves its remote segments.
func (f *Inventory) withTiering(topic string, configs map[string]string) map[string]string {
	if !f.tiered[topic] {
		delete(configs, settings.TieredKey)
		return configs
	}
	valid := map[string]string{} // a catalog may hold anything, and one bad value would void the others
	maps.Copy(valid, f.node.ValidOverrides(configs))
	if cfg, err := f.node.Topic(valid); err == nil && cfg.CleanupPolicy.Compact() {
		valid["cleanup.policy"] = "delete"
	}
	valid[settings.TieredKey] = "true"
	return valid
}
