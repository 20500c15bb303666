package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/web"
	"tidemark/internal/observe/why"
	"tidemark/internal/security/auth"
	"tidemark/record"
)

// ListenerKey is the config that holds the address of the port.
const ListenerKey = "tidemark.admin.listener"

const (
	// readTimeout limits how long a client may take to send its request.
	readTimeout = 10 * time.Second
	// idleTimeout limits how long an idle connection stays open, and how long a client may take to read a page.
	idleTimeout    = time.Minute
	maxHeaderBytes = 64 << 10
	// scrapeTimeout limits how long a scrape waits for the coordinator and reads logs. Prometheus gives up after 10 s.
	scrapeTimeout = 3 * time.Second
)

// Options configure a [Port]. Only Address, ListenIPv6, TLS, TokenFile and RenewalFailures may be empty.
type Options struct {
	Address string // "" disables the port
	// Listen opens the socket, and is needed only with an Address.
	Listen func(ctx context.Context, address string) (net.Listener, error)
	// ListenIPv6 opens a second socket on ::1 for one on 127.0.0.1, or returns nil. Its clients count as 127.0.0.1.
	ListenIPv6 func(ctx context.Context, first net.Listener) net.Listener
	// Optional is set if Address is the default. The node then runs without the port if it cannot be opened.
	Optional bool
	// OftenTaken is set if several nodes are expected to compete for an optional port, so that losing it is no warning.
	OftenTaken bool
	// TLS is nil for plain HTTP.
	TLS Handshake
	// TokenFile holds the token that clients must send.
	TokenFile string
	// WarnIfExposed is called with TokenFile after the file has been validated.
	WarnIfExposed func(path string)
	// Protection describes how record access is restricted for Kafka clients, or returns "". If it is restricted, the web
	// UI requires a token.
	Protection func() string
	// UsesACLs is set if the node has an authorizer. The names of topics, groups and users then require a token.
	UsesACLs bool
	// RenewalFailures returns, by listener, why a changed keystore or truststore is not in use, or "".
	RenewalFailures func() map[string]string

	Subject string // the node's display name in the web UI
	Health  Health
	Metrics *monitor.Metrics
	Mux     *noderpc.Mux  // sends requests to other nodes, and handles theirs
	Memory  record.Memory // for decompression
	// MemoryLimit limits the memory used to collect the cluster's state. It is nil for no limit.
	MemoryLimit *memlimit.Limit
	// Spare frees a file descriptor when there is none for a connection, and reports whether it could.
	Spare func() bool

	Logger      *slog.Logger
	Audit       *auth.Audit  // logs requests with a wrong token
	AuditLogger *slog.Logger // logs which records users view
}

// Port is the admin port of one node.
type Port struct {
	o       Options
	address net.Addr // nil while the port is closed
	server  *http.Server
	mux     *http.ServeMux
	site    *web.Site

	surveyor *survey.Surveyor
	metadata atomic.Pointer[func() *metadata.Image] // nil until AttachMetadata

	node       atomic.Pointer[Node]              // nil until AttachBroker
	controller atomic.Pointer[watchedController] // nil until AttachController
}

// Open starts serving on o.Address. All methods of the result may be called even if the port stays closed.
func Open(ctx context.Context, o Options) (*Port, error) {
	p := newPort(o)
	if o.Address == "" {
		return p, nil
	}
	if err := p.checkTokenFile(); err != nil {
		return nil, err
	}
	listener, err := o.Listen(ctx, o.Address)
	if err != nil && o.Optional {
		level := slog.LevelWarn
		if o.OftenTaken {
			level = slog.LevelInfo
		}
		o.Logger.Log(ctx, level, "cannot open the default admin port, so the broker runs without one; set another address",
			"config", ListenerKey, "error", err)
		return p, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open admin port (set %s to another address, or leave it empty to turn the port off): %w",
			ListenerKey, err)
	}
	p.address = listener.Addr()
	o.Logger.Info("admin port is open", "address", p.Address(), "paths", "/ /metrics /ready /live")
	p.warnOfMissingToken()
	limited := &limitedListener{Listener: listener, spare: o.Spare, log: o.Logger}
	go p.serve(limited)
	if o.ListenIPv6 != nil {
		if second := o.ListenIPv6(ctx, listener); second != nil {
			go p.serve(&ipv6Listener{Listener: second, limit: limited})
		}
	}
	return p, nil
}

