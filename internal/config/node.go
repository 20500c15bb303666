package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
)

// Node holds the configs of one broker. It is immutable.
type Node struct {
	static         map[string]string                // as given, with node.id and broker.id filled in from each other
	dynamicDefault map[string]string                // cluster-wide dynamic configs
	dynamicBroker  map[string]string                // per-broker dynamic configs
	effective      map[string]string                // all three merged
	ownDefaults    map[string]string                // the deployment's defaults for keys that are not in effective
	deployment     *Deployment                      // nil for Kafka's defaults
	unused         map[string]error                 // why each individually valid dynamic config was not applied
	values         map[string]value                 // parsed values of all defined keys, including defaults
	topicDefaults  map[string]value                 // values for topics without overrides
	plainTopic     func() (commitlog.Config, error) // the log config of every topic without overrides
	broker         *Broker
	plugins        *pluginSettings  // tiered storage plugin settings, from the static configs
	host           *Host            // nil outside a running broker
	release        metadata.Release // oldest Kafka release that supports the cluster's feature levels
}

// NewNode checks the static settings of a broker, as read from server.properties. Unknown keys are allowed, see
// [Node.UnknownKeys]. The error is an [*Error] that names the first bad key.
func NewNode(static map[string]string) (*Node, error) {
	if _, err := parseAll(brokerDefinitions(), fillNodeID(static)); err != nil {
		return nil, err
	}
	return NewNodeOfAnyRelease(static)
}

// NewNodeOfAnyRelease is like NewNode, but also allows values that only an older Kafka accepts. A broker calls
// [Node.CheckStatic] once it knows the feature levels.
func NewNodeOfAnyRelease(static map[string]string) (*Node, error) {
	return NewDeployedNode(static, nil)
}

// NewDeployedNode is like NewNodeOfAnyRelease, but applies the defaults of a deployment, unless that is nil.
func NewDeployedNode(static map[string]string, d *Deployment) (*Node, error) {
	n := &Node{static: fillNodeID(static), deployment: d, release: ownRelease}
	n.effective = n.static
	if err := n.resolve(); err != nil {
		return nil, err
	}
	n.plugins = n.readPlugins()
	return n, nil
}

// fillNodeID returns a copy of props in which node.id and broker.id default to each other.
func fillNodeID(props map[string]string) map[string]string {
	filled := maps.Clone(props)
	if filled == nil {
		filled = make(map[string]string)
	}
	nodeID, hasNode := filled["node.id"]
	brokerID, hasBroker := filled["broker.id"]
	switch {
	case hasNode && !hasBroker:
		filled["broker.id"] = nodeID
	case hasBroker && !hasNode:
		filled["node.id"] = brokerID
	}
	return filled
}

// resolve parses n.effective and derives the rest of n from it.
func (n *Node) resolve() error {
	n.ownDefaults = n.deployment.defaults(n.effective)
	props := maps.Clone(n.effective)
	maps.Copy(props, n.ownDefaults)
	var err error
	if n.values, err = parseAllAt(anyRelease, brokerDefinitions(), props); err != nil {
		return err
	}
	own, err := parseAll(ownDefinitions(), props)
	if err != nil {
		return err
	}
	maps.Copy(n.values, own)
	if n.broker, err = newBroker(n); err != nil {
		return err
	}
	if err = n.checkRules(); err != nil {
		return err
	}
	n.topicDefaults = n.logDefaults()
	n.plainTopic = sync.OnceValues(func() (commitlog.Config, error) { return n.resolveTopic(nil) })
	return nil
}

// parseAll returns the value of every definition, from props or by default. It stops at the first invalid value.
func parseAll(d *Definitions, props map[string]string) (map[string]value, error) {
	return parseAllAt(ownRelease, d, props)
}

// parseAllAt is like parseAll, but also accepts values that were valid in the given release.
func parseAllAt(release metadata.Release, d *Definitions, props map[string]string) (map[string]value, error) {
	values := make(map[string]value, d.Len())
	for _, def := range d.ordered {
		v, err := def.valueAt(release, props)
		if err != nil {
			return nil, err
		}
		values[def.Name] = v
	}
	return values, nil
}

// value returns the key's value from props, or else its default. Only a value from props is checked.
func (d *Definition) value(props map[string]string) (value, error) {
	text, set := props[d.Name]
	if !set {
		switch {
		case d.Required:
			return value{}, invalidConfig("Missing required configuration %q which has no default value.", d.Name)
		case d.Null:
			return value{typ: d.Type, null: true}, nil
		}
		text = d.Default
	}
	v, err := d.parse(text)
	if err == nil && d.check != nil && set {
		err = d.check(d.Name, v)
	}
	return v, err
}

