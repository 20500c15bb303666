package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// answerGrace limits how long a stop waits for clients to read their responses. It is short because Docker kills a
// container 10 s after SIGTERM, and the logs still have to be closed.
const answerGrace = 2 * time.Second

// stage is a step of a stop. The stages run in this order, which protects the data and is not the reverse of a start.
// After a failed start they run too, with the parts that were started.
type stage int

const (
	// withdraw begins the stop of a failed start. It removes what that has created, unless it has claimed the directories.
	withdraw stage = iota
	closePage
	// leaveCluster is a member's controlled shutdown. Clients and followers need the broker until its leaderships have
	// moved.
	leaveCluster
	// stopController keeps voting while other brokers leave, hands the leadership of the quorum over, and then closes
	// the controller's listeners.
	stopController
	// refuseWork refuses further changes of the metadata by clients.
	refuseWork
	// endWaits answers the requests that wait for data or for group members.
	endWaits
	// drainClients stops reading requests, and sends the responses to those in flight.
	drainClients
	closeListeners
	// lastImage makes sure that no image arrives while the partitions close: a single node fences its broker, and a
	// member stops following the metadata log.
	lastImage
	// closeReplicas comes before closeCoordinators, because a new partition may elect a coordinator.
	closeReplicas
	closeCoordinators
	// stopLoading comes before stopTasks, which waits for a task that loads a log.
	stopLoading
	stopTasks
	writeHighWatermarks
	closeMetadataLog
	// closeDirectories flushes and closes every log, writes the checkpoints and clean markers, and releases the locks.
	closeDirectories
	// freeReserve comes after the last write, so that a controller on a full disk leaves that room to its next start.
	freeReserve
	// closeAdminPort comes last, so that a slow stop can be watched.
	closeAdminPort

	numStages
)

// stopPlan holds the stops of the parts that have been started. Within a stage they run in the order of their
// registration. Only the goroutine of the start adds to it.
type stopPlan [numStages][]func(context.Context) error

// add registers a stop that can fail or wait.
func (p *stopPlan) add(s stage, stop func(context.Context) error) { p[s] = append(p[s], stop) }

// call registers a stop that cannot fail.
func (p *stopPlan) call(s stage, stop func()) {
	p.add(s, func(context.Context) error {
		stop()
		return nil
	})
}

// close registers the closing of something that has a name in errors.
func (p *stopPlan) close(s stage, name string, c io.Closer) {
	p.add(s, func(context.Context) error { return wrap("close "+name, c.Close()) })
}

// run runs every stop of the stages from first on, whatever the others return.
func (p *stopPlan) run(ctx context.Context, first stage) error {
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