func (p *Port) serve(listener net.Listener) {
	if p.o.TLS != nil {
		listener = &detectingListener{Listener: listener, handshake: p.o.TLS, log: p.o.Logger}
	}
	if err := p.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		p.o.Logger.Error("admin port failed", "error", err)
	}
}

func newPort(o Options) *Port {
	p := &Port{o: o}
	p.surveyor = p.newSurveyor()
	why.RegisterHandlers(o.Mux, p.examinedBroker)
	p.site = web.NewSite(web.Options{Source: &webSource{node: p.node.Load}, Subject: o.Subject,
		Cluster: newWebCluster(p), Clock: time.Now, Memory: o.Memory, Audit: p.auditView,
		Mux: o.Mux, Image: p.image, Ready: o.Health.Ready, Protection: o.Protection, HasToken: o.TokenFile != ""})
	p.mux = p.routes()
	p.server = &http.Server{Handler: noteHandling(p), ConnContext: withConn,
		ReadTimeout: readTimeout, WriteTimeout: idleTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ErrorLog: slog.NewLogLogger(o.Logger.Handler(), slog.LevelWarn)}
	return p
}

func (p *Port) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /live", serveLive)
	mux.HandleFunc("GET /ready", p.serveReady)
	mux.HandleFunc("GET /metrics", p.withToken(p.serveMetrics))
	mux.HandleFunc("GET /why", p.serveWhy)
	mux.HandleFunc("GET /{$}", p.guardWebUI(p.site.ServePage))
	mux.HandleFunc("GET /search", p.guardWebUI(p.site.ServeSearch))
	mux.HandleFunc("GET /tail", p.guardWebUI(p.site.ServeTail))
	mux.HandleFunc("GET /debug/pprof/{name...}", p.serveProfile)
	return mux
}

// ServeHTTP routes a request to the port's handlers.
func (p *Port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if lacksTLS(r) && r.URL.Path != "/live" && r.URL.Path != "/ready" {
		p.requireTLS(w, r)
		return
	}
	p.mux.ServeHTTP(w, r)
}

func serveLive(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "live") }

func (p *Port) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", monitor.ContentType)
	if p.hidesNames() {
		p.o.Metrics.ScrapeTotals(w, scrapeTimeout)
		return
	}
	p.o.Metrics.Scrape(w, scrapeTimeout)
}

// Address returns the address that the port listens on, or "" if it is closed.
func (p *Port) Address() string {
	if p.address == nil {
		return ""
	}
	return p.address.String()
}

// WebUIURL returns the URL of the web UI for a local browser. It returns "" if the port is closed, or if it is not on
// loopback, because its external host name is unknown.
func (p *Port) WebUIURL() string {
	if !isLoopback(p.address) {
		return ""
	}
	if p.o.TLS != nil { // the certificate is more likely to have the configured host than its IP address
		host, _, _ := net.SplitHostPort(p.o.Address)
		_, port, _ := net.SplitHostPort(p.Address())
		return "https://" + net.JoinHostPort(host, port) + "/"
	}
	return "http://" + p.address.String() + "/"
}

// AttachBroker gives the web UI and /why access to n while the node is ready. A node without partitions never calls it.
func (p *Port) AttachBroker(n Node) {
	p.AttachMetadata(n.Image)
	p.node.Store(&n)
	if c := p.controller.Load(); c != nil {
		c.notReadyReason(new(c.Status())) // sets wasReady if the quorum is healthy now, even if no probe arrives
	}
}

// CloseWebUI cancels all web UI requests and waits until none of them reads a log. Probes and scrapes are served until
// [Port.Close], so that a slow shutdown can be monitored.
func (p *Port) CloseWebUI() {
	p.site.Close()
	p.surveyor.Close()
}

// Close closes the port and its connections.
func (p *Port) Close() error { return p.server.Close() }

func isLoopback(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}
