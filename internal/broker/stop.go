package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/security/auth"
)

// answerGrace limits how long a stop waits for clients to read their responses. It is short because Docker kills a
// container 10 s after SIGTERM, and the logs still have to be closed.
const answerGrace = 2 * time.Second

// stop shuts down the parts that were started. clean is false after a failed start.
func (b *Broker) stop(ctx context.Context, clean bool) error {
	b.ready.Store(false)
	if b.admin != nil {
		b.admin.ClosePage()
	}
	if b.member != nil {
		b.leaveCluster(ctx)
	}
	if b.control != nil {
		b.control.stopServing(ctx)
	}
	b.fds.SetServing(false)
	var errs []error
	note := func(what string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
	}
	b.endServing(ctx)
	b.audit.Flush()
	if b.listeners != nil {
		errs = append(errs, b.listeners.All().Close())
	}
	if b.member != nil && b.quorum != nil { // no image may arrive while the partitions close
		note("close metadata log", b.quorum.Close())
		note("close groups", b.member.view.closeGroups())
	} else if clean {
		note("leave the cluster", b.leave(ctx))
	}
	if b.metrics != nil {
		b.metrics.ForgetNode()
	}
	if b.replicas != nil { // before the coordinators, which a new partition may elect
		b.replicas.Close()
	}
	if b.transactions != nil {
		b.shares.Close()
		b.transactions.Close()
	}
	if b.dirs != nil {
		b.dirs.StopLoading()
	}
	if b.scheduler != nil {
		b.scheduler.Stop()
	}
	if clean && b.replicas != nil && !b.readOnly() {
		b.replicas.CheckpointHighWatermarks()
	}
	if b.quorum != nil {
		note("close metadata log", b.quorum.Close())
	}
	if b.owned != nil {
		errs = append(errs, b.owned.Close(b.epoch))
	}
	if b.admin != nil {
		note("close admin port", b.admin.Close())
	}
	return errors.Join(errs...)
}

// endServing stops reading requests and answers those in flight. A request that waits for data, for group members or
// for its turn is answered at once. A client that does not read its responses is disconnected.
func (b *Broker) endServing(ctx context.Context) {
	if b.door != nil {
		b.door.shut()
	}
	if b.groups != nil {
		b.groups.Close()
		b.shareStore.Close()
		b.shareFetches.Close()
	}
	if b.replicas != nil {
		b.replicas.EndWaits()
	}
	if b.server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerGrace)
	defer cancel()
	if err := b.server.Shutdown(ctx); err != nil {
		b.log.Warn("connections were closed before all responses were sent", "waited", answerGrace)
	}
	b.serving.Wait()
}

// door passes the commands of clients to the cluster. Once the broker begins to stop, it refuses new and waiting
// commands. The broker itself bypasses the door, because it still has to leave the cluster.
type door struct {
	cluster
	replicas *replica.Manager // nil without the broker role
	open     context.Context
	shut     context.CancelFunc
}

func newDoor(c cluster, replicas *replica.Manager) *door {
	d := &door{cluster: c, replicas: replicas}
	d.open, d.shut = context.WithCancel(context.Background())
	return d
}

// Submit implements quorum.Door. It returns quorum.ErrClosed once the broker is stopping.
func (d *door) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (any, error) {
	if d.open.Err() != nil {
		return nil, quorum.ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.open, cancel)()
	result, err := d.cluster.Submit(ctx, cmd, who)
	if errors.Is(err, context.Canceled) && d.open.Err() != nil {
		return nil, quorum.ErrClosed
	}
	switch cmd.(type) {
	case controller.CreateTopics, controller.CreatePartitions:
		if d.replicas != nil { // the client can use this broker's new partitions at once
			d.replicas.AwaitLogs(ctx)
		}
	}
	return result, err
}
