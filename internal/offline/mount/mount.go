package mount

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
)

// Partition is a partition whose remote segments an [FS] exposes as files.
type Partition struct {
	Target target.Target
	// Cost counts the requests that found the segments.
	Cost Cost
	// Gaps are the offset ranges after the log start offset that are in neither local nor remote storage.
	Gaps []catalog.Gap
	// End is the offset after the last remote segment, if the partition has no local directory.
	End int64
	// Unusable says what is wrong with the partition's catalog, if anything.
	Unusable error
	// Others and BelowStart are the complete segments that are not part of the log assembled from the bucket.
	Others     []catalog.Branch
	BelowStart catalog.Branch
}

// parallelPartitions limits the partitions that are loaded at once. Each sends many requests at a time.
const parallelPartitions = 4

// LoadResult is the result of [catalog.Load] for an entry. Either Partition or Err is nil.
type LoadResult struct {
	Entry
	Partition *catalog.Partition
	Err       error
	Cost      Cost
}

// Load finds the segments of some partitions, in parallel.
func (loc *Location) Load(ctx context.Context, entries []Entry) []LoadResult {
	loaded := make([]LoadResult, len(entries))
	var group errgroup.Group
	group.SetLimit(parallelPartitions)
	for i, e := range entries {
		group.Go(func() error {
			ctx, meter := bucket.Measure(ctx)
			partition, err := loc.load(ctx, e.ID)
			if errors.Is(err, objects.ErrCorrupt) {
				err = fmt.Errorf("%w; check that the address includes the full key.prefix, and run tidemark log verify on it", err)
			}
			loaded[i] = LoadResult{e, partition, err, costOf(meter)}
			return nil
		})
	}
	_ = group.Wait() // the errors are in the result
	return loaded
}

func (loc *Location) load(ctx context.Context, id tier.PartitionID) (*catalog.Partition, error) {
	if loc.ListAll || len(loc.History) > 0 {
		return catalog.LoadAll(ctx, loc.Store, id, loc.History)
	}
	return catalog.Load(ctx, loc.Store, id)
}

// DirOf returns the path under which a partition is mounted. The path is also a valid bucket address.
func (loc *Location) DirOf(e Entry) string {
	if IsURL(loc.Dir) {
		return strings.TrimRight(loc.Dir, "/") + "/" + e.Name.String() // filepath would merge the slashes of the scheme
	}
	return filepath.Join(loc.Dir, e.Name.String())
}

// MountBucket mounts the partitions of a location as subdirectories of its Dir. Each ends with an empty local segment.
// The directory of a partition that cannot be loaded returns that error when it is listed, so the others can still be
// read.
func (m *FS) MountBucket(loc *Location, entries []Entry) ([]Partition, error) {
	dir := m.absolute(loc.Dir)
	if err := m.generated.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	m.dirs[dir] = true
	startsFile := filepath.Join(dir, checkpoint.LogStartOffsetFile)
	starts, err := checkpoint.ReadOffsets(m.generated, startsFile) // another address may have the same Dir
	if err != nil {
		return nil, err
	}
	all := make([]Partition, len(entries))
	checkpoints := new(checkpoint.Cache)
	var loaded []*catalog.Partition
	for i, result := range loc.Load(m.ctx, entries) {
		remote := &remoteDir{mount: m, store: loc.Store, bucketOnly: true, err: result.Err}
		path := m.absolute(loc.DirOf(result.Entry))
		m.remoteDirs[path] = remote
		all[i] = Partition{Cost: result.Cost,
			Target: target.InBucket(loc.Dir, loc.DirOf(result.Entry), result.Name, loc.AllPartitions())}
		all[i].Target.Checkpoints = checkpoints
		all[i].Target.Remote = &target.Remote{Described: remote.described, BucketOnly: true}
		if result.Err != nil {
			result.Partition = &catalog.Partition{ID: result.ID}
		} else {
			loaded = append(loaded, result.Partition)
		}
		if err := result.Partition.WriteEmptyLog(m.generated, path); err != nil {
			return nil, err
		}
		remote.pieces = result.Partition.Pieces
		starts[result.Name] = result.Partition.StartOffset
		all[i].Gaps = catalog.Gaps(remote.pieces)
		all[i].Unusable = result.Partition.Unusable
		all[i].End = result.Partition.EndOffset
		all[i].Others, all[i].BelowStart = result.Partition.Others, result.Partition.BelowStart()
		if c := result.Partition.Catalog; c != nil {
			all[i].Target.Remote.Configs = c.Configs
			all[i].Target.Remote.Partitions = c.Partitions
		}
	}
	if err := loc.History.CheckFound(loaded); err != nil && len(loaded) == len(entries) {
		return nil, err
	}
	return all, checkpoint.WriteOffsets(m.generated, startsFile, starts)
}

// MountRemoteSegments makes the remote segments that precede the local log appear in its partition directory.
func (m *FS) MountRemoteSegments(finder *SegmentFinder, store *objects.Store, t target.Target, local LocalLog,
) Partition {
	ctx, meter := bucket.Measure(m.ctx)
	remote := &remoteDir{mount: m, store: store}
	m.remoteDirs[m.absolute(t.Dir)] = remote
	t.Remote = &target.Remote{Described: remote.described}
	older, err := finder.FindRemotePart(ctx, store, t, local)
	remote.pieces = older.Pieces
	remote.err = err
	_, err = m.real.Stat(filepath.Join(t.Dir, layout.FileName(local.FirstBase, layout.Snapshot)))
	remote.localSnapshot = err == nil && len(remote.pieces) > 0 &&
		remote.pieces[len(remote.pieces)-1].Next == local.FirstBase
	return Partition{Target: t, Cost: costOf(meter), Gaps: older.Gaps}
}
