package cluster

import "time"

// traffic is a bit set of the kinds of traffic on a link.
type traffic int

const (
	toBroker     traffic = 1 << iota // connections from the source node to the broker, with their responses
	toController                     // connections from the source node to the controller
	outgoing                         // all bytes that the source node writes, on any connection
)

// Block stalls the connections that a node opens to the other nodes. Connections that they open to it keep working.
func (c *Cluster) Block(from *Node, to ...*Node) { c.hold(toBroker|toController, from, to) }

// BlockIncoming stalls the connections that other nodes open to a node. Its own and those of clients keep working.
func (c *Cluster) BlockIncoming(to *Node) {
	for _, from := range c.Nodes() {
		c.Block(from, to)
	}
}

// BlockQuorum is Block for the controllers' listeners alone.
func (c *Cluster) BlockQuorum(from *Node, to ...*Node) { c.hold(toController, from, to) }

// BlockReplication is Block for the brokers' listeners alone.
func (c *Cluster) BlockReplication(from *Node, to ...*Node) { c.hold(toBroker, from, to) }

// BlockOutgoing holds back a node's requests and responses. It still receives what the other nodes send.
func (c *Cluster) BlockOutgoing(from *Node, to ...*Node) { c.hold(outgoing, from, to) }

func (c *Cluster) hold(held traffic, from *Node, to []*Node) {
	for _, n := range without(to, from) {
		c.env.hold(held, from, n)
	}
}

// Isolate partitions a node from all others, in both directions. Clients still reach it.
func (c *Cluster) Isolate(n *Node) {
	for _, other := range c.Nodes() {
		c.Block(n, other)
		c.Block(other, n)
	}
}

// Heal ends all network partitions. The bytes that they held back are delivered, as TCP does after lost packets, so
// nodes also meet stale requests and responses.
func (c *Cluster) Heal() { c.env.heal() }

// SetRoundTrip delays the traffic between the nodes. A simulation also delays that of the clients.
func (c *Cluster) SetRoundTrip(d time.Duration) { c.env.setLatency(d / 2) }

// LastSent returns the last bytes that one node has written to another. Usually they are one request. The first
// call starts the recording.
func (c *Cluster) LastSent(from, to *Node) []byte { return c.env.lastSent(from, to) }
