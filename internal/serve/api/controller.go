package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// sharedKeys are the APIs, besides the forwardable ones, that a controller's listener answers like a broker's.
var sharedKeys = []kmsg.Key{kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.DescribeACLs, kmsg.DescribeConfigs,
	kmsg.SASLAuthenticate, kmsg.DescribeDelegationToken, kmsg.DescribeUserSCRAMCredentials}

// listenerHandlers returns the APIs of a broker's or of a controller's listener.
func (a *API) listenerHandlers() []handler {
	if !a.onController() {
		return a.withForwarding(slices.Clone(handlers))
	}
	shared := slices.DeleteFunc(slices.Clone(handlers), func(h handler) bool {
		return !isForwardable(h.Key) && !slices.Contains(sharedKeys, kmsg.Key(h.Key))
	})
	return append(shared,
		immediate(1, 4, 18, (*API).fetchMetadata),
		immediate(56, 2, 3, (*API).alterPartition),
		deferred(58, 0, 0, (*API).envelope),
		immediate(59, 0, 1, (*API).fetchSnapshot),
		immediate(60, 0, 2, (*API).describeControllers),
		immediate(62, 0, 4, (*API).brokerRegistration),
		immediate(63, 0, 2, (*API).brokerHeartbeat),
		immediate(67, 0, 0, (*API).allocateProducerIDs),
		immediate(73, 0, 0, (*API).assignReplicasToDirs),
		immediate(80, 0, 1, (*API).changeVoters),
		immediate(81, 0, 0, (*API).changeVoters),
	)
}

func (a *API) onController() bool { return a.Profile == protocol.Controller }

// inCluster reports whether there may be other brokers.
func (a *API) inCluster() bool { return a.Forwarder != nil || a.Leader != nil }

// admitBroker requires the rights of a broker, and exempts the request from quotas. clusterID may be nil.
func (a *API) admitBroker(c *call, clusterID *string) error {
	if !a.allowed(c, auth.ClusterAction, auth.Cluster) {
		return kerr.ClusterAuthorizationFailed
	}
	c.exempt()
	if clusterID != nil && *clusterID != a.ClusterID {
		return kerr.InconsistentClusterID
	}
	return nil
}

// askAsBroker decides a command that only brokers may send. It returns the result and the error code.
func askAsBroker[R any](a *API, c *call, cmd controller.Command) (result R, code int16) {
	err := a.admitBroker(c, nil)
	if err == nil {
		result, err = quorum.Ask[R](c.ctx, a.Metadata, cmd, c.caller.Principal)
	}
	return result, a.failed(c, err)
}

// controllerEndpoint returns this controller's address on the listener of a request.
func (a *API) controllerEndpoint(c *call) metadata.Endpoint {
	for registered := range a.Metadata.Image().Controllers() {
		for _, e := range registered.Endpoints {
			if registered.ID == a.NodeID && e.Name == c.caller.Listener {
				return e
			}
		}
	}
	return metadata.Endpoint{}
}

// directoryIDs keeps nil apart from an empty list, which lifts a cordon.
func directoryIDs(list [][16]byte) []kafka.UUID {
	if list == nil {
		return nil
	}
	ids := make([]kafka.UUID, len(list))
	for i, id := range list {
		ids[i] = id
	}
	return ids
}
