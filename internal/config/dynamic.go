package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config/provider"
	"tidemark/internal/java/javahash"
	"tidemark/internal/kafka/metadata"
)

// checkDynamic validates per-broker or cluster-wide dynamic configs individually, ignoring constraints between keys.
func checkDynamic(props map[string]string, perBroker bool) error {
	names := slices.Sorted(maps.Keys(props))
	if bad := filter(names, isStatic); bad != nil {
		return invalidConfig("Cannot update these configs dynamically: %s", javaList(inJavaOrder(bad)))
	}
	if bad := filter(names, func(s string) bool { return slices.Contains(listenerSecurityKeys, s) }); bad != nil {
		return invalidConfig("These security configs can be dynamically updated only per-listener using the listener "+
			"prefix: %s", javaList(inJavaOrder(bad)))
	}
	if err := checkDynamicTypes(props); err != nil {
		return err
	}
	if perBroker {
		return nil
	}
	if bad := filter(names, isPerBroker); bad != nil {
		return invalidConfig("Cannot update these configs at default cluster level, broker id must be specified: %s",
			javaList(inJavaOrder(bad)))
	}
	return nil
}

// inJavaOrder sorts names as a Java HashSet does.
func inJavaOrder(names []string) []string {
	javahash.Order(names, 0, func(name string) uint32 { return uint32(javahash.String(name)) })
	return names
}

func filter(names []string, keep func(string) bool) []string {
	var kept []string
	for _, name := range names {
		if keep(name) {
			kept = append(kept, name)
		}
	}
	return kept
}

// isStatic reports whether a key is known and cannot be changed while the broker runs.
func isStatic(name string) bool {
	return dynamicBrokerDefinitions().Lookup(name) == nil && !slices.Contains(dynamicOwnKeys, name) &&
		(brokerDefinitions().Lookup(name) != nil || ownDefinitions().Lookup(name) != nil)
}

// isPerBroker reports whether a dynamic key needs a broker id, and so cannot be a cluster-wide default.
func isPerBroker(name string) bool {
	if base, ok := listenerBase(name); ok {
		return !slices.Contains(clusterWideListenerKeys, base)
	}
	return slices.Contains(perBrokerKeys, name)
}

// checkDynamicTypes checks the values. A key with a listener prefix is checked like the key without it.
func checkDynamicTypes(props map[string]string) error {
	bases := make(map[string]string, len(props))
	for _, name := range slices.Sorted(maps.Keys(props)) {
		text := props[name]
		if base, ok := listenerBase(name); ok {
			name = base
		}
		if other, ok := bases[name]; ok { // another listener's value, which is about to be overwritten
			if err := checkDynamicTypes(map[string]string{name: other}); err != nil {
				return err
			}
		}
		bases[name] = text
	}
	dropProviders(bases)
	_, err := parseAllAt(anyRelease, dynamicBrokerDefinitions(), bases)
	for _, name := range dynamicOwnKeys {
		if text, ok := props[name]; ok && err == nil {
			_, err = parseAll(ownDefinitions(), map[string]string{name: text})
		}
	}
	return cmp.Or(err, checkClasses(bases))
}

// dropProviders removes the config provider settings, because Kafka stores dynamic changes to them without validation.
func dropProviders(props map[string]string) {
	maps.DeleteFunc(props, func(name, _ string) bool { return strings.HasPrefix(name, "config.providers") })
}

// checkClasses rejects any Java class other than Kafka's default, because Tidemark cannot load classes.
func checkClasses(props map[string]string) error {
	for _, def := range dynamicBrokerDefinitions().ordered {
		text, set := props[def.Name]
		if def.Type == Class && set && (def.Null || strings.TrimSpace(text) != def.Default) {
			return badValue(def.Name, text, fmt.Sprintf("Class %s could not be found.", text))
		}
	}
	return nil
}

// CheckBrokerChanges runs the broker's checks before a change of broker configs goes to the controller. current holds
// the dynamic configs of this node (perBroker) or the cluster's defaults. The error is an [*Error] of
// [ErrInvalidConfig] if an operation is invalid, or of [ErrInvalidRequest] if the result is.
func (n *Node) CheckBrokerChanges(perBroker bool, current map[string]string, changes []Change) error {
	props, _ := applicableDynamic(current, perBroker)
	maps.DeleteFunc(props, func(name, _ string) bool { return n.unused[name] != nil }) // must not block other changes
	var keys []string
	for _, c := range changes {
		keys = append(keys, c.Name)
		if err := n.applyToBroker(props, c); err != nil {
			return err
		}
	}
	if err := n.checkBrokerProps(perBroker, props, keys); err != nil {
		return &Error{Kind: ErrInvalidRequest, Message: err.Error()}
	}
	return nil
}

