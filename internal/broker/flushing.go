package broker

import (
	"math"
	"slices"

	"tidemark/internal/metadata"
)

// flushSchedulerKey says how often logs are looked at whose flush.ms may have passed.
const flushSchedulerKey = "log.flush.scheduler.interval.ms"

// warnOfFlushMs names, once each, the topics and the broker config whose flush.ms has no effect: by Kafka's default no
// log is ever looked at for it.
func (b *Broker) warnOfFlushMs(image *metadata.Image, changed []metadata.ConfigResource) {
	if b.flushWarned == nil {
		b.flushWarned = map[string]bool{}
	} else if len(changed) == 0 {
		return
	}
	// Kafka: the interval is that of the start, whatever is changed dynamically.
	if b.static.Broker().LogFlushSchedulerInterval < math.MaxInt64 {
		return
	}
	warn := func(key string, fields ...any) {
		b.log.Warn(key+" has no effect, because "+flushSchedulerKey+" is not set: set it in the broker's properties to "+
			"the time in ms between two looks for logs to flush, and restart", fields...)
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

// warnedTopics is how many topics one warning names.
const warnedTopics = 10
