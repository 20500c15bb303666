package topicrestore

import (
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/targetconfig"
)

// mayHaveCreated reports whether a topic without a saved state is exactly what createTopic makes. A run that is killed
// right after that step leaves such a topic.
func (r *topicRestore) mayHaveCreated(current topicConfigs, wanted map[string]string) (bool, error) {
	inherited := r.inheritedConfigs()
	for key, value := range current {
		_, isWanted := wanted[key]
		_, isInherited := inherited[key]
		if value.own && !isWanted && !isInherited && key != "min.insync.replicas" {
			return false, nil
		}
	}
	plan, err := r.planConfigs(current, wanted, r.target.Replicas())
	if err != nil {
		return false, err
	}
	sameText := func(a, b configValue) bool { return a.text == b.text }
	return r.target.Partitions() == len(r.sources) && maps.EqualFunc(plan.final, current, sameText), nil
}

// planExisting plans the configs of a topic that exists by now.
func (r *topicRestore) planExisting(current topicConfigs, wanted map[string]string) (*configPlan, error) {
	if r.state.ForeignTopic {
		return r.planForeign(current, wanted)
	}
	return r.planConfigs(current, wanted, r.target.Replicas())
}

// planForeign changes only the configs of --set, and refuses a topic that would delete, alter or reject the records.
func (r *topicRestore) planForeign(current topicConfigs, wanted map[string]string) (*configPlan, error) {
	p, values := &configPlan{changes: map[string]*string{}}, current.values()
	for key, value := range r.Configs {
		if values[key] != value {
			p.changes[key] = new(value)
		}
		values[key] = value
	}
	saved := r.inheritedConfigs()
	maps.Copy(saved, wanted)
	var lacking targetconfig.Changes // what the topic sets itself is deliberate
	for _, key := range slices.Sorted(maps.Keys(saved)) {
		if now, known := values[key]; known && now != saved[key] && !current[key].own {
			lacking = append(lacking, targetconfig.Change{Key: key, Old: now, New: saved[key]})
		}
	}
	completed := maps.Clone(values)
	lacking.ApplyTo(completed)
	if r.stats.tooVagueFor(values) || r.stats.tooVagueFor(completed) {
		if err := r.surveyAll(true); err != nil {
			return nil, err
		}
	}
	toKeep, warnings := r.changesToKeep(values, saved)
	harmful := toKeep.With(r.configsForCopy(values))
	temporary, _ := r.changesToKeep(completed, saved)
	if len(harmful) > 0 {
		temporary = temporary.With(r.configsForCopy(completed))
	}
	tool := r.Connection.Command("kafka-configs", r.Settings)
	fix := fmt.Sprint(lacking.With(temporary).Command(tool, r.As))
	if len(temporary) > 0 {
		fix += fmt.Sprint("\nwhen the consumers have read the records, run: ", temporary.Undo().Command(tool, r.As))
	}
	if len(harmful) > 0 {
		return nil, fmt.Errorf("topic %s exists, and %s\nto fix that, run: %s\nyou can also pass those configs with --set, "+
			"or delete the topic so that the restore creates it", r.As, harmful.Harms(), fix)
	}
	p.warnings = slices.DeleteFunc(warnings, func(w rescue.Warning) bool { return !w.Left })
	if len(lacking) > 0 {
		p.warnings = append(p.warnings, incomplete("config", "topic %s existed already, so it lacks %v from the restore "+
			"point; to set that, run: %s", r.As, lacking, fix))
	}
	return p, nil
}

// changesToKeep leaves out the configs of --set, and warns about those instead.
func (r *topicRestore) changesToKeep(c, source targetconfig.Configs) (targetconfig.Changes, []rescue.Warning) {
	records := r.stats.recordsIn(c)
	records.Compactable = r.stats.records > 1
	records.Tombstones = r.stats.tombstones
	topic := targetconfig.Topic{Configs: c, Now: r.now, Source: targetconfig.Source{Configs: source.CompactionOnly()}}
	return rescue.KeepRecords(r.As, topic.ToKeep(records), r.Configs, r.Connection.Command("kafka-configs", r.Settings))
}