// UnknownKeys returns the static keys that neither Kafka nor Tidemark knows, sorted. Per-listener, authorizer and
// plugin keys count as known, except for remote storage keys that the configured backend does not define.
func (n *Node) UnknownKeys() []string {
	var unknown []string
	for name := range n.static {
		if n.isUnknown(name) || n.isMistypedStoreKey(name) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return unknown
}

func (n *Node) isUnknown(name string) bool {
	return !isBrokerKey(name) && !n.isPluginKey(name) && !isMechanismKey(name) && !isClientLoginKey(name)
}

// IsSetting reports whether a broker or one of its config providers reads a key.
func IsSetting(name string) bool {
	return isBrokerKey(name) || isMechanismKey(name) || strings.HasPrefix(name, "config.providers.")
}

// AcceptsEmpty reports whether the empty string is a valid value for a key. For a numeric key, for example, it is not.
func AcceptsEmpty(name string) bool {
	def := brokerDefinition(name)
	if def == nil {
		return IsSetting(name)
	}
	_, err := def.value(map[string]string{def.Name: ""})
	return err == nil && def.Type != Class
}

func isBrokerKey(name string) bool {
	return brokerDefinition(name) != nil || guardKeyOf(name) != nil || slices.Contains(authorizerKeys, name)
}

func (n *Node) isPluginKey(name string) bool {
	return strings.HasPrefix(name, "config.providers.") ||
		strings.HasPrefix(name, n.text(storePrefixKey)) || strings.HasPrefix(name, n.text(metadataPrefixKey))
}

// WithDynamic returns a copy of n with new dynamic configs: clusterDefault from the BROKER resource "", and broker from
// this node's resource. It skips unusable configs and returns an error for each, for the caller to log.
func (n *Node) WithDynamic(clusterDefault, broker map[string]string) (*Node, []error) {
	next := *n
	var rejected, more []error
	next.dynamicDefault, rejected = applicableDynamic(clusterDefault, false)
	next.dynamicBroker, more = applicableDynamic(broker, true)
	rejected = append(rejected, more...)
	next.effective, next.unused = n.mergeDynamic(next.dynamicDefault, next.dynamicBroker)
	if !maps.Equal(next.effective, n.effective) && next.resolveFully() != nil { // usually equal at startup
		next.dropConflicting()
	}
	return &next, slices.AppendSeq(rejected, maps.Values(next.unused))
}

// resolveFully is like resolve, but also rejects values that are invalid as topic defaults.
func (n *Node) resolveFully() error {
	if err := n.resolve(); err != nil {
		return err
	}
	return n.checkTopicDefaults()
}

// dropConflicting resolves configs that violate a constraint between keys, by dropping dynamic configs. Another Kafka
// version may have stored them under different constraints. Topic defaults are kept in preference to others: without
// them, retention might delete records that the rest of the cluster keeps.
//
// It starts from the static configs and adds the dynamic ones one at a time, skipping each that makes the result
// invalid.
func (n *Node) dropConflicting() {
	wanted := n.effective
	dynamic := filter(slices.Sorted(maps.Keys(wanted)), func(name string) bool {
		text, static := n.static[name]
		return !static || text != wanted[name]
	})
	others := filter(dynamic, func(name string) bool { return !IsTopicDefault(name) })
	n.effective = n.static
	for _, name := range append(filter(dynamic, IsTopicDefault), others...) {
		trial := *n
		trial.effective = override(n.effective, map[string]string{name: wanted[name]})
		if err := trial.resolveFully(); err != nil {
			n.unused[name] = fmt.Errorf("dynamic broker config %s %w: %w", name, ErrIgnored, err)
		} else {
			n.effective = trial.effective
		}
	}
	_ = n.resolve() // the same configs were resolved above or at startup
}

// override returns a copy of base with the overrides applied. Overriding a duration also removes its synonyms in other
// units.
func override(base, overrides map[string]string) map[string]string {
	merged := maps.Clone(base)
	for name, v := range overrides {
		for _, same := range unitSynonyms(name) {
			delete(merged, same)
		}
		merged[name] = v
	}
	return merged
}

// applicableDynamic returns the dynamic configs that a broker applies, and why it does not apply the others.
func applicableDynamic(props map[string]string, perBroker bool) (map[string]string, []error) {
	used := make(map[string]string, len(props))
	var rejected []error
	for _, name := range slices.Sorted(maps.Keys(props)) {
		single := map[string]string{name: props[name]}
		if err := checkDynamic(single, perBroker); err != nil {
			rejected = append(rejected, fmt.Errorf("dynamic broker config %s %w: %w", name, ErrIgnored, err))
			continue
		}
		used[name] = props[name]
	}
	return used, rejected
}
