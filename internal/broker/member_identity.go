package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/ownership"
)

// findControllers prepares the connections to the controllers. It asks them for the cluster id if none is known.
func (b *Broker) findControllers(ctx context.Context) (err error) {
	if len(b.config().ControllerListenerNames) == 0 {
		return errors.New("controller.listener.names is empty: name the listener of the controllers, such as CONTROLLER")
	}
	if b.member.controllers, err = b.listeners.ControllerDialer(); err != nil {
		return err
	}
	if b.clusterID() != "" {
		return nil
	}
	id, err := b.findClusterID(ctx)
	b.owned.SetClusterID(id)
	return err
}

func (b *Broker) controllerAddresses() []string {
	if b.control != nil {
		return []string{hostPort(b.listeners.Controller()[0].Advertised)}
	}
	r := b.remote()
	if len(r.Bootstrap) > 0 {
		return r.Bootstrap
	}
	return slices.Sorted(maps.Values(r.Voters))
}

// findClusterID asks the controllers in turn until one answers.
func (b *Broker) findClusterID(ctx context.Context) (string, error) {
	limited, cancel := context.WithTimeout(ctx, b.config().Member.RegistrationTimeout)
	defer cancel()
	addresses := b.controllerAddresses()
	var last error
	for try := 0; ; try++ {
		id, err := b.askClusterID(limited, addresses[try%len(addresses)])
		if err == nil || errors.Is(err, errNoClusterID) {
			return id, err
		}
		if last == nil {
			b.log.Warn("waiting for a controller", "error", err)
		}
		if last == nil || limited.Err() == nil {
			last = err
		}
		if !await.Sleep(limited, controllerRetry) {
			return "", b.noController(ctx, last)
		}
	}
}

var errNoClusterID = errors.New("cannot format the new log directories")

func (b *Broker) askClusterID(ctx context.Context, address string) (string, error) {
	const controllerEndpoints = 2
	conn := b.member.controllers.To(address, b.config().Member.SessionTimeout)
	defer conn.Close()
	request := kmsg.NewPtrDescribeClusterRequest()
	request.EndpointType = controllerEndpoints
	answer, err := conn.Request(ctx, request)
	if err != nil {
		return "", err
	}
	cluster := answer.(*kmsg.DescribeClusterResponse)
	switch err := kerr.ErrorForCode(cluster.ErrorCode); {
	case errors.Is(err, kerr.MismatchedEndpointType):
		return "", fmt.Errorf("%w: %s is a broker; controller.quorum.bootstrap.servers needs the addresses of the "+
			"controllers", errNoClusterID, address)
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return "", fmt.Errorf("%w: controller %s names its cluster only to users with the right to alter it; run: %s",
			errNoClusterID, address, ownership.FormatCommand("ID"))
	case err != nil:
		return "", fmt.Errorf("controller %s: %w", address, err)
	}
	for _, c := range cluster.Brokers {
		if c.NodeID == b.config().NodeID {
			return "", fmt.Errorf("%w: node.id %d belongs to a voter of the controller quorum; choose an id that this "+
				"command does not list: tidemark kafka-metadata-quorum --bootstrap-server HOST:PORT describe "+
				"--replication", errNoClusterID, c.NodeID)
		}
	}
	return cluster.ClusterID, nil
}
