// Package health decides whether a node can serve, and which replicas it gives up if it cannot. [Disk] judges one log
// directory, and [Node] combines that with the reports of the other brokers. Neither has a clock, a goroutine or any
// I/O; lifecycle.Watchdog supplies their input and carries out their decisions.
//
// A broker steps aside by giving up the replicas that others can take over. It resigns a replica by leaving its ISR,
// and withdraws it by neither serving nor fetching it. A probe is a test write to a directory. A call-back is a
// connection that another broker opens to this one on request, to show whether this one can be reached.
package health

import (
	"context"
	"sync"
	"time"

	"tidemark/internal/base/await"
)

// Problem is the reason why a node cannot serve, or "". The values are metric labels and part of the node RPCs.
type Problem string

// The problems.
const (
	HungDisk    Problem = "hung_disk"
	SlowDisk    Problem = "slow_disk"
	CutOff      Problem = "cut_off"
	FullDisk    Problem = "full_disk"
	Unreachable Problem = "unreachable"
)

// Problems lists all problems. A node that has several reports the first.
var Problems = []Problem{HungDisk, SlowDisk, CutOff, FullDisk, Unreachable}

var descriptions = map[Problem]string{
	HungDisk:    "its disk is hung",
	SlowDisk:    "its disk is hung or very slow",
	CutOff:      "it cannot reach the active controller, which has fenced it",
	FullDisk:    "its disk is full",
	Unreachable: "its followers cannot reach it",
}

// Describe returns a clause such as "its disk is full".
func (p Problem) Describe() string {
	if text, known := descriptions[p]; known {
		return text
	}
	return string(p) // from a newer release
}

// Stalls reports whether disk I/O, and any lock that is held during it, may block for a long time.
func (p Problem) Stalls() bool { return p == HungDisk || p == SlowDisk }

// Status is the health of a node. The zero value is healthy.
type Status struct {
	Problem Problem `json:"Problem"`
	Dir     string  `json:"Dir"` // the affected directory, if any
	// Aside means that the broker has given up replicas because of the problem.
	Aside bool `json:"Aside"`
	// Recovering means that the problem has ended. The broker rejoins its ISRs, but avoids leadership for a while.
	Recovering bool `json:"Recovering"`
	// Partial means that the broker has log directories that the problem does not affect.
	Partial bool `json:"Partial"`
	// Kept counts the affected replicas that stay in service, because too few healthy replicas could take over,
	// or because those lack acknowledged records.
	Kept int `json:"Kept"`
	// StepAsides counts how often the broker has stepped aside since startup.
	StepAsides int64 `json:"StepAsides"`
}

// Stalled reports whether a disk is hung or slow now.
func (s Status) Stalled() bool { return s.Problem.Stalls() && !s.Recovering }

// NotReadyReason returns why clients should avoid the node, or "". A node that is merely slow or full stays ready
// unless others have taken over, or else a load balancer could drop all nodes at once.
func (s Status) NotReadyReason() string {
	switch {
	case s.Partial, s.Recovering:
	case s.Aside:
		return "stepped aside because " + s.Problem.Describe()
	case s.Problem == HungDisk, s.Problem == CutOff:
		return s.Problem.Describe()
	}
	return ""
}

// Warnings returns a line about the affected directory, if there is one.
func (s Status) Warnings() []string {
	if s.Dir == "" || s.Recovering {
		return nil
	}
	return []string{s.Dir + ": " + s.Problem.Describe()}
}

// Verdict publishes the current [Status] of a node. It never waits for a disk. A nil Verdict is always healthy.
type Verdict struct {
	status await.Value[Status]
	peers  sync.Map // a peerStatus for each node
}

type peerStatus struct {
	Status
	received time.Time
}

// peerStatusLife is several times the interval between the requests of a node that has a problem.
const peerStatusLife = 5 * time.Second

// SetPeer records the status that another node has sent.
func (v *Verdict) SetPeer(node int32, s Status, now time.Time) {
	v.peers.Store(node, peerStatus{s, now})
}

// Peer returns the status that another node has sent recently, if any.
func (v *Verdict) Peer(node int32, now time.Time) Status {
	if v != nil {
		if p, found := v.peers.Load(node); found && now.Sub(p.(peerStatus).received) < peerStatusLife {
			return p.(peerStatus).Status
		}
	}
	return Status{}
}

// Set replaces the status.
func (v *Verdict) Set(s Status) { v.status.Set(s) }

// Status returns the current status.
func (v *Verdict) Status() Status {
	if v == nil {
		return Status{}
	}
	return v.status.Get()
}

// UntilStalled returns a context that is also canceled as soon as a disk is hung or slow.
func (v *Verdict) UntilStalled(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if v.Status().Stalled() {
		cancel()
	} else if v != nil {
		go func() {
			defer cancel()
			_, _ = v.status.Await(ctx, Status.Stalled)
		}()
	}
	return ctx, cancel
}
