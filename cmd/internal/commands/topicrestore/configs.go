package topicrestore

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/targetconfig"
)

// topicConfigs are the effective configs of a topic in the target cluster.
type topicConfigs map[string]configValue

type configValue struct {
	text string
	own  bool // set for the topic, rather than inherited
}

func (c topicConfigs) values() targetconfig.Configs {
	values := targetconfig.Configs{}
	for key, value := range c {
		values[key] = value.text
	}
	return values
}

// configPlan says how the configs of the target change. A nil value stands for the broker's default.
type configPlan struct {
	final           topicConfigs
	changes, revert map[string]*string // before and after the copy
	warnings        []rescue.Warning
}

// planConfigs decides the final configs of the topic, and the temporary changes with which it accepts the records. The
// wanted configs override the source's defaults, which override the current ones. Those may include the temporary
// configs of an earlier run.
func (r *topicRestore) planConfigs(current topicConfigs, wanted map[string]string, replicas int) (*configPlan, error) {
	p := &configPlan{final: topicConfigs{}, changes: map[string]*string{}, revert: map[string]*string{}}
	maps.Copy(p.final, current)
	maps.Copy(p.revert, r.state.Revert)
	for key, value := range r.inheritedConfigs() {
		if now, known := current[key]; known && now.text != value {
			p.final[key] = configValue{value, true}
		}
	}
	for key, value := range wanted {
		p.final[key] = configValue{value, true}
		delete(p.revert, key)
	}
	if p.final.values().Number("min.insync.replicas") > int64(replicas) && r.Configs["min.insync.replicas"] == "" {
		p.final["min.insync.replicas"] = configValue{fmt.Sprint(replicas), true}
		p.warnings = append(p.warnings, warning("fewer-replicas", "min.insync.replicas of topic %s is reduced to %d, its "+
			"replication factor", r.As, replicas))
	}
	if r.stats.tooVagueFor(p.final.values()) {
		if err := r.surveyAll(true); err != nil {
			return nil, err
		}
	}
	r.planRetention(p)
	during := maps.Clone(p.final)
	for _, c := range r.configsForCopy(p.final.values()) {
		during[c.Key] = configValue{c.New, true}
		p.revert[c.Key] = nil
		if p.final[c.Key].own {
			p.revert[c.Key] = new(c.Old)
		}
	}
	for key, value := range during {
		if value != current[key] {
			p.changes[key] = new(value.text)
		}
	}
	return p, nil
}

// inheritedConfigs returns the source's defaults for the configs that delete records, because the target's may differ.
// A backup stores the values from server.properties with each topic, which leaves the dynamic defaults and Kafka's.
func (r *topicRestore) inheritedConfigs() map[string]string {
	configs := map[string]string{"retention.ms": "604800000", "retention.bytes": "-1", "cleanup.policy": "delete"}
	for _, value := range r.point.Records {
		decoded, _ := metadata.DecodeRecord(value) // a record of an unknown type is no config
		if c, ok := decoded.Body.(*metadata.ConfigRecord); ok && c.ResourceType == metadata.ResourceBroker && c.Value != nil {
			if key := strings.TrimPrefix(c.Name, "log."); configs[key] != "" {
				configs[key] = *c.Value
			}
		}
	}
	return configs
}

// planRetention turns off a limit that would delete restored records before consumers have had time to read them,
// unless the user has set it.
func (r *topicRestore) planRetention(p *configPlan) {
	topic := targetconfig.Topic{Configs: p.final.values(), Now: r.now}
	records := r.stats.recordsIn(topic.Configs)
	changes, warnings := rescue.KeepRecords(r.As, topic.ToKeep(records), r.Configs,
		r.Connection.Command("kafka-configs", r.Settings))
	p.warnings = append(p.warnings, warnings...)
	for _, c := range changes {
		p.final[c.Key] = configValue{c.New, true}
	}
	topic.Configs = p.final.values()
	if expiresMs := topic.ExpiresMs(records); r.now.UnixMilli() < expiresMs && expiresMs < r.now.Add(day).UnixMilli() {
		p.warnings = append(p.warnings, warning("expires", "retention.ms=%s applies to the original timestamps, so the "+
			"oldest records of topic %s expire at %s", topic.Configs["retention.ms"], r.As, human.FormatTime(expiresMs, r.Zone)))
	}
}

const day = 24 * time.Hour

// configsForCopy returns only necessary changes, because they need another permission.
func (r *topicRestore) configsForCopy(c targetconfig.Configs) targetconfig.Changes {
	if r.stats.records == 0 {
		return nil
	}
	return targetconfig.Topic{Configs: c, Now: r.now, WriteTime: day}.ToAccept(r.stats.recordsIn(c))
}

func formatConfigs(configs map[string]*string) string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if value := configs[key]; value != nil {
			all = append(all, key+"="+*value)
		} else {
			all = append(all, key+" to its default")
		}
	}
	return strings.Join(all, ", ")
}