// CheckBrokerConfigs is like CheckBrokerChanges, but checks a complete new set, as sent by the older AlterConfigs
// request.
func (n *Node) CheckBrokerConfigs(perBroker bool, props map[string]string) error {
	if err := n.checkBrokerProps(perBroker, props, slices.Sorted(maps.Keys(props))); err != nil {
		return &Error{Kind: ErrInvalidRequest, Message: err.Error()}
	}
	return nil
}

// checkBrokerProps validates the new per-broker or cluster-wide dynamic configs. keys lists the keys in the request.
//
// It checks each config on its own first. Then it builds the node that would result, and checks the constraints between
// keys, the size of the change, and whether the running broker could apply it.
func (n *Node) checkBrokerProps(perBroker bool, props map[string]string, keys []string) error {
	stored := n.dynamicDefault
	if perBroker {
		stored = n.dynamicBroker
	}
	props = n.withoutNewer(props, stored)
	err := cmp.Or(n.rejectDuplicates(props, keys), n.rejectAddedOlderValues(props, stored),
		checkDynamic(props, perBroker), checkRelease(n.release, BrokerResource, props, stored))
	if err != nil {
		return err
	}
	next := *n
	var unfilled map[string]error
	if perBroker {
		next.effective, unfilled = n.mergeDynamic(n.dynamicDefault, props)
	} else {
		next.effective, unfilled = n.mergeDynamic(props, n.dynamicBroker)
	}
	for _, key := range keys {
		if err := unfilled[key]; err != nil {
			return err
		}
	}
	dropProviders(next.effective)
	if err := next.resolve(); err != nil {
		return err
	}
	if err := cmp.Or(n.checkSteps(&next), n.checkWithHost(&next, keys)); err != nil {
		// As in Kafka, the message has the cause in place of the value.
		return invalidConfig("Invalid value %s%s for configuration Invalid dynamic configuration",
			"org.apache.kafka.common.config.ConfigException: ", err)
	}
	return cmp.Or(n.checkNewGuards(&next), n.checkNoRestart(&next, props, stored))
}

// withoutNewer omits keys that only a later Kafka release defines, unless they are already stored. The current release
// would store them without validation.
func (n *Node) withoutNewer(props, stored map[string]string) map[string]string {
	props = maps.Clone(props)
	maps.DeleteFunc(props, func(name, _ string) bool {
		def := brokerDefinitions().Lookup(name)
		_, kept := stored[name]
		return def != nil && def.first > max(n.release, ownRelease) && !kept
	})
	return props
}

// rejectDuplicates rejects duplicate list elements at the feature levels of Kafka 4.4. Kafka 4.3.2 rejects them at any
// level, but a change that worked must keep working until the levels are raised. keys lists the keys in the request.
func (n *Node) rejectDuplicates(props map[string]string, keys []string) error {
	for _, name := range keys {
		def, elements := brokerDefinition(name), SplitList(Trim(props[name]))
		isDynamicList := def != nil && def.Type == List && def.Update != ReadOnly && def.Name != provider.Key
		if n.release >= metadata.Kafka44 && isDynamicList && len(distinct(elements)) < len(elements) {
			return invalidConfig("Configuration '%s' values must not be duplicated.", def.Name)
		}
	}
	return nil
}

// stepLimitedThreads are the thread counts that may at most halve or double while the broker runs.
var stepLimitedThreads = []string{
	"num.io.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir", "background.threads",
	"num.network.threads", "remote.log.manager.copier.thread.pool.size",
	"remote.log.manager.expiration.thread.pool.size", "remote.log.manager.follower.thread.pool.size",
	"remote.log.reader.threads",
}

// checkSteps checks the limits on how far a setting may change while the broker runs.
func (n *Node) checkSteps(next *Node) error {
	if err := cmp.Or(n.checkReporters(next), next.checkMaxConnections()); err != nil {
		return err
	}
	for _, name := range stepLimitedThreads {
		if err := n.checkThreadStep(next, name); err != nil {
			return err
		}
	}
	return cmp.Or(n.checkCleanerStep(next), next.checkLocalRetention())
}

