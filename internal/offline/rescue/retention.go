package rescue

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/targetconfig"
)

// If the restored state is less than an hour old, a topic keeps its own limit, unless a partition would be left empty.
// The broker then deletes only what it would have deleted anyway. A tiered topic keeps the old limit for its local
// disk. Without the broker's --config, "log as-of" and "log undelete" turn off every inherited retention.ms if the
// state is more than an hour old.

// KeepRecords returns those of the needed changes that a restore makes to a topic, and the warnings about them. It
// does not change a config that the user has set, so the restore is then incomplete.
func KeepRecords(topic string, needed targetconfig.Changes, set map[string]string, kafkaConfigs shell.Command,
) (changes targetconfig.Changes, warnings []Warning) {
	for _, c := range needed {
		_, explicit := set[c.Key]
		_, followsExplicit := set[strings.TrimPrefix(c.Key, "local.")]
		switch {
		case !explicit && !followsExplicit:
			changes = append(changes, c)
		case c.Harm != "":
			warnings = append(warnings, Warning{Type: "warning", Kind: "expired", Left: true, What: fmt.Sprintf(
				"with --set %s=%s, the brokers may delete records of topic %s at once", c.Key, c.Old, topic)})
		}
	}
	if len(changes) > 0 {
		warnings = append(warnings, Warning{Type: "warning", Kind: "retention-off", What: fmt.Sprintf(
			"topic %s gets %v, because %s; when the consumers have caught up, run: %s", topic, changes, changes.Harms(),
			changes.Undo().Command(kafkaConfigs, topic))})
	}
	return changes, warnings
}

// keepRecords is [KeepRecords] for a node that is not running. It reports the warnings.
func (p *planRunner) keepRecords(topic string, needed targetconfig.Changes, set map[string]string,
) targetconfig.Changes {
	changes, warnings := KeepRecords(topic, needed, set, shell.Tidemark("kafka-configs --bootstrap-server HOST:PORT"))
	for _, w := range warnings {
		if w.Left {
			p.summary.Left++
		}
		p.Report(w)
	}
	return changes
}

// keepInPlace plans the configs of a topic that has the same broker and configs as when it stopped, and returns the
// changes. Without the broker's properties, a retention that comes from them is unknown.
func (p *planRunner) keepInPlace(image *metadata.Image, logDir, topic string, own map[string]string, stoppedMs int64,
	records targetconfig.Records) targetconfig.Changes {
	node := p.Settings.NodeWith(image, logDir)
	configs := effectiveConfigs(node, own)
	guessed := !p.Settings.HasProperties() && own["retention.ms"] == "" &&
		node.DynamicTopicDefaults()["retention.ms"] == ""
	needed := targetconfig.Topic{Configs: configs, Now: p.Clock(), GuessedRetention: guessed,
		Source: targetconfig.Source{Configs: configs, StoppedAt: time.UnixMilli(stoppedMs)}}.ToKeep(records)
	if !guessed || len(needed) == 0 {
		return p.keepRecords(topic, needed, nil)
	}
	keys := map[string]string{}
	needed.ApplyTo(keys)
	p.warn("retention-off", "topic %s gets %v, because without --config, its default retention is unknown and may delete "+
		"records at once; when the consumers have caught up, run: %s", topic, needed,
		shell.Tidemark("kafka-configs --bootstrap-server HOST:PORT --alter").Flag("--topic", topic).
			Flag("--delete-config", strings.Join(slices.Sorted(maps.Keys(keys)), ",")))
	return needed
}

// effectiveConfigs adds the defaults of a node to a topic's own configs. Like a broker, it ignores invalid ones.
func effectiveConfigs(node *config.Node, own map[string]string) targetconfig.Configs {
	entries, _ := node.DescribeTopic(node.ValidOverrides(own)) // it fails only for an invalid value
	configs := targetconfig.Configs{}
	for _, e := range entries {
		if e.Value != nil {
			configs[e.Name] = *e.Value
		}
	}
	return configs
}

// addTimestamps adds the first and the last records among the offsets [start, end). Retention goes by the largest
// timestamp of a batch, so it reads only headers.
func (l *storedLog) addTimestamps(records *targetconfig.Records, start, end int64) error {
	add := func(c *rawlog.Cursor) {
		if h := c.Header(); !h.IsControl() && h.LastOffset >= start && h.BaseOffset < end {
			records.AddTimestamp(h.MaxTimestamp)
		}
	}
	c := l.cursor(start, false)
	defer c.Close()
	for !records.HasTimestamps() && c.Next() && c.Header().BaseOffset < end {
		add(c)
	}
	if c.Err() != nil || !records.HasTimestamps() {
		return c.Err()
	}
	last := l.cursor(end-1, false)
	defer last.Close()
	for last.Next() && last.Header().BaseOffset < end {
		add(last)
	}
	return last.Err()
}
