package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// explainTimeout ends a diagnosis in time for its partial report to be sent.
const explainTimeout = idleTimeout / 2

// explain runs a diagnosis of the whole cluster, even while this node is not ready.
func (p *Port) explain(ctx context.Context, q why.Question) (*why.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	c := p.surveyor.TakeFor(ctx, survey.Scope{Group: q.Group})
	if q.Group != "" && c.Group(q.Group) == nil { // list all groups, so that the error can suggest a similar name
		c = p.surveyor.Take(ctx)
	}
	_, unready := p.examinedBroker()
	knowsOtherNodes := c.Image.Offset() >= 0 && len(c.Nodes) > 1
	if unready == nil || knowsOtherNodes {
		return why.DiagnoseCluster(ctx, p.o.Mux, c, q)
	}
	// The node has not joined its cluster yet. The quorum's state matters most while startup is waiting for it.
	status := p.quorumStatus()
	if status == nil || !q.ConcernsControllers() {
		return nil, unready
	}
	report := why.DiagnoseQuorum(*status, q)
	if errors.Is(unready, errNoBroker) {
		report.Limits = []string{"This node is only a controller, and knows of no broker yet."}
	} else if q.Area != why.Controllers {
		report.Gaps = []string{unready.Error()}
	}
	return report, nil
}

var (
	errNotReady = errors.New("the broker is starting or stopping")
	errNoBroker = errors.New("this node is only a controller, and knows of no broker yet")
)

func (p *Port) examinedBroker() (why.Node, error) {
	if !p.o.Health.Ready() {
		if reason := p.o.Health.NotReadyReason(); reason != "" {
			return why.Node{}, fmt.Errorf("%w: %s", errNotReady, reason)
		}
		return why.Node{}, fmt.Errorf("%w; /ready shows its progress", errNotReady)
	}
	n := p.node.Load()
	if n == nil {
		return why.Node{}, errNoBroker
	}
	return why.Node{ID: n.ID, FS: n.FS, Now: time.Now(), Image: n.Image(), Dirs: n.Dirs, Replicas: n.Replicas,
		Transactions: n.Transactions, Memory: p.o.Memory, CleanerOff: n.CleanerOff(), ReadOnly: n.ReadOnly}, nil
}

// serveWhy sends a why.Report as JSON. It lists users and their addresses, so other machines need the token, and
// with an authorizer everyone does.
func (p *Port) serveWhy(w http.ResponseWriter, r *http.Request) {
	if p.hidesNames() {
		http.Error(w, "the report names topics, groups and users, which needs a token because the node has an "+
			"authorizer: set "+tokenKey+", restart the node, and pass that file as --token-file. Until then, "+
			"tidemark why --bootstrap-server checks what a client can see", http.StatusForbidden)
		return
	}
	if !p.admit(w, r, "") {
		return
	}
	if peer, _ := netip.ParseAddrPort(r.RemoteAddr); !peer.Addr().IsLoopback() && p.o.TokenFile == "" {
		http.Error(w, "connect from the broker's own machine, or set "+tokenKey, http.StatusForbidden)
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
		_ = json.NewEncoder(w).Encode(report) // fails only if the client has disconnected
	}
}