// checkReporters rejects Java classes of metric reporters, except Kafka's own.
func (n *Node) checkReporters(next *Node) error {
	current, proposed := n.list("metric.reporters"), next.list("metric.reporters")
	builtIn := brokerDefinitions().Lookup("metric.reporters").Default
	if slices.Equal(current, proposed) || subset(proposed, []string{builtIn}) {
		return nil
	}
	//nolint:staticcheck // Kafka's text
	return fmt.Errorf("Validation of dynamic config update of Set(metric.reporters) failed with class class " +
		"kafka.server.DynamicMetricsReporters")
}

func (n *Node) checkMaxConnections() error {
	for _, l := range n.broker.Listeners {
		for _, name := range []string{"max.connections", "max.connection.creation.rate"} {
			if v := n.ofListener(l, name); v <= 0 {
				return fmt.Errorf("Invalid %s %d", name, v) //nolint:staticcheck // Kafka's text
			}
		}
	}
	return nil
}

// ofListener returns the value of an integer key that a listener can override.
func (n *Node) ofListener(l Listener, name string) int64 {
	text, set := n.effective[listenerPrefix+strings.ToLower(l.Name)+"."+name]
	v, err := parseValue(name, text, Int)
	if !set || err != nil {
		return n.long(name)
	}
	return v.i
}

func (n *Node) checkThreadStep(next *Node, name string) error {
	current, proposed := n.long(name), next.long(name)
	text := fmt.Sprintf("Dynamic thread count update validation failed for %s=%d", name, proposed)
	switch {
	case proposed < current/2:
		return fmt.Errorf("%s, value should be at least half the current value %d", text, current)
	case proposed > current*2:
		return fmt.Errorf("%s, value should not be greater than double the current value %d", text, current)
	default:
		return nil
	}
}

func (n *Node) checkCleanerStep(next *Node) error {
	current, proposed := n.long("log.cleaner.threads"), next.long("log.cleaner.threads")
	//nolint:staticcheck // Kafka's texts
	switch {
	case proposed < 1:
		return fmt.Errorf("Log cleaner threads should be at least 1")
	case proposed < current/2:
		return fmt.Errorf("Log cleaner threads cannot be reduced to less than half the current value %d", current)
	case proposed > current*2:
		return fmt.Errorf("Log cleaner threads cannot be increased to more than double the current value %d", current)
	default:
		return nil
	}
}

// checkLocalRetention checks that local retention does not exceed total retention.
func (n *Node) checkLocalRetention() error {
	return cmp.Or(
		localWithin("log.local.retention.ms", n.long("log.local.retention.ms"), "log.retention.ms", n.retentionMs()),
		localWithin("log.local.retention.bytes", n.long("log.local.retention.bytes"),
			"log.retention.bytes", max(n.long("log.retention.bytes"), -1)),
		n.checkCopyLag("ms", n.retentionMs()), n.checkCopyLag("bytes", n.long("log.retention.bytes")),
	)
}

// checkCopyLag checks that segments would be copied to remote storage before local retention removes them.
func (n *Node) checkCopyLag(unit string, total int64) error {
	name, localName := "log.remote.copy.lag."+unit, "log.local.retention."+unit
	lag, local := n.long(name), n.long(localName)
	if local == -2 { // the same as the total retention
		local = total
	}
	if n.release >= metadata.Kafka44 && local >= 0 && lag > local {
		return badValue(name, fmt.Sprint(lag),
			fmt.Sprintf("Value must not exceed %s (effective value: %d)", localName, local))
	}
	return nil
}

// localWithin checks that local ≤ total. A local value of -2 means the same as total, and -1 means no limit.
func localWithin(name string, local int64, totalName string, total int64) error {
	text := fmt.Sprint(local)
	switch {
	case total == -1 || local == -2:
		return nil
	case local == -1:
		return badValue(name, text, fmt.Sprintf("Value must not be -1 as %s value is set as %d.", totalName, total))
	case local > total:
		return badValue(name, text, fmt.Sprintf("Value must not be more than %s property value: %d", totalName, total))
	default:
		return nil
	}
}

// CheckBrokerName checks that the name of a BROKER resource is "" or this node's id. It must run before the checks of
// the configs. The error is an [*Error] of [ErrInvalidRequest].
func (n *Node) CheckBrokerName(name string) error {
	if name == "" {
		return nil
	}
	id, ok := parseInteger(name, 32)
	if !ok {
		return invalidRequest("Node id must be an integer, but it is: %s", name)
	}
	if id != int64(n.broker.NodeID) {
		return invalidRequest("Unexpected broker id, expected %d, but received %s", n.broker.NodeID, name)
	}
	return nil
}
