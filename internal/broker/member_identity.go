package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/human/shell"
	"tidemark/internal/storage/layout"
)

// checkMemberDirectories accepts log directories that are all new or all formatted for this node. An empty directory
// among formatted ones may be the mount point of a disk that is not mounted.
func (b *Broker) checkMemberDirectories(context.Context) error {
	if err := b.checkNodeID(); err != nil {
		return err
	}
	home, err := b.metadataDirectory()
	if err != nil {
		return err
	}
	if home.Err != nil {
		return b.refuse("log directory %s, which holds the metadata log, cannot be used: %v; repair it, or remove it "+
			"from log.dirs", home.Path, home.Err)
	}
	folders, err := b.dirs.Folders()
	if err != nil {
		return err
	}
	_, err = b.opts.FS.Stat(filepath.Join(home.Path, layout.MetadataFolder))
	m, formatted := b.dirs.Identity()
	if !formatted && len(folders) == 0 && err != nil {
		return nil
	}
	if !formatted {
		m.ClusterID = "ID"
	}
	for _, d := range b.dirs.Directories() {
		if d.Err == nil && (!d.Formatted || d.IdentityErr != nil) {
			return b.refuseUnformatted(d.Path, m.ClusterID)
		}
	}
	return nil
}

func (b *Broker) refuseUnformatted(path, clusterID string) error {
	return b.refuse("%s has no usable meta.properties. If its disk is not mounted, mount it. Otherwise run: %s", path,
		formatCommand(clusterID))
}

func formatCommand(clusterID string) string {
	return "tidemark kafka-storage format --ignore-formatted --cluster-id " + shell.Quote(clusterID) + " --config FILE"
}

// findControllers prepares the connections to the controllers. It asks them for the cluster id if none is known.
func (b *Broker) findControllers(ctx context.Context) (err error) {
	if len(b.config().ControllerListenerNames) == 0 {
		return errors.New("controller.listener.names is empty: name the listener of the controllers, such as CONTROLLER")
	}
	if b.member.controllers, err = b.listeners.ControllerDialer(); err != nil {
		return err
	}
	if b.clusterID() == "" {
		b.opts.ClusterID, err = b.findClusterID(ctx)
	}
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
			errNoClusterID, address, formatCommand("ID"))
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
