package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"tidemark/internal/cluster/metadata/active"
)

// drainTimeout limits how long shutdown waits for clients to read their responses. It is short because Docker kills a
// container 10 s after SIGTERM, and the logs still have to be closed.
const drainTimeout = 2 * time.Second

// resignTimeout limits how long a controller that stops waits for brokers, which may be in their fencing delay.
const resignTimeout = active.FencingDelay + drainTimeout

// shutdownStage is a step of shutdown. The stages run in this order, which protects the data and is not the reverse of
// startup. They also run after a failed startup, for the components that were started.
type shutdownStage int

const (
	// rollback runs only after a failed startup. It removes the files created so far, unless the directories were claimed.
	rollback shutdownStage = iota
	closeWebUI
	// leaveCluster is the controlled shutdown. Clients and followers need the broker until its leaderships have
	// moved.
	leaveCluster
	// stopController keeps voting while other brokers leave, hands the leadership of the quorum over, and then closes
	// the controller's listeners.
	stopController
	// rejectCommands rejects further changes of the metadata by clients.
	rejectCommands
	// completePending completes the requests that wait for data or for group members.
	completePending
	// drainClients stops reading requests, and sends the responses to those in flight.
	drainClients
	closeListeners
	// stopMetadata ensures that no image arrives while the partitions close: a single node fences its broker, and a broker
	// in a cluster stops following the metadata log.
	stopMetadata
	// closeReplicas comes before closeCoordinators, because a new partition may make this broker a coordinator.
	closeReplicas
	closeCoordinators
	// stopLoading comes before stopTasks, which waits for a task that loads a log.
	stopLoading
	stopTasks
	writeHighWatermarks
	closeMetadataLog
	// closeDirectories flushes and closes every log, writes the checkpoints and clean shutdown markers, and releases the
	// locks.
	closeDirectories
	// freeReserve releases the disk space reserved for the metadata log. It follows the last write, so that a controller
	// on a full disk still has that space at its next startup.
	freeReserve
	// closeAdminPort is last, so that a slow shutdown can be monitored.
	closeAdminPort

	numStages
)

// shutdownPlan holds the shutdown functions of the started components. Within a stage they run in registration order.
// Only the startup goroutine adds to it.
type shutdownPlan [numStages][]func(context.Context) error

// add registers a shutdown function that can fail or block.
func (p *shutdownPlan) add(s shutdownStage, stop func(context.Context) error) {
	p[s] = append(p[s], stop)
}

// call registers a shutdown function that cannot fail.
func (p *shutdownPlan) call(s shutdownStage, stop func()) {
	p.add(s, func(context.Context) error {
		stop()
		return nil
	})
}

// close registers c to be closed. name identifies it in errors.
func (p *shutdownPlan) close(s shutdownStage, name string, c io.Closer) {
	p.add(s, func(context.Context) error { return wrap("close "+name, c.Close()) })
}

// run runs the functions of the given stage and all later ones, even if some of them fail.
func (p *shutdownPlan) run(ctx context.Context, first shutdownStage) error {
	var errs []error
	for _, stop := range slices.Concat(p[first:]...) {
		errs = append(errs, stop(ctx))
	}
	return errors.Join(errs...)
}

func wrap(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}
