package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/kafka/metadata"
)

// The feature levels determine the oldest Kafka release that may run on the data. To keep rollback possible, Tidemark
// stores no config that this release cannot read, or that would make it reject later changes. Otherwise Tidemark
// behaves like Kafka 4.3, or like 4.4 at its feature levels, because a newer Kafka may also be running at the old
// levels.

// A config that is already set can always be changed or deleted, and broker configs are accepted at every level.
// Configs that are too new are described only where they are set.

// ownRelease is the Kafka release whose defaults and validation Tidemark follows.
const ownRelease = metadata.Kafka43

// anyRelease makes validation accept every value that any Kafka release accepts.
const anyRelease metadata.Release = 0

// since records the first release that has the key. Broker keys need this only if they are newer than ownRelease,
// because brokers accept unknown keys.
func (d Definition) since(release metadata.Release) Definition {
	d.first = release
	return d
}

// shownAt reports whether a key is listed even if it is not set. Some clients write back everything that
// DescribeConfigs returns, so the response must not list a key that the release would reject.
func (d *Definition) shownAt(release metadata.Release) bool {
	return !d.Internal && d.first <= release
}

// WithRelease returns a copy of n for a cluster whose feature levels require at least the given Kafka release.
func (n *Node) WithRelease(release metadata.Release) *Node {
	next := *n
	next.release = release
	return &next
}

// firstWithResource gives the first release for each resource type that Kafka 3.3 lacks.
var firstWithResource = map[ResourceType]metadata.Release{
	ClientMetricsResource: metadata.Kafka37,
	GroupResource:         metadata.Kafka40,
}

// staticIn maps dynamic broker keys to the range of releases in which they were still read-only.
var staticIn = map[string]struct{ from, before metadata.Release }{
	"remote.log.index.file.cache.total.size.bytes":   {metadata.Kafka33, metadata.Kafka37},
	"remote.log.reader.threads":                      {metadata.Kafka33, metadata.Kafka40},
	"remote.log.manager.copier.thread.pool.size":     {metadata.Kafka38, metadata.Kafka40},
	"remote.log.manager.expiration.thread.pool.size": {metadata.Kafka38, metadata.Kafka40},
}

// checkRelease rejects a change that adds a key or value that the given release does not support. It compares the
// complete new set, configs, with the stored set, old.
func checkRelease(release metadata.Release, t ResourceType, configs, old map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		text, stored := old[name]
		if text == configs[name] && stored {
			continue
		}
		needed := firstWithResource[t]
		def := t.definition(name)
		if def != nil && t != BrokerResource {
			needed = max(needed, def.first)
		}
		readOnlyIn := staticIn[name]
		switch {
		case !stored && firstWithResource[t] > release:
			return tooOld(invalidRequest("Unknown resource type %d", t), release, needed, name)
		case !stored && needed > release:
			return tooOld(t.unknownKey(name), release, needed, name)
		case !stored && t == BrokerResource && readOnlyIn.from <= release && release < readOnlyIn.before:
			return tooOld(invalidRequest("Cannot update these configs dynamically: Set(%s)", name),
				release, readOnlyIn.before, name)
		case t == ClientMetricsResource && release < trimsSubscriptions:
			if err := checkUntrimmed(name, configs[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// trimsSubscriptions is the first release that trims and parses client metrics configs like all others.
const trimsSubscriptions = metadata.Kafka40

// checkUntrimmed rejects the values of a subscription that the releases before trimsSubscriptions cannot read.
func checkUntrimmed(name, text string) error {
	switch {
	case name == "match" && Trim(text) == "":
		return invalidConfig("Illegal client matching pattern: %s. To match all clients, delete the key", text)
	case name == "interval.ms" && Trim(text) != text:
		return badValue(name, text, "Remove the spaces around the number")
	}
	return nil
}

// tooOld appends the cause and the remedy to Kafka's error message.
func tooOld(rejection *Error, release, needed metadata.Release, name string) error {
	feature := fmt.Sprintf("%s=%d", metadata.MetadataVersionFeature, needed.Level())
	if strings.HasPrefix(name, "errors.deadletterqueue.") {
		feature = metadata.ShareVersionFeature + "=2"
	}
	rejection.Message += fmt.Sprintf(". %s needs Kafka %s, and the feature levels still let Kafka %s run on this data. "+
		"If you will not roll back to a Kafka before %[2]s, run: kafka-features --bootstrap-server HOST:PORT upgrade "+
		"--feature %[4]s", name, needed, release, feature)
	return rejection
}
