// Package peercheck tries a node's settings against the other nodes of its cluster, during a dry run of startup.
//
// A peer that rejects the settings is a failure. One that is down or still starting proves nothing, and is only
// reported. No request changes anything or carries the node's id as a replica, because the node itself may be running.
//
// A target is one listener of a peer, and a probe is the result of connecting to it. A channel holds the settings for
// connections to either the controllers or the brokers. Inbound refers to the peers' connections to this node.
package peercheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// The check changes nothing on the peers, but they log and count a rejected login. To test inbound connections, the
// check asks each peer which settings it connects with, and tests those against this node's listeners. This test has
// gaps: Kafka does not support the request, and no peer reports a password, or a Kerberos or OAuth principal. A
// dedicated controller cannot ask the brokers at all.

// ErrRejected means that the node could not work with its peers.
var ErrRejected = errors.New("the node cannot work with its peers")

// Status is the outcome of trying a peer. The values are documented output.
type Status string

// NotReached includes a peer that responds, but cannot verify the node's credentials yet. Warning applies only to
// the node's own listeners.
const (
	Accepted   Status = "accepted"
	Rejected   Status = "rejected"
	NotReached Status = "not reached"
	Warning    Status = "warning"
)

// Result describes one listener of a peer.
type Result struct {
	Peer    string // such as "voter 1" or "broker 2"
	Address string
	Status  Status
	Reason  string // empty if the peer accepts the node
	Setting string // the configs to check, if any
}

func (r Result) String() string {
	text := r.Peer + " at " + r.Address
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	if r.Setting != "" {
		text += " Check " + r.Setting + "."
	}
	return text
}

// Options describe the node.
type Options struct {
	Config    *config.Node
	Listeners *listeners.Set
	ACLs      *auth.Settings // nil without an authorizer
	ClusterID string         // empty if the node has none yet

	// ControllerDialer is nil on a sole voter, and BrokerDialer on a node without the broker role.
	ControllerDialer, BrokerDialer *peer.Dialer
	// StoredVoters holds the voters' addresses from the node's metadata log, by id.
	StoredVoters map[int32]string
	// Image is the node's copy of the metadata. Unless it is UpToDate, FetchImage may be set to get the cluster's.
	Image      *metadata.Image
	UpToDate   bool
	FetchImage func(context.Context) (*metadata.Image, error)
	// IsOwnController reports whether an address belongs to this node's controller.
	IsOwnController func(address string) bool

	Connect Connector
	Timeout time.Duration // limits each step
	// Skip records a check that could not be made.
	Skip func(what, why string)
}

// checker holds the state of one run.
type checker struct {
	Options
	self int32
}

// Run tries the controllers, the brokers, and then the node's own listeners. If any result is Rejected, the error
// wraps ErrRejected and lists the reasons. If Run fetches the metadata, it updates o.Image and o.UpToDate.
func Run(ctx context.Context, o *Options) (results []Result, err error) {
	c := &checker{Options: *o, self: o.Config.Broker().NodeID}
	var controllers, brokers []probe
	if o.ControllerDialer != nil {
		controllers = c.probeAll(ctx, c.controllerTargets())
		c.refreshImage(ctx, controllers)
		o.Image = c.Image
		o.UpToDate = c.UpToDate
	}
	if o.BrokerDialer != nil {
		brokers = c.probeAll(ctx, c.brokerTargets())
	}
	if o.ControllerDialer != nil {
		controllers = c.compareWithQuorum(ctx, controllers, brokers)
	}
	clients := c.controllerClients(controllers, brokers)
	own := slices.Concat(c.probeSelf(ctx, clients), c.checkUnaskedBrokers(clients), c.probeSelf(ctx, brokers))
	for _, p := range slices.Concat(controllers, brokers, own) {
		result := p.result()
		results = append(results, result)
		if result.Status == Rejected && err == nil {
			err = fmt.Errorf("%w:\n  %s", ErrRejected, result)
		} else if result.Status == Rejected {
			err = fmt.Errorf("%w\n  %s", err, result)
		}
	}
	return results, err
}

// refreshImage fetches the current brokers, users and ACLs, which a new or stopped controller does not have.
func (c *checker) refreshImage(ctx context.Context, controllers []probe) {
	if c.FetchImage == nil || !slices.ContainsFunc(controllers, func(p probe) bool { return p.knowsLeader }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if image, err := c.FetchImage(ctx); err == nil {
		c.Image = image
		c.UpToDate = true
	} else {
		c.Skip("the brokers, users and ACLs that only the active controller knows", err.Error())
	}
}

func (c *checker) probeAll(ctx context.Context, targets []target) []probe {
	probes := make([]probe, len(targets))
	var running sync.WaitGroup
	for i, t := range targets {
		running.Go(func() { probes[i] = c.probe(ctx, t) })
	}
	running.Wait()
	return probes
}

func sortedIDs[V any](byID map[int32]V) []int32 { return slices.Sorted(maps.Keys(byID)) }
