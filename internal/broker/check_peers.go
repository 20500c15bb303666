package broker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"

	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/why"
	"tidemark/vfs"
)

// localChecksPassed reports whether the error of a dry run, if any, is caused by another machine.
func localChecksPassed(err error) bool {
	return err == nil || errors.Is(err, lifecycle.ErrNoController) || errors.Is(err, tiers.ErrCannotList) ||
		errors.Is(err, tiers.ErrCredentials) || errors.Is(err, peercheck.ErrRejected)
}

// checkPeers is the last step of a dry run in a cluster. o holds the role's inputs, and checkErr is the error of the
// earlier steps, if any.
func (b *baseNode) checkPeers(ctx context.Context, o peercheck.Options, checkErr error) (err error) {
	if b.opts.ConnectToPeer == nil || !localChecksPassed(checkErr) {
		return checkErr
	}
	o.Config = b.settings.Node()
	o.Listeners = b.listeners
	o.ACLs = b.acls.Settings
	o.Connect = b.opts.ConnectToPeer
	o.Timeout = checkTimeout
	o.Skip = b.dry.Skip
	o.IsOwnController = func(address string) bool {
		own := b.settings.Static().Controller()
		return listeners.IsController(own, address) || listeners.MayBeController(ctx, b.opts.Network, own, address)
	}
	b.checkedPeers, err = peercheck.Run(ctx, &o)
	b.checkListeners(ctx, o.Image, o.UpToDate && b.config().Member.Membership != config.Standby)
	return cmp.Or(ctx.Err(), err, checkErr)
}

// checkListeners applies the rules of "tidemark why" to the addresses that the node would advertise.
func (b *baseNode) checkListeners(ctx context.Context, image *metadata.Image, compareWithPeers bool) {
	c := why.Candidate{ID: b.config().NodeID, Image: image, CompareWithPeers: compareWithPeers,
		Endpoints: b.listeners.Clients().Endpoints(), ControllerEndpoints: b.listeners.ControllerEndpoints(),
		Sockets: b.listeners.All().Sockets(), VoterEndpoint: b.listeners.VoterEndpoint(),
		ListensAt: func(listener, host string) bool { return b.listeners.ListensAt(ctx, listener, host) }}
	b.listenerFindings = c.CheckListeners()
}

// peerOptions must be called before the directories are claimed, which gives an unformatted node a random cluster id.
func (c *clusterController) peerOptions() peercheck.Options {
	o := peercheck.Options{ClusterID: c.dirs.ClusterID(), Image: c.users.Image(), StoredVoters: c.found.Addresses}
	if o.UpToDate = c.found.Alone; !o.UpToDate {
		o.ControllerDialer = c.dialer
		o.FetchImage = func(ctx context.Context) (*metadata.Image, error) { return c.fetchImage(ctx, o.ClusterID) }
	}
	return o
}

// fetchImage reads the cluster's metadata into memory, as an anonymous observer with an empty log.
func (c *clusterController) fetchImage(ctx context.Context, clusterID string) (*metadata.Image, error) {
	node, err := c.nodeOptions()
	if err != nil {
		return nil, err
	}
	o := node.Options
	remote := node.Remote
	o.FS = vfs.NewMem()
	o.LogDir = "/"
	o.OtherDirs = nil
	o.Logger = slog.New(slog.DiscardHandler)
	o.NodeID = math.MaxInt32 // never sent, but an observer refuses to run with a voter's id
	remote.ClusterID = clusterID
	remote.Bootstrap = slices.AppendSeq(remote.Bootstrap, maps.Values(c.found.Addresses))
	return quorum.PreviewCluster(ctx, o, remote)
}
