package groups

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/search/logsearch"
)

const (
	// markerCheckTimeout limits how long the check delays the reset of a group.
	markerCheckTimeout     = 10 * time.Second
	concurrentMarkerChecks = 64
)

// explainMarkers warns if the lookup of the time ms has found a transaction marker that is followed by much older
// records. A marker has the time at which its transaction ended, so it can match although the records after it are
// older than ms, and the group would then read those records.
//
// It checks each result only once, however many groups are reset. A failure does not affect the reset.
func (c *client) explainMarkers(ctx context.Context, withLeaders []cli.Partition, found offsetMap, ms int64) {
	if c.checkedOffsets == nil {
		c.checkedOffsets = map[cli.OffsetResult]bool{}
	}
	var offsets []cli.OffsetResult
	for _, p := range withLeaders {
		if o := (cli.OffsetResult{Partition: p, Offset: found[partitionKey(p)]}); !c.checkedOffsets[o] {
			c.checkedOffsets[o] = true
			offsets = append(offsets, o)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, markerCheckTimeout)
	defer cancel()
	markers, unchecked := clusterlog.FindMarkers(ctx, c.admin, offsets)
	c.reportUnchecked(unchecked)
	if len(markers) == 0 {
		return
	}
	names := slices.SortedFunc(maps.Keys(markers), kafka.TopicPartition.Compare)
	cluster, err := clusterlog.ConnectQuietly(ctx, c.env, c.settings)
	if err != nil {
		c.reportUnchecked(names)
		return
	}
	defer cluster.Close()
	hits := make([]*logsearch.MarkerHit, len(names))
	var checks errgroup.Group
	checks.SetLimit(concurrentMarkerChecks)
	for i, p := range cluster.Open(names) {
		checks.Go(func() error {
			hits[i] = p.CheckMarker(markers[names[i]], ms, new(scan.Usage))
			return ctx.Err()
		})
	}
	err = checks.Wait()
	reported := false
	for i, hit := range hits {
		if hit != nil {
			reported = true
			c.env.Advise("%s: %v", names[i], hit)
		}
	}
	if err != nil {
		c.env.Advise("some new offsets are transaction markers, and not all could be checked in time for older records " +
			"after them; use tidemark log find --time")
	}
	if reported {
		c.env.Advise("to skip the older records, reset with --from-file and the offsets of the matching records")
	}
}

func (c *client) reportUnchecked(partitions []kafka.TopicPartition) {
	if len(partitions) == 0 {
		return
	}
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = p.String()
	}
	c.env.Advise("the check for transaction markers did not finish for %s; if their producers use transactions, check "+
		"the new offsets with tidemark log find --time", human.List(names))
}
