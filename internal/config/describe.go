package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/kafka/metadata"
)

// Source says where a value comes from; the numbers are those of a DescribeConfigs response.
type Source int8

// The sources of values.
const (
	SourceUnknown Source = iota
	SourceTopic
	SourceDynamicBroker
	SourceDynamicDefaultBroker
	SourceStaticBroker
	SourceDefault
	SourceBrokerLogger
	SourceClientMetrics
	SourceGroup
)

// Entry is one key of a DescribeConfigs response.
type Entry struct {
	Name      string
	Value     *string // nil if the value is null or secret
	Source    Source  // the source of the first synonym
	Sensitive bool
	ReadOnly  bool
	Type      Type
	Doc       string    // "" for an unknown key
	Synonyms  []Synonym // all sources of a value, in order of precedence
}

// Synonym is one source of a key's value.
type Synonym struct {
	Name   string
	Value  *string // nil for a secret
	Source Source
}

// DescribeTopic returns the configs of a topic with the given overrides, sorted by name. The error is an [*Error] if an
// override is not of its key's type.
func (n *Node) DescribeTopic(overrides map[string]string) ([]Entry, error) {
	n = n.forTopic(overrides)
	values, err := overridden(topicDefinitions(), n.topicDefaults, overrides)
	if err != nil {
		return nil, err
	}
	return describe(topicDefinitions(), n.release, values, overrides, SourceTopic, func(name string) []Synonym {
		broker, ok := topicSynonyms[name]
		if !ok {
			return nil
		}
		return n.synonyms(broker, false)
	}), nil
}

// DescribeGroup returns the configs of a group with the given overrides, sorted by name. The error is an [*Error] if an
// override is not of its key's type.
func (n *Node) DescribeGroup(overrides map[string]string) ([]Entry, error) {
	values, err := parseAll(groupDefinitions(), n.groupProps(nil))
	if err == nil {
		values, err = overridden(groupDefinitions(), values, overrides)
	}
	if err != nil {
		return nil, err
	}
	return describe(groupDefinitions(), n.release, values, overrides, SourceGroup, func(name string) []Synonym {
		if broker := groupSynonym(name); broker != "" {
			return n.synonyms(broker, false)
		}
		return []Synonym{{name, &groupDefinitions().Lookup(name).Default, SourceDefault}}
	}), nil
}

// groupProps returns the broker's defaults for a group, with overrides applied.
func (n *Node) groupProps(overrides map[string]string) map[string]string {
	props := make(map[string]string, groupDefinitions().Len())
	for _, def := range groupDefinitions().ordered {
		if broker := groupSynonym(def.Name); broker != "" {
			props[def.Name] = n.values[broker].canonical()
		}
	}
	props[assignorKey] = n.list("group.streams.assignors")[0]
	maps.Copy(props, overrides)
	return props
}

// DescribeClientMetrics returns the configs of a client metrics subscription with the given overrides, sorted by name.
// The error is an [*Error] if an override is invalid.
func DescribeClientMetrics(overrides map[string]string) ([]Entry, error) {
	values, err := parseAll(clientMetricsDefinitions(), overrides)
	if err != nil {
		return nil, err
	}
	none := func(string) []Synonym { return nil }
	return describe(clientMetricsDefinitions(), ownRelease, values, overrides, SourceClientMetrics, none), nil
}

// overridden applies stored values without range checks, so that an operator can see a value that is out of range.
func overridden(d *Definitions, defaults map[string]value, overrides map[string]string) (map[string]value, error) {
	values := maps.Clone(defaults)
	for _, def := range d.ordered {
		if text, set := overrides[def.Name]; set {
			v, err := def.parse(text)
			if err != nil {
				return nil, err
			}
			values[def.Name] = v
		}
	}
	return values, nil
}

// describe converts values to entries. Internal keys, unknown keys and keys added after the given release appear only
// if they are set. Unknown keys are treated as secrets.
//
// overrideSource is the source that is reported for an override. inherited returns the sources that a key has besides
// its override.
func describe(d *Definitions, release metadata.Release, values map[string]value, overrides map[string]string,
	overrideSource Source, inherited func(name string) []Synonym,
) []Entry {
	entries := make([]Entry, 0, d.Len())
	for _, def := range d.ordered {
		text, set := overrides[def.Name]
		if !set && !def.shownAt(release) {
			continue
		}
		e := Entry{Name: def.Name, Type: def.Type, Doc: def.Doc, Source: SourceDefault}
		if v := values[def.Name]; !v.null {
			text = v.canonical()
			e.Value = &text
		}
		if set {
			e.Synonyms = []Synonym{{def.Name, e.Value, overrideSource}}
		}
		e.Synonyms = append(e.Synonyms, inherited(def.Name)...)
		entries = append(entries, e.withSource())
	}
	for name := range overrides {
		if d.Lookup(name) == nil {
			e := Entry{Name: name, Sensitive: true, Synonyms: []Synonym{{name, nil, overrideSource}}}
			entries = append(entries, e.withSource())
		}
	}
	return sorted(entries)
}

