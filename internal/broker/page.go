package broker

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tidemark/internal/broker/loggers"
	"tidemark/internal/config"
	"tidemark/internal/observe/web"
	"tidemark/internal/security/auth"
)

// addPage adds the page "Time" to the admin port, which listens on address.
func (b *Broker) addPage(mux *http.ServeMux, address net.Addr) *web.Site {
	subject := fmt.Sprintf("node %d", b.config().NodeID)
	if b.readOnly() {
		subject += ", read-only"
	}
	source := &pageSource{b: b, storedIDs: sync.OnceValue(b.storedTransactionalIDs)}
	site := web.NewSite(web.Options{Source: source, Subject: subject, Clock: time.Now, Memory: b.decompression,
		Audit: b.auditView})
	mux.HandleFunc("GET /{$}", b.guardPage(address, site.ServePage))
	mux.HandleFunc("GET /tail", b.guardPage(address, site.ServeTail))
	return site
}

// admit checks Host, Origin and the token, and answers a request that fails. needed is as in [web.Guard].
func (b *Broker) admit(w http.ResponseWriter, r *http.Request, needed string) bool {
	guard := web.Guard{Needed: needed, Refused: b.auditWrongToken}
	if path := b.config().AdminTokenFile; path != "" {
		guard.Check = func(given string) (bool, error) {
			token, err := readToken(path)
			return err == nil && sameToken(given, token), err
		}
	}
	return guard.Admit(w, r)
}

// guardPage admits the clients that may see records, once the broker is ready.
func (b *Broker) guardPage(address net.Addr, page http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !b.admit(w, r, b.whyToken(address)):
		case !b.ready.Load():
			http.Error(w, "the broker is starting or stopping; /ready shows the progress", http.StatusServiceUnavailable)
		case b.replicas == nil:
			http.Error(w, "this node is only a controller; use the admin port of a broker", http.StatusNotFound)
		default:
			page(w, r)
		}
	}
}

// whyToken returns why a page without a token could show records to a client that may not fetch them, or "".
func (b *Broker) whyToken(address net.Addr) string {
	switch settings, err := b.static.Authorizer(); {
	case !isLoopback(address):
		return "other machines can reach the admin port"
	case settings != nil || err != nil:
		return "an authorizer is on"
	case slices.ContainsFunc(b.config().Listeners, func(l config.Listener) bool { return l.UsesSASL() || l.UsesTLS() }):
		return "a listener uses SASL or TLS"
	}
	return ""
}

func (b *Broker) auditView(r *http.Request, attrs ...any) {
	b.loggers.Logger(loggers.Audit).With("logger", loggers.Audit, "listener", "admin",
		"client", pageLogin(r).Client.Addr().Unmap().String()).Info("records viewed", attrs...)
}

// pageLogin describes a visitor for the audit log. It leaves out the user name of the request: nothing checks that
// name, and people paste the token there by mistake.
func pageLogin(r *http.Request) auth.Login {
	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	return auth.Login{Listener: "admin", Client: client, Mechanism: "HTTP"}
}
