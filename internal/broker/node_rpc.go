package broker

import (
	"time"

	"tidemark/internal/broker/peercheck"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
)

// startNodeRPC lets a node send and serve node RPCs. The broker dialer is nil without the broker role.
func startNodeRPC(b *baseNode, clusterID string, cluster *quorum.Observer, brokers, controllers *peer.Dialer,
) *noderpc.Network {
	c := b.config()
	toBrokers := noderpc.Listener{Name: c.InterBrokerListenerName, Dialer: brokers}
	toControllers := noderpc.Listener{Name: c.ControllerListenerNames[0], Dialer: controllers}
	o := noderpc.Options{Mux: b.mux, ClusterID: clusterID, Image: cluster.Image, Voters: cluster.VoterAddresses,
		Brokers: toBrokers, Controllers: toControllers, Clock: time.Now, Logger: b.log}
	peercheck.Serve(o, b.listeners, func(voter int32, advertised string) []string {
		switch remote := settings.Controllers(c); {
		case cluster.KRaftVersion() > 0:
			return []string{advertised}
		case remote.Voters[voter] != "":
			return []string{remote.Voters[voter]}
		default: // the bootstrap servers need not include every voter
			return append([]string{advertised}, remote.Bootstrap...)
		}
	})
	n := noderpc.Connect(o)
	b.stops.call(closeWebUI, n.Stop) // a pending long poll would delay the shutdown of the controller's server
	b.stops.call(closeListeners, n.Close)
	return n
}
