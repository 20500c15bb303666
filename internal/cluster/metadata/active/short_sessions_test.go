package active

import (
	"context"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// passTicks lets tenths of a second go by, in which some brokers send heartbeats that offer a short session.
func (n *node) passTicks(ticks int, alive ...int32) {
	for range ticks {
		n.millis.Add(100)
		must.Succeed(n.t, n.Tick(n.t.Context()))
		for _, id := range alive {
			h := n.heartbeatOf(id)
			h.ShortSession = true
			must.Succeed(n.t, n.submit(h))
		}
	}
}

func TestShortSessions(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*node)
		ticks  int // for which broker 3 may then be silent
	}{
		"silent broker":      {func(*node) {}, 20},
		"no offer":           {func(n *node) { must.Succeed(t, n.submit(n.heartbeatOf(3))) }, 90},
		"configured timeout": {func(n *node) { n.opts.FastFailover = false }, 90},
		"Kafka voter":        {func(n *node) { n.change(2, func(p *Peer) { p.Java = true }) }, 90},
		"paused controller":  {func(n *node) { n.millis.Add(3000) }, 21},
		"all brokers silent": {func(n *node) { n.passTicks(50) }, 21},
		"late heartbeat":     {func(n *node) { n.passTicks(11, 1, 2); n.passTicks(1, 3) }, 39},
		"late long ago":      {func(n *node) { n.passTicks(11, 1, 2); n.passTicks(610, 1, 2, 3) }, 20},
		"new leader":         {func(n *node) { n.elect(); n.opts.FastFailover = true }, 90},
		"new leader, silent voter": {func(n *node) {
			n.change(3, func(p *Peer) { p.FastFailover = true })
			n.elect()
			n.opts.FastFailover = true
		}, 5},
		"all brokers silent, most of them after writes with acks=1": {func(n *node) {
			n.passTicks(2, 3)
			must.Succeed(t, n.submit(n.heartbeatOf(1)), n.submit(n.heartbeatOf(2)))
			n.passTicks(50)
		}, 21},
		"most brokers have Kafka's heartbeat interval": {func(n *node) {
			for range 3 {
				must.Succeed(t, n.submit(n.heartbeatOf(1)), n.submit(n.heartbeatOf(2)))
				n.passTicks(19, 3)
			}
		}, 20},
		"slow response": {func(n *node) {
			n.confirming = func(context.Context) error { n.confirming = nil; n.passTicks(40, 1, 2); return nil }
			n.passTicks(1, 3)
		}, 20},
		"most responses are slow": {func(n *node) {
			waitLong := func(context.Context) error { n.confirming = nil; n.passTicks(40); return nil }
			n.confirming = func(context.Context) error { n.confirming = waitLong; n.passTicks(1, 2); return nil }
			n.passTicks(1, 1)
		}, 20},
	} {
		n := newNode(t, vfs.NewMem(), 2, 3)
		n.opts.FastFailover = true
		n.serve(1, 2, 3)
		n.passTicks(30, 1, 2, 3)
		c.before(n)
		n.passTicks(c.ticks, 1, 2)
		n.expectFenced(name)
		n.passTicks(1, 1, 2)
		n.expectFenced(name+", a tick later", 3)
	}
}

func TestBrokerThatHasShutDownDoesNotCountAsInterrupted(t *testing.T) {
	n := newNode(t, vfs.NewMem(), 2, 3)
	n.opts.FastFailover = true
	n.serve(1, 2, 3)
	n.passTicks(30, 1, 2, 3)
	last := n.heartbeatOf(2)
	last.WantShutdown = true
	must.Succeed(t, n.submit(last))
	n.passTicks(21, 1)
	if !n.Image().Broker(3).Fenced {
		t.Error("broker 3 is not fenced")
	}
}
