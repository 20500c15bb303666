package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/serve/server"
)

// secureListeners reads the certificates and the login settings of all listeners. It runs before any socket opens and
// before the partitions load, so that a mistake ends the start early.
func (b *Broker) secureListeners(context.Context) error {
	c := b.config()
	b.opened = b.node.Load()
	b.warnOfKeys("config has no effect: a JAAS text needs the prefix listener.name.LISTENER.MECHANISM. of a SASL "+
		"listener and one of its enabled mechanisms, in lower case", b.opened.IgnoredJAAS(), noSuggestion)
	b.warnOfKeys("config has no effect: its prefix must name a listener, and optionally one of its enabled mechanisms, "+
		"in lower case", b.opened.MisdirectedKeys(), noSuggestion)
	b.warnIfExposed(b.jaasFile())
	b.warnOfUnusedClientAuth()
	if b.control == nil && !b.readOnly() && len(b.opened.Controller().Listeners) > 0 {
		b.log.Info("this is a single node, which other brokers cannot join", "to_allow", config.OpenControllerKey+"=true")
	}
	for _, l := range c.Listeners {
		var err error
		if slices.Contains(c.ControllerListenerNames, l.Name) {
			err = b.checkControllerLogins(b.opened, l)
		} else {
			err = b.addListener(l)
		}
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	return nil
}

func (b *Broker) addListener(l config.Listener) error {
	added := &listener{Listener: server.Listener{Name: l.Name}, config: l}
	b.listeners = append(b.listeners, added)
	return b.secure(added)
}

func (b *Broker) secure(l *listener) (err error) {
	if l.config.UsesTLS() {
		l.TLS, err = b.handshake(l.config)
	}
	if err == nil && l.config.UsesSASL() {
		l.SASL, err = b.logins(l.config)
	}
	return err
}

// warnOfExposure logs the listeners that other machines can use without a login, or whose credentials they can read.
func (b *Broker) warnOfExposure() {
	open := 0
	for _, l := range b.allListeners() {
		settings := b.opened.OfListener(l.Name)
		wantsCertificate := l.TLS != nil && strings.EqualFold(settings.Text("ssl.client.auth"), "required")
		sendsSecret := func(mechanism string) bool { return mechanism == "PLAIN" || mechanism == "OAUTHBEARER" }
		attrs := []any{"listener", l.Name, "address", l.Net.Addr().String()}
		switch {
		case isLoopback(l.Net.Addr()):
		case l.SASL == nil && !wantsCertificate:
			open++
			b.log.Warn("listener is reachable from other machines and has no authentication", attrs...)
		case l.TLS == nil && slices.ContainsFunc(settings.List(config.MechanismsKey), sendsSecret):
			b.log.Warn("listener takes passwords or tokens without encryption, so they can be read on the network: "+
				"use SASL_SSL", attrs...)
		}
	}
	b.metrics.set.NewGauge("tidemark_open_listeners", func() float64 { return float64(open) })
}
