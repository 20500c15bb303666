package listeners

import (
	"net"
	"slices"
	"strings"

	"tidemark/internal/config"
)

// WarnOfExposure warns about listeners that other machines can reach and that either have no authentication or receive
// credentials unencrypted. Call it once, when all sockets are open.
func (s *Set) WarnOfExposure() {
	open := 0
	for _, l := range s.All() {
		settings := l.secured.OfListener(l.Name)
		wantsCertificate := l.TLS != nil && strings.EqualFold(settings.Text(clientAuthKey), "required")
		sendsSecret := func(mechanism string) bool { return mechanism == "PLAIN" || mechanism == "OAUTHBEARER" }
		attrs := []any{"listener", l.Name, "address", l.Net.Addr().String()}
		switch {
		case isLoopback(l.Net.Addr()):
		case l.SASL == nil && !wantsCertificate:
			open++
			s.opts.Log.Warn("listener is reachable from other machines and has no authentication", attrs...)
		case l.TLS == nil && slices.ContainsFunc(settings.List(config.MechanismsKey), sendsSecret):
			s.opts.Log.Warn("listener accepts passwords or tokens without encryption, so they can be read on the network: "+
				"use SASL_SSL", attrs...)
		}
	}
	s.opts.Metrics.SetOpenListeners(open)
}

// warnOfUnusedClientAuth warns about listeners for which ssl.client.auth is set but has no effect.
func (s *Set) warnOfUnusedClientAuth() {
	listeners := s.config().ClientListeners()
	anyTLS := slices.ContainsFunc(listeners, config.Listener.UsesTLS)
	for _, l := range listeners {
		switch own := s.opts.Config().OfListener(l.Name); {
		case own.Text(clientAuthKey) == "none":
		case !l.UsesTLS() && (own.Own(clientAuthKey) || !anyTLS):
			s.opts.Log.Warn("clients need no certificate, because the listener does not use TLS", "listener", l.Name,
				"key", own.Key(clientAuthKey))
		case l.UsesTLS() && l.UsesSASL() && !own.Own(clientAuthKey):
			s.opts.Log.Warn("clients need no certificate: as in Kafka, SASL_SSL honors ssl.client.auth only with the "+
				"listener's prefix", "listener", l.Name, "key", own.OwnKey(clientAuthKey))
		}
	}
}

func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}
