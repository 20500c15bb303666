package broker

import (
	"context"
	"fmt"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/settings"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// storedConfigsInterval is how often a broker that waits for a change of its stored configs looks for one.
const storedConfigsInterval = time.Second

// combinedRole is a node in combined mode: both controller and broker. The broker behaves like any other, except that
// it gets its images from the controller in its process.
type combinedRole struct {
	*baseNode
	// Set by check.
	broker  *clusterBroker
	control *clusterController
	port    *admin.Port
}

func (r *combinedRole) configure(p *process) (_ *baseNode, err error) {
	p.applyClusterDefaults()
	r.baseNode, err = newBaseNode(p, baseOptions{properties: p.propertiesWithDefaultID(), servesClients: true,
		opensController: true,
		usesTiers:       true, decidesChanges: true, failure: brokerFailure,
		users:  func() *metadata.Image { return r.control.users.Image() },
		secret: func() []byte { return r.broker.dirs.secret() }})
	return r.baseNode, err
}

func (r *combinedRole) check(ctx context.Context) (err error) {
	r.control = newClusterController(r.baseNode)
	r.broker, err = newClusterBroker(r.baseNode, lifecycle.Options{Incarnation: r.control.incarnation,
		AllowFastFailover: func(allowed bool) { r.control.controller.Node().AllowFastFailover(allowed) },
		LocalController:   r.control,
		Controllers:       func() []string { return []string{r.listeners.Controller()[0].Advertised.Address()} }})
	if err != nil {
		return err
	}
	dirs := r.broker.dirs
	if err := r.control.preview(ctx, dirs, true); err != nil {
		return err
	}
	if err := r.listeners.OpenController(ctx); err != nil {
		return err
	}
	if r.port, err = openAdminPort(ctx, r.baseNode, dirs, r.control.health(r.broker.lifecycle), ""); err != nil {
		return err
	}
	if err := r.checkLocalMetadata(ctx, r.control.found.Image); err != nil {
		return err
	}
	return r.control.connectToPeers(ctx)
}

// checkLocalMetadata checks the metadata on this node's disk. With several voters it skips whatever they may have
// changed since, because a node that refused to start would never receive those changes.
func (r *combinedRole) checkLocalMetadata(ctx context.Context, found *metadata.Image) error {
	// The other brokers may be using features that this node's broker lacks.
	if err := r.broker.lifecycle.CheckFeatures(found); err != nil && r.control.knowsFeatures() {
		return fmt.Errorf("%w\nthat needs a controller, so run this node with Kafka or with process.roles=controller "+
			"meanwhile", err)
	}
	if !r.control.found.Alone {
		return r.broker.checkSettings(ctx, found)
	}
	if err := r.broker.dirs.CheckStraysOfController(found); err != nil {
		return err
	}
	return r.broker.check(ctx, found)
}

// checkLatestMetadata runs the checks that checkLocalMetadata skipped.
func (r *combinedRole) checkLatestMetadata(image, lastSeen *metadata.Image) error {
	if err := r.broker.dirs.CheckStraysOfVoter(image, lastSeen); err != nil {
		return err
	}
	return r.broker.checkAgain(image)
}

func (r *combinedRole) start(ctx context.Context) error {
	lastSeen, err := r.control.start(ctx, r.port, r.broker.peers.Dialer)
	if err != nil {
		return err
	}
	node := r.control.controller.Node()
	dirs := r.broker.dirs
	r.broker.voter = node
	relay := node.Relay()
	r.broker.followMetadata(relay, lastSeen, r.control.rpc)
	if err := r.broker.lifecycle.CatchUp(ctx); err != nil {
		return err
	}
	if err := r.awaitUsableConfigs(ctx, relay.Image); err != nil {
		return err
	}
	if !r.control.found.Alone {
		if err := r.checkLatestMetadata(relay.Image(), lastSeen); err != nil {
			return err
		}
	}
	if err := r.broker.register(ctx, serviceOptions{clientView: relay}); err != nil {
		return err
	}
	// The directory has a new id if one of its logs has lost records. Kafka identifies a dynamic voter by that id.
	node.SetDirectoryID(dirs.MetadataDir().ID)
	if err := r.broker.load(ctx); err != nil {
		return err
	}
	return r.broker.serve(ctx)
}

// awaitUsableConfigs holds back the broker while stored configs keep its listeners from being secured. The controller
// keeps running, so that the configs can be deleted.
func (r *combinedRole) awaitUsableConfigs(ctx context.Context, image func() *metadata.Image) error {
	defer r.control.waiting.Store(nil)
	for {
		checked := image()
		r.settings.Apply(checked)
		err := r.listeners.CheckStored()
		if err == nil {
			return nil
		}
		r.log.Error("the broker cannot start until its stored configs are corrected; the controller keeps running",
			"error", err)
		r.control.waiting.Store(new("the broker cannot use its stored dynamic configs; its log says how to delete them"))
		for settings.SameDynamicConfigs(checked, image(), r.config().NodeID) {
			if !await.Sleep(ctx, storedConfigsInterval) {
				return ctx.Err()
			}
		}
	}
}

func (r *combinedRole) dryRun(ctx context.Context, checkErr error) error {
	if checkErr != nil {
		return checkErr
	}
	found := r.control.found
	r.control.dryRun()
	if !found.Alone {
		r.broker.skipRegistration()
		if err := r.dryRunLatestMetadata(found.Image); err != nil {
			return err
		}
	}
	peers := r.control.peerOptions()
	peers.BrokerDialer = r.broker.peers.Dialer
	return r.checkPeers(ctx, peers, dryRunService(ctx, r.baseNode, r.broker.dirs, found.Image))
}

// dryRunLatestMetadata runs as much of checkLatestMetadata as this node's copy of the metadata allows.
func (r *combinedRole) dryRunLatestMetadata(found *metadata.Image) error {
	switch {
	case !r.control.knowsFeatures(): // the copy says nothing about the cluster
		return checkPartitions(r.baseNode, r.broker.dirs, found)
	case r.dry.LockHolder() == "": // the copy may be older than the directories
		return r.broker.checkAgain(found)
	}
	return r.checkLatestMetadata(found, found)
}

func (r *combinedRole) adminPort() *admin.Port { return r.port }

func (r *combinedRole) becomeReady() { r.broker.becomeReady(r.port, false) }
