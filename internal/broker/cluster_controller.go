package broker

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"tidemark/internal/broker/control"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
	"tidemark/internal/serve/api"
)

// clusterController is the wiring shared by controllerRole and combinedRole.
//
// A sole voter has the cluster's metadata on disk. In a larger quorum a voter may have a stale image or none, and gets
// the current one only by joining the quorum. Its role therefore checks the metadata again after start returns.
type clusterController struct {
	base        *baseNode
	incarnation kafka.UUID
	waiting     atomic.Pointer[string] // what the node is waiting for, such as the cluster id

	// Set by preview.
	dirs          *disks
	joins         bool
	servesClients bool
	found         quorum.StoredState // start releases its image
	users         *control.Users

	dialer     *peer.Dialer        // set by preview or connectToPeers
	controller *control.Controller // set by start
	rpc        *noderpc.Network    // set by start
}

func newClusterController(b *baseNode) *clusterController {
	return &clusterController{base: b, incarnation: ids.OwnIncarnation()}
}

// preview checks that the node can be a controller, and replays its metadata log in memory without writing anything.
func (c *clusterController) preview(ctx context.Context, dirs *disks, servesClients bool) error {
	static := c.base.settings.Static()
	if err := control.CheckListeners(static, servesClients); err != nil {
		return err
	}
	c.dirs = dirs
	c.servesClients = servesClients
	c.joins = control.HasOtherControllers(ctx, c.base.opts.Network, static)
	if err := dirs.CheckForController(c.joins); err != nil {
		return err
	}
	o, err := c.nodeOptions()
	if err != nil {
		return err
	}
	if c.found, err = quorum.PreviewController(o); err != nil {
		return dirs.RefuseReplay(err)
	}
	if c.users, err = control.NewUsers(c.found.Image, c.base.opts.FirstUsers); err != nil {
		return err
	}
	if login, ok := c.base.listeners.ControllerSCRAMLogin(); ok && !c.found.Alone {
		c.users.WarnOfLogin(c.base.log, login)
	}
	if c.knowsFeatures() {
		return control.CheckMetadataVersion(c.found.Image)
	}
	// This runs before the ports are open, or controllers that start together would wait for each other's responses.
	if c.dialer, err = c.base.listeners.ControllerDialer(); err != nil {
		return err
	}
	return control.CheckPeers(ctx, static, c.dialer)
}

// knowsFeatures reports whether the replayed feature levels can be trusted. They may be long outdated if they come only
// from a bootstrap file.
func (c *clusterController) knowsFeatures() bool {
	for range c.found.Image.Controllers() {
		return true
	}
	for range c.found.Image.Brokers() {
		return true
	}
	return c.found.Alone
}

func (c *clusterController) nodeOptions() (quorum.ControllerOptions, error) {
	b := c.base
	o, err := quorumOptions(b, c.dirs)
	remote := settings.Controllers(b.config())
	own := b.settings.Static().Controller()
	remote.ClusterID = c.dirs.ClusterID()
	remote.Dialer = c.dialer
	remote.Stopped = b.fail
	return quorum.ControllerOptions{Options: o, Remote: remote, Incarnation: c.incarnation, Joins: c.joins,
		DescribeLogs: c.requestLogs, AutoJoin: own.AutoJoin, ElectionTimeout: own.ElectionTimeout,
		SessionTimeout: b.config().Member.SessionTimeout,
		FastFailover:   b.config().Member.FastFailover}, err
}

// connectToPeers prepares the connections to the other controllers, and asks them for the cluster id if it is unknown.
// It is the last step of the check phase, because it may block for a long time and serves the secured listeners
// in the meantime.
func (c *clusterController) connectToPeers(ctx context.Context) (err error) {
	b := c.base
	if c.found.Alone {
		c.dialer = b.listeners.SoleControllerDialer()
		return nil
	}
	if c.dialer == nil {
		if c.dialer, err = b.listeners.ControllerDialer(); err != nil {
			return err
		}
	}
	if !c.joins {
		b.log.Warn("no other voter is configured, so this node would create a new cluster if it lost its disk: list all "+
			"controllers in controller.quorum.bootstrap.servers", "voters", c.found.Voters)
	}
	b.acls.WarnOfQuorumLockout()
	if c.dirs.ClusterID() != "" {
		return nil
	}
	if b.dry != nil {
		b.dry.Skip("the cluster id", "the node is not formatted, so it gets the id from the other controllers at startup")
		return nil
	}
	return c.findClusterID(ctx)
}

