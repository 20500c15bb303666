package connectcheck

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
)

// findLostRecords looks up a timestamp that no record has. That reads no records, but a Tidemark leader fails the
// lookup if it has lost some, because it cannot know their timestamps.
func (c *checker) findLostRecords(ctx context.Context, s *survey.Cluster) {
	probe := func(id int32) (failed []kafka.TopicPartition) {
		led := slices.DeleteFunc(slices.Clone(c.cluster.led[id]), func(tp kafka.TopicPartition) bool {
			p := s.Partitions[tp]
			return p == nil || p.Start == p.End || !c.question.Matches(tp.Topic)
		})
		offsets, err := c.listOffsets(ctx, c.brokers[id], led, math.MaxInt64, readUncommitted)
		if err != nil {
			c.notChecked("missing segments on broker %d: %v", id, err)
			return nil
		}
		var unknown []string
		for _, tp := range led {
			if err := offsets[tp].err; errors.Is(err, kerr.KafkaStorageError) {
				failed = append(failed, tp)
			} else if err != nil {
				unknown = append(unknown, tp.String())
			}
		}
		if unknown != nil {
			c.notChecked("missing segments of %s, because a timestamp lookup failed", listOf(unknown))
		}
		return failed
	}
	c.view.FailedLookups = slices.Concat(concurrently(slices.Sorted(maps.Keys(c.brokers)), probe)...)
}