func (e Entry) withSource() Entry {
	e.Source = SourceDefault
	if len(e.Synonyms) > 0 {
		e.Source = e.Synonyms[0].Source
	}
	return e
}

func sorted(entries []Entry) []Entry {
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries
}

// DescribeBroker returns the broker's configs, sorted by name: all of Kafka's keys, and any other key that is set.
// Unknown keys are treated as secrets.
func (n *Node) DescribeBroker() []Entry {
	entries := make([]Entry, 0, brokerDefinitions().Len())
	for _, def := range brokerDefinitions().ordered {
		if _, set := n.effective[def.Name]; set || def.shownAt(n.release) {
			entries = append(entries, n.brokerEntry(def.Name, n.values[def.Name]))
		}
	}
	for name, text := range n.effective {
		if brokerDefinitions().Lookup(name) == nil {
			entries = append(entries, n.brokerEntry(name, value{typ: String, s: text}))
		}
	}
	return sorted(entries)
}

// DescribeClusterDefault returns the dynamic configs that all brokers have in common, sorted by name.
func (n *Node) DescribeClusterDefault() []Entry {
	entries := make([]Entry, 0, len(n.dynamicDefault))
	for name, text := range n.dynamicDefault {
		e := n.brokerEntry(name, value{typ: String, s: text})
		e.Synonyms = slices.DeleteFunc(e.Synonyms, func(s Synonym) bool { return s.Source != SourceDynamicDefaultBroker })
		entries = append(entries, e.withSource())
	}
	return sorted(entries)
}

func (n *Node) brokerEntry(name string, v value) Entry {
	e := Entry{Name: name, Sensitive: true, ReadOnly: true}
	if def := brokerDefinition(name); def != nil {
		e.Type, e.Sensitive = def.Type, def.Sensitive()
	}
	if dynamicBrokerDefinitions().Lookup(name) != nil || slices.Contains(dynamicOwnKeys, name) {
		e.ReadOnly = false
	}
	if def := exactDefinition(name); def != nil {
		e.Doc = def.Doc
	}
	if !v.null && !e.Sensitive {
		e.Value = new(v.canonical())
	}
	e.Synonyms = n.synonyms(name, e.Sensitive)
	return e.withSource()
}

// exactDefinition looks up a broker key by its exact name, without resolving synonyms or listener prefixes.
func exactDefinition(name string) *Definition {
	for _, d := range []*Definitions{brokerDefinitions(), ownDefinitions()} {
		if def := d.Lookup(name); def != nil {
			return def
		}
	}
	return nil
}

// synonyms lists the sources of a broker key and its synonyms, in this order: dynamic for the broker, dynamic for the
// cluster, static, the default. As in Kafka, the list starts at the first entry for the key itself, even if an
// earlier synonym determines the value.
func (n *Node) synonyms(name string, sensitive bool) []Synonym {
	var all []Synonym
	add := func(key, text string, source Source) {
		s := Synonym{key, nil, source}
		if !sensitive {
			s.Value = &text
		}
		all = append(all, s)
	}
	keys := brokerSynonyms(name)
	for _, level := range []struct {
		props  map[string]string
		source Source
	}{
		{n.dynamicBroker, SourceDynamicBroker},
		{n.dynamicDefault, SourceDynamicDefaultBroker},
		{n.static, SourceStaticBroker},
	} {
		for _, key := range keys {
			if text, ok := level.props[key]; ok {
				add(key, text, level.source)
			}
		}
	}
	for _, key := range keys {
		if def := exactDefinition(key); def != nil && !def.Null && !def.Required {
			add(key, cmp.Or(n.ownDefaults[key], def.Default), SourceDefault)
		}
	}
	first := slices.IndexFunc(all, func(s Synonym) bool { return s.Name == name })
	if first < 0 {
		return nil
	}
	return all[first:]
}
