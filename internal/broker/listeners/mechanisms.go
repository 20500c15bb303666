package listeners

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/base/network"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/security/kerberos"
	"tidemark/internal/security/sasl"
)

// mechanismRanks holds Kafka's SASL mechanisms. Kafka lists them in the order of a hash table, which the ranks
// reproduce, because clients print that list.
var mechanismRanks = map[string]int{"PLAIN": 1, "SCRAM-SHA-512": 1, "GSSAPI": 2, "SCRAM-SHA-256": 3, "OAUTHBEARER": 4}

func enabledMechanisms(settings config.ListenerSettings) ([]string, error) {
	key := settings.Key(config.MechanismsKey)
	enabled := settings.List(config.MechanismsKey)
	choice := strings.Join(slices.Sorted(maps.Keys(mechanismRanks)), ", ")
	if len(enabled) == 0 {
		return nil, fmt.Errorf("%s is empty: choose from %s", key, choice)
	}
	for _, name := range enabled {
		if mechanismRanks[name] == 0 {
			name, _, _ = strings.Cut(name, "=") // a stray backslash may have added the next line, with its passwords
			return nil, fmt.Errorf("%s: %q is not supported: choose from %s", key, name, choice)
		}
	}
	return slices.SortedStableFunc(slices.Values(enabled), func(x, y string) int {
		return mechanismRanks[x] - mechanismRanks[y]
	}), nil
}

// mechanisms holds what the SASL mechanisms of all listeners share.
type mechanisms struct {
	scheduler *scheduler.Scheduler
	log       *slog.Logger
	network   network.Network
	system    map[string]string
	users     *scramUsers
	replays   *kerberos.ReplayCache
}

// setUp sets up one mechanism of a listener. The settings must already be scoped to the mechanism.
func (m mechanisms) setUp(name string, settings config.ListenerSettings,
	modules []jaas.Module) (sasl.Mechanism, error) {
	switch name {
	case "PLAIN":
		return sasl.Plain(plainPasswords(modules)), nil
	case "SCRAM-SHA-256":
		return m.users.scram(sasl.ScramSHA256), nil
	case "SCRAM-SHA-512":
		return m.users.scram(sasl.ScramSHA512), nil
	case "OAUTHBEARER":
		return m.oauthBearer(settings, modules)
	case "GSSAPI":
		return m.gssapi(settings, modules)
	}
	return nil, fmt.Errorf("not supported: remove it from %s", settings.Key(config.MechanismsKey))
}
