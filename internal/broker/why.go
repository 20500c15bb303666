package broker

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"tidemark/internal/observe/why"
)

// explainTimeout ends a diagnosis in time for its partial answer to be sent.
const explainTimeout = adminIdle / 2

// explain examines the broker. Calls take turns, so that they never add up to more than one reader of the disks.
func (b *Broker) explain(ctx context.Context, q why.Question) (*why.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	b.explaining.Lock()
	defer b.explaining.Unlock()
	if !b.ready.Load() {
		return nil, errors.New("the broker is starting or stopping; /ready shows its progress")
	}
	if b.replicas == nil || b.groups == nil {
		return nil, errors.New("this node is only a controller; ask a broker")
	}
	return why.Running(ctx, why.Node{ID: b.config().NodeID, FS: b.opts.FS, Now: time.Now(), Image: b.quorum.Image(),
		Dirs: b.dirs, Replicas: b.replicas, Groups: b.groups, Transactions: b.transactions, Incidents: b.api.Incidents(),
		Memory: b.decompression, CleanerOff: cleanerConfig(b.config()).Threads == 0, ReadOnly: b.readOnly()}, q)
}

// answerWhy sends a why.Report as JSON. It names users and their addresses, so other machines need the token.
func (b *Broker) answerWhy(w http.ResponseWriter, r *http.Request) {
	if peer, _ := netip.ParseAddrPort(r.RemoteAddr); !peer.Addr().IsLoopback() && b.config().AdminTokenFile == "" {
		http.Error(w, "ask from the broker's own machine, or set "+adminTokenKey, http.StatusForbidden)
		return
	}
	q, err := why.ParseQuestion(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch report, err := b.explain(r.Context(), q); {
	case errors.Is(err, why.ErrNotFound):
		http.Error(w, err.Error(), http.StatusNotFound)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(report) // fails only if the client has left
	}
}
