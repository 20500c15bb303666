package targetconfig

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/human/shell"
)

// Configs are the effective configs of a topic, including those that it inherits from its brokers.
type Configs map[string]string

// Number returns -1 for a config that the cluster lacks, which means no limit.
func (c Configs) Number(key string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(c[key]), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// Below reports whether a limit is set, and is less than n.
func (c Configs) Below(key string, n int64) bool { return 0 <= c.Number(key) && c.Number(key) < n }

// Compacts reports whether cleanup.policy includes compaction.
func (c Configs) Compacts() bool { return strings.Contains(c[policyKey], "compact") }

// Expires reports whether retention.ms deletes records.
func (c Configs) Expires() bool { return c.retention(timeKey) >= 0 }

func (c Configs) deletes() bool { return strings.Contains(c[policyKey], "delete") }

// retention returns a retention limit, or -1 if it has no effect.
func (c Configs) retention(key string) int64 {
	if !c.deletes() {
		return -1
	}
	return c.Number(key)
}

func (c Configs) enabled(key string) bool {
	return strings.EqualFold(strings.TrimSpace(c[key]), "true")
}

// Change is a config that needs another value.
type Change struct {
	Key, Old, New string
	// Harm completes a sentence about the old value, as in "would replace the timestamps". It is empty for a change that
	// only accompanies another.
	Harm string
}

// Changes are made in one request, because some are not valid without the others.
type Changes []Change

// ApplyTo sets the new values.
func (all Changes) ApplyTo(configs map[string]string) {
	for _, c := range all {
		configs[c.Key] = c.New
	}
}

// With adds later changes, which replace any of the same config. One without a harm keeps the earlier harm.
func (all Changes) With(later Changes) Changes {
	all = slices.Clone(all)
	for _, c := range later {
		if i := slices.IndexFunc(all, func(earlier Change) bool { return earlier.Key == c.Key }); i >= 0 {
			c.Harm = cmp.Or(c.Harm, all[i].Harm)
			all = slices.Delete(all, i, i+1)
		}
		all = append(all, c)
	}
	return all
}

// Harms describes what happens without the changes.
func (all Changes) Harms() string {
	var harms []string
	for _, c := range all {
		if c.Harm != "" {
			harms = append(harms, c.Key+"="+c.Old+" "+c.Harm)
		}
	}
	return strings.Join(harms, ", and ")
}

// String lists the new values as kafka-configs takes them.
func (all Changes) String() string {
	var pairs []string
	for _, c := range all {
		if strings.Contains(c.New, ",") {
			c.New = "[" + c.New + "]"
		}
		pairs = append(pairs, c.Key+"="+c.New)
	}
	return strings.Join(pairs, ",")
}

// Undo returns the changes that set the old values again.
func (all Changes) Undo() (undo Changes) {
	for _, c := range all {
		undo = append(undo, Change{Key: c.Key, Old: c.New, New: c.Old})
	}
	return undo
}

// Command completes a kafka-configs command, which already has its connection flags, so that it makes the changes.
func (all Changes) Command(kafkaConfigs shell.Command, topic string) shell.Command {
	return kafkaConfigs.Add("--alter").Flag("--topic", topic).Flag("--add-config", all)
}
