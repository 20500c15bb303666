package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"tidemark/internal/observe/why"
)

// explainTimeout ends a diagnosis in time for its partial answer to be sent.
const explainTimeout = idleTimeout / 2

// explain answers as much of a question as the node can. The quorum needs no broker, and matters most while the start
// waits for it.
func (p *Port) explain(ctx context.Context, q why.Question) (*why.Report, error) {
	status := p.quorumStatus()
	if status != nil && q.Area == why.Controllers {
		return why.Quorum(*status, q), nil
	}
	report, err := p.examineBroker(ctx, q)
	if status == nil || !q.ConcernsControllers() || !errors.Is(err, errNotReady) && !errors.Is(err, errNoBroker) {
		return report, err
	}
	report = why.Quorum(*status, q)
	if errors.Is(err, errNoBroker) {
		report.Limits = []string{"This node is only a controller; ask the brokers about consumers, disks and look-ups."}
	} else {
		report.Gaps = []string{err.Error()}
	}
	return report, nil
}

var (
	errNotReady = errors.New("the broker is starting or stopping")
	errNoBroker = errors.New("this node is only a controller; ask a broker")
)

// examineBroker lets its calls take turns, so that they never add up to more than one reader of the disks.
func (p *Port) examineBroker(ctx context.Context, q why.Question) (*why.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	p.explaining.Lock()
	defer p.explaining.Unlock()
	if !p.o.Health.Ready() {
		if trouble := p.o.Health.Trouble(); trouble != "" {
			return nil, fmt.Errorf("%w: %s", errNotReady, trouble)
		}
		return nil, fmt.Errorf("%w; /ready shows its progress", errNotReady)
	}
	n := p.node.Load()
	if n == nil {
		return nil, errNoBroker
	}
	return why.Running(ctx, why.Node{ID: n.ID, FS: n.FS, Now: time.Now(), Image: n.Image(), Dirs: n.Dirs,
		Replicas: n.Replicas, Groups: n.Groups, Transactions: n.Transactions, Incidents: n.Incidents(),
		Memory: p.o.Memory, CleanerOff: n.CleanerOff(), ReadOnly: n.ReadOnly, Quorum: p.quorumStatus()}, q)
}

// answerWhy sends a why.Report as JSON. It names users and their addresses, so other machines need the token.
func (p *Port) answerWhy(w http.ResponseWriter, r *http.Request) {
	if !p.admit(w, r, "") {
		return
	}
	if peer, _ := netip.ParseAddrPort(r.RemoteAddr); !peer.Addr().IsLoopback() && p.o.TokenFile == "" {
		http.Error(w, "ask from the broker's own machine, or set "+tokenKey, http.StatusForbidden)
		return
	}
	q, err := why.ParseQuestion(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch report, err := p.explain(r.Context(), q); {
	case errors.Is(err, why.ErrNotFound):
		http.Error(w, err.Error(), http.StatusNotFound)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(report) // fails only if the client has left
	}
}
