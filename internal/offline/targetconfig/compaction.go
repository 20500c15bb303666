package targetconfig

import (
	"cmp"
	"fmt"
	"math"
)

const minLagKey, maxLagKey, tombstoneKey = "min.compaction.lag.ms", "max.compaction.lag.ms", "delete.retention.ms"

// CompactionOnly returns the configs that say when compaction removes a record. As those of a [Source], they describe
// one without retention limits.
func (c Configs) CompactionOnly() Configs {
	only := Configs{}
	for _, key := range []string{policyKey, minLagKey, maxLagKey, tombstoneKey} {
		only[key] = c[key]
	}
	return only
}

// compactsMore trusts the target if the source's policy is unknown, because that is how a deleted topic is recreated.
func (t Topic) compactsMore() bool {
	return t.Configs.Compacts() && t.Source.Configs != nil && !t.Source.Configs.Compacts()
}

// compactsSooner reports whether both topics are compacted, and the target has the shorter lag.
func (t Topic) compactsSooner(key string) bool {
	source := t.Source.Configs.Number(key)
	if source < 0 && key == maxLagKey {
		source = math.MaxInt64
	}
	return t.Configs.Compacts() && t.Source.Configs.Compacts() && t.Configs.Below(key, source)
}

// dropsTombstones ignores the timestamps, because delete.retention.ms starts when a tombstone is first compacted.
func (t Topic) dropsTombstones() bool {
	source := t.Source.Configs
	return t.Configs.Compacts() && source != nil && t.Configs.Below(tombstoneKey, gracePeriod.Milliseconds()) &&
		(!source.Compacts() || source[tombstoneKey] == "" || t.Configs.Below(tombstoneKey, source.Number(tombstoneKey)))
}

// delayCompaction returns the changes with which a compacted target removes records no sooner than its source.
func (t Topic) delayCompaction(r Records) (changes Changes) {
	const harm, defaultTombstoneMs = "may remove older values that the source keeps", "86400000"
	source := t.Source.Configs
	maxLag := t.change(maxLagKey, cmp.Or(source[maxLagKey], unlimited), "")
	minLag := source.Number(minLagKey)
	if r.CompactsEarly {
		minLag, maxLag.New = math.MaxInt64, unlimited
	}
	if r.Compactable && (r.CompactsEarly || t.compactsSooner(minLagKey)) {
		changes = append(changes, t.change(minLagKey, fmt.Sprint(minLag), harm))
	}
	switch overdueMs := t.Now.Add(gracePeriod).UnixMilli() - r.oldestMs; {
	case r.Compactable && t.compactsSooner(maxLagKey) && r.timed && t.Configs.Below(maxLagKey, overdueMs):
		maxLag.Harm = harm
		changes = append(changes, maxLag)
	case len(changes) > 0 && t.Configs.Below(maxLagKey, minLag): // brokers would reject that
		changes = append(changes, maxLag)
	}
	if r.Tombstones && t.dropsTombstones() {
		value := defaultTombstoneMs
		if source.Compacts() {
			value = cmp.Or(source[tombstoneKey], value)
		}
		changes = append(changes, t.change(tombstoneKey, value, "may remove tombstones that the source keeps"))
	}
	return changes
}
