// Package single implements the broker lifecycle of a single-node cluster. It keeps the metadata consistent with the
// process and its disks: the registration, the log directory of each partition, and the cordoned directories.
//
// Package lifecycle does the same in a multi-node cluster. The rules differ: here the controller is in the same process
// and responds immediately, there is no session to keep alive, and no other replica can replace a lost log.
package single

import (
	"log/slog"

	"tidemark/internal/base/locks"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
)

// Options are the inputs of a [Node].
type Options struct {
	Settings *settings.Live
	Quorum   *quorum.Standalone
	Dirs     *ownership.Dirs
	Replicas *replica.Manager
	// Ready reports whether startup has ended and shutdown has not begun.
	Ready     func() bool
	Scheduler *scheduler.Scheduler
	Log       *slog.Logger
}

// Node is the only broker of a cluster.
type Node struct {
	o    Options
	dirs *logdir.Manager // o.Dirs.Logs()

	// Set by Register.
	epoch     int64
	endpoints []metadata.Endpoint

	assigning locks.Mutex     // serializes assignDirectories with moves between log directories
	followed  *metadata.Image // the last image that followRegistration saw
}

// New returns a node that has not registered yet.
func New(o Options) *Node {
	return &Node{o: o, dirs: o.Dirs.Logs(), epoch: checkpoint.UnknownBrokerEpoch}
}

func (n *Node) config() *config.Broker { return n.o.Settings.Broker() }

// Epoch returns the current broker epoch, or -1 before the registration.
func (n *Node) Epoch() int64 { return n.epoch }

// Follow reacts to a new image, after the partitions have applied it.
func (n *Node) Follow(d *metadata.Delta, image *metadata.Image) {
	n.followRegistration(image)
	if len(n.dirs.Directories()) > 1 && len(d.Topics()) > 0 {
		n.assignDirectoriesSoon(n.changedPartitions(d))
	}
}
