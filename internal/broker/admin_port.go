package broker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/observe/admin"
)

// roleHealth is a role's contribution to the /ready response.
type roleHealth interface {
	// NotReadyReason returns why the node cannot serve, or "" if it can or is only loading its logs.
	NotReadyReason() string
	// Warnings returns the problems that do not affect readiness.
	Warnings() []string
	// ControllerSilence returns how long no controller has responded; see [admin.Health].
	ControllerSilence() time.Duration
}

// standaloneHealth is the health of a node that depends on no other.
type standaloneHealth struct{}

func (standaloneHealth) NotReadyReason() string           { return "" }
func (standaloneHealth) Warnings() []string               { return nil }
func (standaloneHealth) ControllerSilence() time.Duration { return 0 }

// openAdminPort runs before the partitions are loaded, so that a long recovery can be monitored. note is appended to
// the node id in the title of the web UI.
func openAdminPort(ctx context.Context, b *baseNode, dirs *disks, h roleHealth, note string) (*admin.Port, error) {
	c := b.config()
	b.metrics.WatchDirectories(dirs.Logs())
	var handshake admin.Handshake
	if c.AdminTLS {
		var err error
		if handshake, err = b.listeners.AdminHandshake(); err != nil {
			return nil, err
		}
	}
	port, err := admin.Open(ctx, admin.Options{
		Address: c.AdminListener, Listen: b.opts.Network.Listen, Optional: b.opts.Properties[admin.ListenerKey] == "",
		ListenIPv6: b.listeners.OpenIPv6Loopback, OftenTaken: b.opts.ForTests,
		TokenFile: c.AdminTokenFile, WarnIfExposed: b.secrets.WarnIfExposed, Protection: b.protection,
		UsesACLs: b.acls.Authorizer.UsesACLs(), RenewalFailures: b.listeners.RenewalFailures,
		Subject: fmt.Sprintf("node %d%s", c.NodeID, note), Metrics: b.metrics, Memory: b.decompression,
		Spare: b.fds.CloseIdle, TLS: handshake,
		Mux: b.mux, MemoryLimit: b.memoryLimit,
		Health: admin.Health{Ready: b.ready.Load, NotReadyReason: h.NotReadyReason, Dirs: dirs.Logs(),
			MetadataFailure: dirs.MetadataDirFailure, ControllerSilence: h.ControllerSilence, Verdict: &b.verdict,
			Remarks: func() []string { return slices.Concat(dirs.Warnings(), h.Warnings(), b.rejections.Warnings()) }},
		Logger: b.log, Audit: b.audit, AuditLogger: b.auditLogger()})
	if err != nil {
		return nil, err
	}
	b.stops.call(closeWebUI, port.CloseWebUI)
	b.stops.close(closeAdminPort, "admin port", port)
	return port, nil
}

// protection describes the security setting that restricts access to records, or returns "".
func (b *baseNode) protection() string {
	switch {
	case b.acls.Authorizer.UsesACLs():
		return "an authorizer is on"
	case slices.ContainsFunc(b.config().Listeners, func(l config.Listener) bool { return l.UsesSASL() || l.UsesTLS() }):
		return "a listener uses SASL or TLS"
	}
	return ""
}
