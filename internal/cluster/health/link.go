package health

import (
	"cmp"
	"slices"
	"time"
)

// linkState says whether a peer can reach this broker. Each step sets it from what the broker has just learned:
//
//	the peer's call-back has failed                      failedOnce, or refusing if it failed in the last step too
//	the peer is slow                                     slow
//	its call-back has timed out, under suspicion         timingOut
//	it sends no report, and has stopped fetching         silent
//	it does not respond, under suspicion                 silent
//	anything else                                        reachable
//
// The first row that applies decides. While the broker's own heartbeats fail, only a failed call-back counts against a
// link. While its disk has a problem, all links count as reachable.
type linkState int

const (
	reachable  linkState = iota
	slow                 // the peer cannot be expected to fetch or to call back in time, so the link is not lost
	silent               // the peer may just as well be dead
	timingOut            // the peer is running, but either broker may just be slow
	failedOnce           // the peer could not connect
	refusing             // the peer could not connect twice in a row, which proves a broken link
)

// lost reports whether the peer seems unable to reach this broker.
func (s linkState) lost() bool { return s != reachable && s != slow }

// linkContext is what a broker knows about itself when it judges a link.
type linkContext struct {
	noController bool // see Input.NoController
	// suspicious means that the broker is unreachable already, or that its followers have stopped fetching. Without that,
	// a timeout says nothing about a link.
	suspicious bool
}

func (s linkState) next(p Peer, c linkContext) linkState {
	failed := p.Report != nil && p.Report.CallBackFailed
	timedOut := !p.Responded || p.Report != nil && p.Report.CallBackTimedOut
	switch {
	case failed && (s == failedOnce || s == refusing):
		return refusing
	case failed:
		return failedOnce
	case p.Slow:
		return slow
	case c.noController:
		return reachable
	case p.Report != nil && timedOut && c.suspicious:
		return timingOut
	case p.Report == nil && (p.Silent || timedOut && c.suspicious):
		return silent
	}
	return reachable
}

// link is the connection from a peer to this broker.
type link struct {
	state     linkState
	lostSince time.Time // zero unless the state is a lost one
}

// lostFor reports whether the link has been lost without interruption for at least d.
func (l link) lostFor(d time.Duration, now time.Time) bool {
	return l.state.lost() && now.Sub(l.lostSince) >= d
}

// nextLinks returns the links after a step.
func (n *Node) nextLinks(in Input) map[int32]link {
	if in.Disk != "" {
		return nil
	}
	c := linkContext{noController: in.NoController,
		suspicious: n.status.Problem == Unreachable && !n.status.Recovering || anySilent(in.Peers)}
	links := map[int32]link{}
	for id, p := range in.Peers {
		before := n.links[id]
		l := link{state: before.state.next(p, c)}
		if l.state.lost() {
			l.lostSince = cmp.Or(before.lostSince, in.Now)
		}
		links[id] = l
	}
	return links
}

func anySilent(peers map[int32]Peer) bool {
	for _, p := range peers {
		if p.Silent {
			return true
		}
	}
	return false
}

// reachability is what the links of all peers together show about this broker.
type reachability struct {
	suspected   bool // the call-backs of most brokers that were asked have failed or timed out
	brokenLink  bool // at least one broker is running but cannot reach this one
	unreachable bool // that is true for most of all brokers
}

// checkReachability counts the links. Only a refusing peer proves a broken link. A timeout proves nothing, so without
// that proof the peer has to stay unfenced for longer than a dead one would. A second peer must then agree, because one
// broken link does not show which end is at fault.
//
// The witnesses alone never decide that this broker is unreachable, because most of them may be in its own rack.
func (n *Node) checkReachability(in Input) reachability {
	var asked, inferred int
	count := map[linkState]int{}
	for id := range in.Peers {
		if in.OnlyWitnesses && !slices.Contains(in.Witnesses, id) {
			continue
		}
		l := n.links[id]
		asked++
		count[l.state]++
		if (l.state == silent || l.state == timingOut) && l.lostFor(n.FencedWithin, in.Now) {
			inferred++
		}
	}
	broken := count[refusing] + inferred
	reported := count[refusing] + count[failedOnce] + count[timingOut]
	unreachable := !in.OnlyWitnesses && 2*broken > asked && (count[refusing] > 0 || inferred > 1)
	return reachability{suspected: unreachable || 2*reported > asked, brokenLink: broken > 0, unreachable: unreachable}
}
