package broker

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"tidemark/internal/config"
)

// checkSecurity reads the stores, JAAS texts and keytabs of the listeners. A first start does so before it formats its
// directories, because `kafka-storage format --add-scram` would refuse them after a failed attempt.
func (b *Broker) checkSecurity(context.Context) error {
	quiet := &Broker{opts: b.opts, static: b.static, control: b.control,
		log: slog.New(slog.DiscardHandler)} // secureListeners warns
	quiet.node.Store(b.static)
	for _, l := range b.config().Listeners {
		if err := quiet.checkListenerSecurity(l); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return nil
}

func (b *Broker) checkListenerSecurity(l config.Listener) error {
	if slices.Contains(b.config().ControllerListenerNames, l.Name) {
		if err := b.checkControllerLogins(b.static, l); err != nil || b.control == nil {
			return err
		}
	}
	if l.UsesTLS() {
		if _, err := b.loadStores(&tlsListener{Listener: l}); err != nil {
			return err
		}
	}
	if !l.UsesSASL() {
		return nil
	}
	settings := b.static.OfListener(l.Name)
	enabled, err := enabledMechanisms(settings)
	for _, name := range enabled {
		modules, err := b.supportedModules(b.static, l.Name, name)
		if err == nil && name == "GSSAPI" {
			_, err = b.gssapi(settings.OfMechanism(name), modules)
		}
		if err != nil {
			return fmt.Errorf("mechanism %s: %w", name, err)
		}
	}
	return err
}
