package broker

import (
	"fmt"
	"slices"

	"tidemark/internal/config"
	"tidemark/internal/keystore"
	"tidemark/internal/secretfile"
)

// checkDynamicChange refuses a change of configs that a listener could not work with. New listeners and SASL settings
// apply only at the next start, and a broker that fails to start cannot be asked to undo them.
func (b *Broker) checkDynamicChange(next *config.Node, keys []string) error {
	if err := b.checkStores(next, keys); err != nil || next.SameListeners(b.node.Load()) {
		return err
	}
	for _, l := range next.Broker().Listeners {
		if err := b.checkFutureListener(next, l); err != nil {
			return fmt.Errorf("the next start would fail: listener %s: %w", l.Name, err)
		}
	}
	return nil
}

func (b *Broker) checkFutureListener(next *config.Node, l config.Listener) error {
	if slices.Contains(next.Broker().ControllerListenerNames, l.Name) {
		return b.checkControllerLogins(next, l)
	}
	if l.UsesTLS() {
		if _, err := keystore.NewServer(b.tlsSettings(next, &tlsListener{Listener: l}), secretfile.Read); err != nil {
			return err
		}
	}
	if !l.UsesSASL() {
		return nil
	}
	enabled, err := enabledMechanisms(next.OfListener(l.Name))
	for _, name := range enabled {
		if _, err := b.supportedModules(next, l.Name, name); err != nil {
			return fmt.Errorf("mechanism %s: %w", name, err)
		}
	}
	return err
}
