package container

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/config/provider"
)

// rejectMissingBrokers rejects a single node whose settings assume other brokers, as those of a ZooKeeper-based cluster
// do. Otherwise each container would start its own cluster, and clients would see different data depending on which one
// they reach.
func (s *startConfig) rejectMissingBrokers() error {
	if s.inCluster() {
		return nil
	}
	var signs []string
	// In ZooKeeper mode, the number of replicas is the only sign of other brokers.
	for _, key := range []string{"default.replication.factor", "offsets.topic.replication.factor"} {
		if n, _ := strconv.Atoi(s.properties[key]); n > 1 && s.zooKeeper != "" {
			signs = append(signs, fmt.Sprintf("%s asks for %d replicas", s.sourceName(key), n))
		}
	}
	if slices.ContainsFunc(s.topics, func(t topic) bool { return t.replicas > 1 }) {
		signs = append(signs, s.sourceName(createTopicsKey)+" asks for more than one replica")
	}
	if signs == nil {
		return nil
	}
	return fmt.Errorf("this container would be a single node, as ZooKeeper is not supported and no other "+
		"controller is configured, but\n  %s\n"+
		"for a cluster, give each of three containers its own %s, and all of them\n"+
		"  %s=1@HOST1:9093,2@HOST2:9093,3@HOST3:9093\n"+
		"for a single node, use replication factor 1",
		strings.Join(signs, "\n  "), s.variableFor("node.id"), s.variableFor(votersKey))
}

// rejectStoredTakeover accepts a takeover of the bucket only from an --override argument of the start script.
func (s *startConfig) rejectStoredTakeover(in input) error {
	stored := s.properties
	if slices.Contains(strings.Fields(in.variables[argumentsVariable]), s.origin[config.RemoteRecoveryKey]) {
		stored = in.edited // it overrides the arguments too
	}
	if err := config.RejectStoredTakeover(stored, "the command /etc/kafka/docker/run --override"); err != nil {
		return s.nameVariables(err)
	}
	return nil
}

// validate checks the settings as the broker will, so that messages can name variables instead of keys. It removes the
// keys that have no effect, or the broker would warn about them a second time.
func (s *startConfig) validate() error {
	if len(s.list(controllersKey)) == 0 || s.inCluster() { // otherwise the broker finds out whether it is a single node
		config.FillDefaults(s.properties)
	}
	properties := map[string]string{"node.id": "1"}
	if config.BrokerOnly(s.properties) {
		clear(properties) // a broker that joins a cluster must set node.id
	}
	maps.Copy(properties, s.properties)
	config.FillDefaults(properties)
	properties, err := provider.Resolve(properties, provider.LocalSystem())
	if err != nil {
		return s.nameVariables(err)
	}
	node, err := config.NewNodeOfAnyRelease(properties)
	if err != nil {
		return s.nameVariables(err)
	}
	if err := s.rejectUnsupportedSecurity(node); err != nil {
		return err
	}
	for _, key := range node.UnknownKeys() {
		s.ignore(key, s.whyUnknown(key))
	}
	for _, key := range node.KeysWithoutEffect() {
		s.ignore(key, "it configures a feature that is not supported")
	}
	if _, err := config.ResolveStatic(s.properties, provider.LocalSystem()); err != nil {
		return s.nameVariables(err)
	}
	b := node.Broker()
	s.nodeID = b.NodeID
	s.controllerAddresses = nil
	s.plainListener = slices.IndexFunc(b.ClientListeners(), func(l config.Listener) bool {
		return !l.UsesTLS() && !l.UsesSASL()
	})
	if s.plainListener < 0 && len(s.topics) > 0 {
		s.topics = nil
		s.ignored[s.sourceName(createTopicsKey)] = "it needs a PLAINTEXT listener; use kafka-topics instead"
	}
	for _, l := range b.Listeners {
		if slices.Contains(b.ControllerListenerNames, l.Name) && !config.ServesBrokers(properties) {
			s.controllerAddresses = append(s.controllerAddresses, net.JoinHostPort(l.Host, strconv.Itoa(l.Port)))
		}
	}
	return nil
}

// nameVariables adds the variables for the keys that an error mentions.
func (s *startConfig) nameVariables(err error) error {
	var names []string
	for _, word := range split(err.Error(), " \n:,=()'\"`") {
		if name := s.origin[strings.TrimSuffix(word, ".")]; name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if slices.Contains(names, s.origin[listenersKey]) { // "listeners" in an error can also mean these keys
		for _, name := range []string{s.origin[advertisedKey], s.origin[protocolsKey]} {
			if name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	if names == nil {
		return err
	}
	return fmt.Errorf("%w\ncheck %s", err, strings.Join(names, ", "))
}

func (s *startConfig) rejectUnsupportedSecurity(node *config.Node) error {
	const withoutKey = "tidemark.without.guards"
	_, err := node.WaivedGuards(node.UnsupportedGuards())
	var rejected *config.GuardError
	if !errors.As(err, &rejected) {
		return err
	}
	var lines []string
	keys := s.list(withoutKey)
	for _, g := range rejected.Missing {
		lines = append(lines, s.sourceName(g.Key)+": without it, "+g.Lost)
		keys = append(keys, g.Key)
	}
	return fmt.Errorf("these security settings are not supported:\n  %s\nto start without them, set\n  %s=%s",
		strings.Join(lines, "\n  "), s.variableFor(withoutKey), strings.Join(keys, ","))
}
