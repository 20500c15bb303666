package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/java/javahash"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Conn is a connection to another broker. Its requests fail after replica.socket.timeout.ms.
type Conn interface {
	// Borrow sends a request in the version that it has. The response is valid until the next call.
	Borrow(context.Context, kmsg.Request) (kmsg.Response, error)
	Close()
}

// fetcherID names one of the num.replica.fetchers loops for a leader.
type fetcherID struct{ leader, number int32 }

// fetcher copies partitions from one leader over one connection. Each round takes three steps: plan, send and finish.
type fetcher struct {
	fetcherID
	cluster *replication
	ctx     context.Context
	stop    context.CancelFunc
	wake    await.Signal

	mu      sync.Mutex // taken last
	members map[*Partition]*followed
	added   []*followed // not yet in order

	// Only the loop uses these.
	order     []*followed // those that got records last come last, so that a full response starves no partition
	conn      Conn
	session   fetchSession
	backoff   backoff // of the connection
	heldBytes int     // of all followed.held
}

// followed is the state of one partition in one leader epoch.
type followed struct {
	partition   *Partition
	leaderEpoch int32

	at      fetchPoint // of the last request
	lookUp  int64      // Latest or Earliest: ask for that offset instead of fetching
	held    *delivery  // waits for disk space
	served  bool       // the last response had records
	current bool       // the last answer was stored, with its high watermark and log start offset
	backoff backoff
	stopped bool // until the next leader epoch
}

// backoff doubles the pause after each failure. The zero value has no pause.
type backoff struct {
	pause time.Duration
	until time.Time
}

// delay starts the next pause, and reports whether it is the first one of full length.
func (r *replication) delay(b *backoff) (lasting bool) {
	before, most := b.pause, max(r.settings.Load().FetchBackoff, retryPause)
	b.pause = min(max(2*before, retryPause), most)
	b.until = r.Clock().Add(b.pause)
	return b.pause == most && before != most
}

// place gives a partition to the fetcher that its state calls for, if any. The caller holds Manager.changing, and calls
// reviseFetchers afterwards.
func (r *replication) place(p *Partition) {
	state := p.State()
	if state.Leader < 0 || state.Leader == p.nodeID {
		r.withdraw(p)
		return
	}
	hash := int64(31*javahash.String(p.Topic) + p.ID)
	f := r.fetcher(fetcherID{state.Leader, int32(max(hash, -hash) % int64(max(r.settings.Load().Fetchers, 1)))})
	if r.placed[p] != f {
		r.withdraw(p)
		r.placed[p] = f
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.members[p]; known == nil || known.leaderEpoch != state.LeaderEpoch {
		f.members[p] = &followed{partition: p, leaderEpoch: state.LeaderEpoch}
		f.added = append(f.added, f.members[p])
	}
}

func (r *replication) withdraw(p *Partition) {
	if f := r.placed[p]; f != nil {
		delete(r.placed, p)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.members, p)
	}
}

func (r *replication) fetcher(id fetcherID) *fetcher {
	if r.fetchers[id] == nil {
		r.fetchers[id] = &fetcher{fetcherID: id, cluster: r, wake: await.NewSignal(), members: map[*Partition]*followed{}}
	}
	return r.fetchers[id]
}

// reviseFetchers starts the new fetchers, wakes those with new partitions, and ends those that have none.
func (r *replication) reviseFetchers() {
	for id, f := range r.fetchers {
		if f.ctx == nil {
			f.ctx, f.stop = context.WithCancel(r.ctx)
			r.spawn(f.run)
		}
		f.mu.Lock()
		if len(f.members) == 0 {
			f.stop()
			delete(r.fetchers, id)
		} else if len(f.added) > 0 {
			f.wake.Raise()
		}
		f.mu.Unlock()
	}
}

func (f *fetcher) run() {
	defer f.disconnect()
	for f.ctx.Err() == nil {
		x, wait := f.plan()
		if x == nil {
			f.cluster.sleep(f.ctx, wait, f.wake)
			continue
		}
		if response, err := f.send(x.request); f.ctx.Err() == nil {
			f.finish(x, response, err)
		}
	}
}

// exchange is a request with the partitions that it names.
type exchange struct {
	request kmsg.Request
	asked   []*followed
}

// idleWait is the time after which a fetcher looks whether an offline partition has come online.
const idleWait = time.Second

// plan returns the next request, or else how long to wait.
func (f *fetcher) plan() (*exchange, time.Duration) {
	now, wait := f.cluster.Clock(), max(idleWait, f.cluster.settings.Load().FetchWait)
	if now.Before(f.backoff.until) {
		return nil, f.backoff.until.Sub(now)
	}
	brokerEpoch := f.cluster.BrokerEpoch()
	if brokerEpoch < 0 { // a leader would take -1 for any incarnation of this broker
		return nil, retryPause
	}
	f.reorder()
	var lookingUp []*followed
	fetching := make([]*followed, 0, len(f.order))
	for _, one := range f.order {
		if one.held != nil && !now.Before(one.backoff.until) {
			f.conclude(one, f.deliver(one, *one.held))
		}
		if now.Before(one.backoff.until) {
			wait = min(wait, one.backoff.until.Sub(now))
			continue
		}
		var follows bool
		switch one.at, follows = one.partition.fetchPoint(one.leaderEpoch); {
		case !follows || one.stopped:
		case one.lookUp != 0:
			lookingUp = append(lookingUp, one)
		case f.throttled(one):
			wait = min(wait, throttlePause)
		default:
			fetching = append(fetching, one)
		}
	}
	switch {
	case len(lookingUp) > 0:
		return &exchange{f.offsetsRequest(lookingUp), lookingUp}, 0
	case len(fetching) > 0:
		return &exchange{f.fetchRequest(fetching, brokerEpoch, wait), fetching}, 0
	}
	return nil, wait
}

// reorder brings order up to date with the members and the last response.
func (f *fetcher) reorder() {
	f.mu.Lock()
	defer f.mu.Unlock()
	var served []*followed
	f.order = slices.DeleteFunc(append(f.order, f.added...), func(one *followed) bool {
		switch {
		case f.members[one.partition] != one:
			f.release(one)
		case one.served:
			one.served, served = false, append(served, one)
		default:
			return false
		}
		return true
	})
	f.order, f.added = append(f.order, served...), nil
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
