package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"tidemark/internal/observe/web"
	"tidemark/internal/storage/logdir"
)

// admin is the HTTP port for operators: the page "Time", /live, /ready and /metrics.
type admin struct {
	listener net.Listener
	server   *http.Server
	site     *web.Site
}

const adminKey = "tidemark.admin.listener"

// adminTimeout limits how long a client may take to send its request.
const adminTimeout = 10 * time.Second

const adminHeaderBytes = 64 << 10

// adminIdle limits how long an idle connection stays open, and how long a client may take to read a page.
const adminIdle = time.Minute

// startAdmin opens the admin port before the partitions are loaded, so that a long recovery can be watched.
func (b *Broker) startAdmin(ctx context.Context) error {
	address := b.config().AdminListener
	if address == "" {
		return nil
	}
	if err := b.checkAdminToken(); err != nil {
		return err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", address)
	if err != nil && b.opts.Properties[adminKey] == "" {
		b.log.Warn("the default admin port is taken, so the broker runs without one; set another address",
			"config", adminKey, "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("open admin port (set %s to another address, or leave it empty to turn the port off): %w",
			adminKey, err)
	}
	b.log.Info("admin port is open", "address", listener.Addr().String(), "paths", "/ /metrics /ready /live")
	b.warnOfOpenAdmin(listener.Addr())
	mux := http.NewServeMux()
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "live") })
	mux.HandleFunc("GET /ready", b.answerReady)
	mux.HandleFunc("GET /why", func(w http.ResponseWriter, r *http.Request) {
		if b.admit(w, r, "") {
			b.answerWhy(w, r)
		}
	})
	mux.HandleFunc("GET /metrics", b.withToken(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		b.metrics.write(w)
	}))
	b.admin = &admin{listener: listener, server: &http.Server{Handler: noteHandling(mux), ConnContext: withAdminConn,
		ReadTimeout: adminTimeout, WriteTimeout: adminIdle, MaxHeaderBytes: adminHeaderBytes,
		IdleTimeout: adminIdle, ErrorLog: slog.NewLogLogger(b.log.Handler(), slog.LevelWarn)}}
	b.admin.site = b.addPage(mux, listener.Addr())
	limited := &adminListener{Listener: listener, spare: b.fds.Spare, log: b.log}
	go func() {
		if err := b.admin.server.Serve(limited); !errors.Is(err, http.ErrServerClosed) {
			b.log.Error("admin port failed", "error", err)
		}
	}()
	return nil
}

// answerReady answers 200 while the broker serves clients, and lists offline log directories and broken links. It
// answers 503 if no log directory is online or that of the metadata log is not, and during the start, when it also
// reports the progress of loading.
func (b *Broker) answerReady(w http.ResponseWriter, r *http.Request) {
	mayReadNames := b.mayReadNames(r) // in every state, so that a wrong token is always audited
	if trouble := b.memberTrouble(); trouble != "" {
		http.Error(w, "not ready: "+trouble, http.StatusServiceUnavailable)
		return
	}
	if b.ready.Load() {
		online, offline := b.directoryStates()
		switch {
		case online == 0:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprintln(w, "not ready: no log directory is online")
		case b.metadataFailure() != nil:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprintln(w, "not ready: the directory of the metadata log has failed")
		default:
			_, _ = fmt.Fprintln(w, "ready")
		}
		if !mayReadNames {
			return
		}
		for _, text := range append(offline, b.memberRemarks()...) {
			_, _ = fmt.Fprintln(w, text)
		}
		for _, link := range b.dirs.BrokenLinks() {
			_, _ = fmt.Fprintf(w, "partition %s is offline: %v\n", link.Partition, link.Err)
		}
		return
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	var l logdir.Loading
	if b.dirs != nil {
		l = b.dirs.Loading()
	}
	_, _ = fmt.Fprintf(w, "not ready: %d of %d partitions loaded", l.PartitionsDone, l.Partitions)
	if l.Bytes > 0 {
		_, _ = fmt.Fprintf(w, ", %d of %d bytes recovered", l.BytesDone, l.Bytes)
	}
	if l.Left > 0 {
		_, _ = fmt.Fprintf(w, ", %v left", l.Left.Round(time.Second))
	}
	_, _ = fmt.Fprintln(w)
}

func (a *admin) close() error { return a.server.Close() }
