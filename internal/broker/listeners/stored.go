package listeners

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/config"
)

// With an unusable stored config, a single node or a broker without the controller role exits. A combined node runs its
// controller, so that the config can be deleted, and then starts its broker. A dedicated controller runs with the value
// of its properties file.

// CheckStored returns an error if the node must not serve clients with the stored dynamic configs. It also secures the
// listeners that [Set.LoadSecurity] has left out because of them, so it must succeed before [Set.OpenClients].
func (s *Set) CheckStored() error {
	node := s.opts.Config()
	if key, err := node.IneffectiveClientAuth(); err != nil && !node.WaivesListeners() {
		return s.blameStored(err, key)
	}
	for _, l := range s.All() {
		own := node.OfListener(l.Name)
		if key, err := own.CheckPlaceholders(); err != nil && (l.config.UsesTLS() || l.config.UsesSASL()) {
			return s.blameStored(err, key)
		}
		if err := s.secure(l); err != nil {
			return s.blameStored(err, own.StoredKeys()...)
		}
	}
	return nil
}

// blameStored adds to an error how to delete the stored configs that may have caused it. It ignores other keys.
func (s *Set) blameStored(err error, keys ...string) error {
	node := s.opts.Config()
	if keys = slices.DeleteFunc(keys, func(key string) bool { return !node.IsStored(key) }); len(keys) == 0 {
		return err
	}
	steps := "run kafka-configs --bootstrap-controller CONTROLLER_HOST:PORT"
	if s.opts.SingleNode {
		steps = "start the node once with --listen 127.0.0.1:9092 --set tidemark.without.guards=listeners"
		if acls, _ := node.Authorizer(); acls != nil {
			steps += " --set super.users=User:ANONYMOUS"
		}
		steps += ", and run kafka-configs --bootstrap-server 127.0.0.1:9092"
	}
	return fmt.Errorf("%w\nthe metadata has a stored dynamic config, which overrides the properties file, for %s: to "+
		"delete it, %s %s", err, strings.Join(keys, ", "), steps, node.DeleteArguments(keys))
}

// hasStoredKeys reports whether stored dynamic configs may be the reason why a listener cannot be secured.
func (s *Set) hasStoredKeys(l config.Listener) bool {
	return s.opts.Config().OfListener(l.Name).StoredKeys() != nil
}
