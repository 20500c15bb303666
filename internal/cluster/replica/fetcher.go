package replica

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
)

// Conn is a connection to another broker. Its requests fail after replica.socket.timeout.ms.
type Conn interface {
	// Borrow sends a request without changing its version. The response is only valid until the next call.
	Borrow(context.Context, kmsg.Request) (kmsg.Response, error)
	Close()
}

// fetcher copies partitions from one leader over one connection. Each round takes three steps: plan, send and finish.
type fetcher struct {
	fetcherID
	cluster *replication
	ctx     context.Context
	stop    context.CancelFunc
	wake    await.Signal

	// The partitions that received records most recently come last, so that full responses starve no partition.
	entries SessionPartitions

	mu            locks.Mutex                // only entries.mu is taken after it
	partitions    map[*Partition]*fetchState // a change also needs assignMu, so a read needs either lock
	added         bool                       // partitions were added since the last round
	removedStates []*fetchState              // partitions removed since the last round

	starts startSaver

	// Only the fetcher's goroutine uses the remaining fields.
	conn           Conn
	session        fetchSession
	responses      uint64          // counts the Fetch responses
	backoff        backoff         // delays reconnecting
	pendingAppends []pendingAppend // appends from the current response that may need an fsync
	heldBytes      int             // total size of fetchState.held over all partitions
}

// fetchState is the fetcher's state for one partition in one leader epoch.
type fetchState struct {
	partition   *Partition
	leaderEpoch int32
	entry       *SessionEntry

	at      fetchPosition // log position sent in the last request
	lookup  int64         // if nonzero, send ListOffsets with this special timestamp instead of fetching
	tier    *tierStart    // nil unless the follower starts from remote storage
	held    *fetchedData  // fetched data that is waiting for disk space
	stored  bool          // the last response was stored, with its high watermark and log start offset
	backoff backoff       // delays the partition after an error
	polling bool          // the next request only asks for the leader's log start offset; see pollsStart
	pollAt  time.Time     // when the next such request is due; zero while the follower fetches normally

	refusesTruncation bool // the last response asked for a truncation of committed records; see truncation.refused

	stopped   bool      // fetching is suspended until the next leader epoch
	joinBy    time.Time // the deadline for a replica that has caught up to join the ISR; see needsCatchUp
	wasAbsent bool      // it is catching up after more than delete.retention.ms; see missesExpiry

	lastResponse uint64 // fetcher.responses when a response last listed the partition
}

// backoff holds the current retry delay and the time at which it ends. The zero value has no delay.
type backoff struct {
	pause time.Duration
	until time.Time
}

// startBackoff begins the next, longer pause of b. It reports whether the pause has just reached its maximum, so that
// the caller logs a lasting error only once.
func (r *replication) startBackoff(b *backoff) (reachedMax bool) {
	before := b.pause
	longest := max(r.settings.Load().FetchBackoff, retryBackoff)
	b.pause = await.Backoff{Min: retryBackoff, Max: longest}.Next(before)
	b.until = r.Clock().Add(b.pause)
	return b.pause == longest && before != longest
}

func (f *fetcher) run() {
	defer f.disconnect()
	for f.ctx.Err() == nil {
		next, wait := f.plan()
		if next == nil {
			f.cluster.sleep(f.ctx, wait, f.wake)
			continue
		}
		response, err := f.send(next.request)
		if f.ctx.Err() == nil {
			f.finish(next, response, err)
		}
	}
}

func (f *fetcher) send(request kmsg.Request) (kmsg.Response, error) {
	if f.conn == nil {
		leader := f.cluster.image.Load().Broker(f.leader)
		if leader == nil {
			return nil, errors.New("the leader is not registered")
		}
		conn, err := f.cluster.Connect(f.ctx, leader)
		if err != nil {
			return nil, err
		}
		f.conn = conn
	}
	return f.conn.Borrow(f.ctx, request)
}

func (f *fetcher) disconnect() {
	if f.conn != nil {
		f.conn.Close()
		f.conn = nil
	}
}