func (c *clusterController) findClusterID(ctx context.Context) error {
	b := c.base
	stop, err := serveUnformatted(b)
	if err != nil {
		return err
	}
	defer c.waiting.Store(nil)
	id, err := control.FindClusterID(ctx, control.ClusterIDOptions{Static: b.settings.Static(), Dialer: c.dialer,
		Log:     b.log,
		Waiting: func(sentence string) { c.waiting.Store(&sentence) }})
	c.dirs.SetClusterID(id)
	return errors.Join(err, stop(context.WithoutCancel(ctx)))
}

// start claims the directories, takes part in the quorum, and waits for the cluster's metadata. It returns the image
// that the last run left on disk. The broker dialer is nil on a node without the broker role.
func (c *clusterController) start(ctx context.Context, port *admin.Port, brokers *peer.Dialer,
) (lastSeen *metadata.Image, err error) {
	b := c.base
	formatted := metadata.NewImage()
	if !c.knowsFeatures() {
		formatted = c.found.Image
	}
	if err := c.open(); err != nil || ctx.Err() != nil {
		return nil, cmp.Or(err, ctx.Err())
	}
	node := c.controller.Node()
	lastSeen = node.TakeStoredImage()
	c.followAccess(lastSeen)
	if !c.found.Alone {
		lifecycle.Controllers{Settings: b.settings, Dialer: c.dialer}.PrefetchCredentials(node)
	}
	c.rpc = startNodeRPC(b, c.dirs.ClusterID(), node.Observer, brokers, c.dialer)
	// A combined node serves node RPCs on its broker's listener instead.
	var servedRPC api.NodeRPC
	if brokers == nil {
		servedRPC = c.rpc
	}
	server, err := serveQuorum(b, c.dirs.ClusterID(), c.controller, servedRPC)
	if err != nil {
		return nil, err
	}
	port.AttachMetadata(node.Image)
	port.AttachController(admin.Controller{Status: node.Status, Incidents: server.Incidents, HasBroker: c.servesClients})
	if err := c.controller.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	if err := control.CheckMetadataVersion(node.Image()); err != nil {
		return nil, err
	}
	c.dirs.FitBootstrap(node.Image())
	control.WarnOfStoredMinISR(b.log, b.settings.Static(), node.Image())
	control.WarnOfFormattedUsers(b.log, formatted, node.Image())
	c.controller.ScheduleTasks()
	return lastSeen, nil
}

// dryRun replaces start during a [Check].
func (c *clusterController) dryRun() {
	b := c.base
	control.WarnOfStoredMinISR(b.log, b.settings.Static(), c.found.Image)
	if !c.found.Alone {
		b.dry.Skip("topics and configs that only the other controllers know", "the directories and stored configs were "+
			"checked against this node's copy of the metadata")
	}
}

func (c *clusterController) open() error {
	b := c.base
	expected := c.found.Image
	c.found.Image = nil
	if err := c.dirs.Claim(expected); err != nil {
		return err
	}
	if err := c.dirs.WriteBootstrap(); err != nil {
		return err
	}
	o, err := c.nodeOptions()
	if err != nil {
		return err
	}
	c.controller, err = control.Open(control.Options{Settings: b.settings, Node: o, FirstUsers: b.opts.FirstUsers,
		Scheduler: b.scheduler, Log: b.log})
	if err != nil {
		return err
	}
	node := c.controller.Node()
	b.stops.close(closeMetadataLog, "metadata log", node)
	b.stops.call(freeReserve, node.FreeReserve)
	scheduleSnapshots(b, node.MaybeSnapshot)
	b.log.Info("metadata log is open", "dir", c.dirs.MetadataDir().Path, "end_offset", node.EndOffset(),
		"voters", c.found.Voters)
	return nil
}

// followAccess keeps users and ACLs up to date, without waiting for the broker to load its logs. With several voters
// the stored ACLs may be stale, so only super users are authorized until the first image arrives.
func (c *clusterController) followAccess(stored *metadata.Image) {
	applyACLs := c.base.acls.Follower()
	if c.found.Alone {
		applyACLs(stored)
	}
	usersChecked := false
	c.controller.Node().Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		if image.MetadataVersion() > 0 {
			c.users.Follow(image)
			c.base.revoker.follow(d, image)
			applyACLs(image)
			usersChecked = usersChecked || control.WarnOfFirstUsers(c.base.log, c.base.opts.FirstUsers, image)
		}
	})
}

// QuorumLost implements lifecycle.LocalController.
func (c *clusterController) QuorumLost() bool { return c.controller.Node().QuorumLost() }

// health extends a health report with what the node is waiting for.
func (c *clusterController) health(rest roleHealth) roleHealth {
	return controllerHealth{rest, &c.waiting}
}

type controllerHealth struct {
	roleHealth
	waiting *atomic.Pointer[string]
}

func (h controllerHealth) NotReadyReason() string {
	if sentence := h.waiting.Load(); sentence != nil {
		return *sentence
	}
	return h.roleHealth.NotReadyReason()
}
