package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"tidemark/internal/broker/scheduler"
	"tidemark/internal/config"
	"tidemark/internal/security/keystore"
	"tidemark/internal/security/secretfile"
)

// checkDynamicChange refuses a change of configs that a listener could not work with. New listeners and SASL settings
// apply only at the next start, and a broker that fails to start cannot be asked to undo them.
func (b *Broker) checkDynamicChange(next *config.Node, keys []string) error {
	if err := b.checkStores(next, keys); err != nil {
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
	current := b.node.Load()
	same := next.SameListeners(current)
	if b.control == nil && slices.Contains(next.Broker().ControllerListenerNames, l.Name) {
		if same {
			return nil
		}
		return b.checkControllerLogins(next, l)
	}
	if settings := b.tlsSettings(next, l); l.UsesTLS() && (!same || !settings.Equal(b.tlsSettings(current, l))) {
		if _, err := keystore.NewServer(settings, secretfile.Read, time.Now); err != nil {
			return err
		}
	}
	if same || !l.UsesSASL() {
		return nil
	}
	enabled, err := enabledMechanisms(next.OfListener(l.Name))
	for _, name := range enabled {
		if err := b.tryMechanism(next, l.Name, name); err != nil {
			return fmt.Errorf("mechanism %s: %w", name, err)
		}
	}
	return err
}

// tryMechanism sets a mechanism up as a start would, but leaves no warning and no background task.
func (b *Broker) tryMechanism(next *config.Node, listener, name string) error {
	modules, err := b.supportedModules(next, listener, name)
	if err != nil || name != "OAUTHBEARER" && name != "GSSAPI" {
		return err
	}
	trial := &Broker{opts: b.opts, log: slog.New(slog.DiscardHandler), scheduler: scheduler.New(1)}
	defer trial.scheduler.Stop()
	_, err = trial.mechanism(name, next.OfListener(listener).OfMechanism(name), modules)
	return err
}
