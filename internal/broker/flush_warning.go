package broker

import (
	"math"
	"slices"

	"tidemark/internal/kafka/metadata"
)

// flushSchedulerKey sets how often the broker looks for logs whose flush.ms has passed.
const flushSchedulerKey = "log.flush.scheduler.interval.ms"

// warnOfFlushMs warns once for each topic, and once for the broker, if flush.ms is set but has no effect. With Kafka's
// default for flushSchedulerKey the check never runs.
func (b *Broker) warnOfFlushMs(image *metadata.Image, changed []metadata.ConfigResource) {
	if b.flushWarned == nil {
		b.flushWarned = map[string]bool{}
	} else if len(changed) == 0 {
		return
	}
	// Kafka: the interval is fixed at the start and ignores dynamic changes.
	if b.static.Broker().LogFlushSchedulerInterval < math.MaxInt64 {
		return
	}
	warn := func(key string, fields ...any) {
		b.log.Warn(key+" has no effect, because "+flushSchedulerKey+" is not set: in the broker's properties, set it "+
			"to the interval in ms at which to check for logs to flush, and restart", fields...)
	}
	if log, err := b.node.Load().Topic(nil); err == nil && log.FlushMs < math.MaxInt64 && !b.flushWarned[""] {
		b.flushWarned[""] = true
		warn("log.flush.interval.ms")
	}
	var topics []string
	for _, r := range changed {
		if r.Type != metadata.ResourceTopic || b.flushWarned[r.Name] {
			continue
		}
		overrides := image.Config(r).Map()
		if _, set := overrides["flush.ms"]; !set {
			continue
		}
		if log, err := b.node.Load().Topic(overrides); err == nil && log.FlushMs < math.MaxInt64 {
			b.flushWarned[r.Name] = true
			topics = append(topics, r.Name)
		}
	}
	if n := len(topics); n > 0 {
		slices.Sort(topics)
		warn("flush.ms", "topics", topics[:min(n, warnedTopics)], "more", max(n-warnedTopics, 0))
	}
}

// warnedTopics limits how many topics one warning lists.
const warnedTopics = 10
