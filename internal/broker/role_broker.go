package broker

import (
	"cmp"
	"context"
	"errors"

	"tidemark/internal/broker/control"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// brokerRole is a broker of a cluster whose controllers are other nodes.
type brokerRole struct {
	*baseNode
	// Set by check.
	broker      *clusterBroker
	port        *admin.Port
	controllers lifecycle.Controllers
	expected    *metadata.Image // the metadata of the cluster, until the directories are claimed
}

func (r *brokerRole) configure(p *process) (_ *baseNode, err error) {
	r.baseNode, err = newBaseNode(p, r.baseOptions(p))
	return r.baseNode, err
}

func (r *brokerRole) baseOptions(p *process) baseOptions {
	return baseOptions{properties: p.properties(), servesClients: true, usesTiers: true, failure: brokerFailure,
		users:  func() *metadata.Image { return r.broker.observer.Image() },
		secret: func() []byte { return r.broker.dirs.secret() }}
}

func (r *brokerRole) check(ctx context.Context) error { return r.checkToJoin(ctx, false) }

// checkToJoin is the check phase of a broker, or with stayFenced of a standby. It fetches the cluster's metadata into
// memory, and checks the configs and the directories against it.
func (r *brokerRole) checkToJoin(ctx context.Context, stayFenced bool) (err error) {
	r.broker, err = newClusterBroker(r.baseNode,
		lifecycle.Options{Incarnation: ids.OwnIncarnation(), StayFenced: stayFenced,
			Controllers: func() []string { return lifecycle.ControllerAddresses(r.config()) }})
	if err != nil {
		return err
	}
	if err := r.broker.dirs.CheckForBroker(); err != nil {
		return err
	}
	// The admin port is open while the broker waits for its controllers.
	if r.port, err = openAdminPort(ctx, r.baseNode, r.broker.dirs, r.broker.lifecycle, ""); err != nil {
		return err
	}
	if err := r.findControllers(ctx); err != nil {
		return err
	}
	if r.expected, err = r.previewCluster(ctx); err != nil {
		return err
	}
	if err := r.broker.check(ctx, r.expected); err != nil {
		return err
	}
	if !stayFenced {
		control.WarnOfStoredMinISR(r.log, r.settings.Static(), r.expected)
	}
	if len(r.opts.FirstUsers) > 0 {
		r.log.Warn("a broker that joins a cluster creates no SCRAM users; add them with kafka-configs")
	}
	return nil
}

// findControllers prepares the connections to the controllers. It asks them for the cluster id if none is known.
func (r *brokerRole) findControllers(ctx context.Context) error {
	if len(r.config().ControllerListenerNames) == 0 {
		return errors.New("controller.listener.names is empty: set it to the name of the controller listener, such " +
			"as CONTROLLER")
	}
	dialer, err := r.listeners.ControllerDialer()
	if err != nil {
		return err
	}
	r.controllers = lifecycle.Controllers{Settings: r.settings, Dialer: dialer, Timeout: r.controllerTimeout, Fail: r.fail,
		Log: r.log}
	if r.broker.dirs.ClusterID() != "" {
		return nil
	}
	id, err := r.controllers.FindClusterID(ctx, func() error {
		image, err := r.previewCluster(ctx)
		if err != nil {
			return err
		}
		return r.broker.lifecycle.CheckCluster(image)
	})
	r.broker.dirs.SetClusterID(id)
	return err
}

// previewCluster fetches the metadata from the controllers into memory.
func (r *brokerRole) previewCluster(ctx context.Context) (*metadata.Image, error) {
	dirs := r.broker.dirs
	o, err := quorumOptions(r.baseNode, dirs)
	if err != nil {
		return nil, err
	}
	image, err := r.controllers.Preview(ctx, dirs.ClusterID(), o)
	if errors.Is(err, quorum.ErrVoter) {
		return nil, dirs.Refuse("a broker without the controller role cannot use them: %w", err)
	}
	return image, err
}

func (r *brokerRole) start(ctx context.Context) error {
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	if err := r.broker.register(ctx, serviceOptions{clientView: r.broker.observer}); err != nil {
		return err
	}
	if err := r.broker.load(ctx); err != nil {
		return err
	}
	return r.broker.serve(ctx)
}

// catchUp claims the directories, and fetches the metadata log to disk until it has caught up.
func (r *brokerRole) catchUp(ctx context.Context) error {
	dirs := r.broker.dirs
	expected := r.expected
	r.expected = nil
	if err := dirs.Claim(expected); err != nil {
		return err
	}
	o, err := quorumOptions(r.baseNode, dirs)
	if err != nil {
		return err
	}
	observer, err := r.controllers.StartObserver(dirs.ClusterID(), o)
	if err != nil {
		return err
	}
	scheduleSnapshots(r.baseNode, observer.MaybeSnapshot)
	rpc := startNodeRPC(r.baseNode, dirs.ClusterID(), observer, r.broker.peers.Dialer, r.controllers.Dialer)
	r.broker.followMetadata(observer, observer.TakeStoredImage(), rpc)
	r.port.AttachMetadata(observer.Image)
	if err := r.broker.lifecycle.CatchUp(ctx); err != nil {
		return err
	}
	dirs.FitBootstrap(observer.Image())
	r.acls.Follow(observer)
	observer.Subscribe(r.revoker.follow)
	r.controllers.PrefetchCredentials(observer)
	return nil
}

// dryRun continues even if no controller has responded. It then uses the metadata on this node's disk, and returns that
// error unless it finds another one.
func (r *brokerRole) dryRun(ctx context.Context, checkErr error) error {
	if errors.Is(checkErr, lifecycle.ErrNoController) {
		r.dry.Skip("whether the broker is compatible with the cluster",
			"no controller has responded; the other checks used this node's "+
				"copy of the metadata")
		r.expected, _ = metalog.ReadImage(r.opts.FS, r.broker.dirs.MetadataDir().Path) // a partial image is acceptable
		if err := r.broker.checkSettings(ctx, r.expected); err != nil {
			return err
		}
	} else if checkErr != nil {
		return checkErr
	}
	r.broker.skipRegistration()
	peers := peercheck.Options{ClusterID: r.broker.dirs.ClusterID(), Image: r.expected, UpToDate: checkErr == nil,
		ControllerDialer: r.controllers.Dialer, BrokerDialer: r.broker.peers.Dialer}
	return r.checkPeers(ctx, peers, cmp.Or(dryRunService(ctx, r.baseNode, r.broker.dirs, r.expected), checkErr))
}

func (r *brokerRole) adminPort() *admin.Port { return r.port }

func (r *brokerRole) becomeReady() { r.broker.becomeReady(r.port, false) }
