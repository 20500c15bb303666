package sharefetch

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/deadletter"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
)

// Store keeps the state of share partitions; see coordinator.ShareStore.
type Store interface {
	Read(k sharestate.Key, leaderEpoch int32, done func(sharestate.State, error))
	Write(k sharestate.Key, state sharestate.State, done func(error))
}

// Options holds the dependencies of a Manager. All are required.
type Options struct {
	Store Store
	// Config returns the current settings of a group.
	Config      func(group string) config.ShareDelivery
	DLQ         *deadletter.Sender
	MaxSessions int
	MaxBytes    int64 // memory limit for all sessions together
	Clock       func() time.Time
	Timer       replica.Timer
	Logger      *slog.Logger
}

// Resume runs a function on another goroutine, and must not block. It lets callers reuse a goroutine of the connection,
// which is cheaper than growing the stack of a new one.
type Resume func(work func())

func spawn(work func()) { go work() }

// Manager holds the share sessions and share partitions of a broker. It is safe for concurrent use.
type Manager struct {
	Options
	Counts Counts
	// began is the origin for lock expiry times, so that they follow the monotonic clock.
	began  time.Time
	ending atomic.Bool
	// outboxes maps a sharestate.Key to the *outbox with its pending DLQ records, if any.
	outboxes sync.Map

	mu       locks.Mutex
	groups   map[string]*group
	sessions int
	bytes    int64 // memory used by sessions
	waiting  map[*Fetch]struct{}
}

// Counts holds the totals since startup.
type Counts struct {
	Acquired     atomic.Int64                  // offsets
	Acknowledged [share.Renew + 1]atomic.Int64 // offsets, by acknowledge type
	Expired      atomic.Int64                  // offsets whose lock expired
}

// group holds the sessions and share partitions of one share group on this broker.
type group struct {
	name       string
	sessions   map[string]*Session
	partitions map[kafka.TopicIDPartition]*partition
	// unwatch stops watching the connection of the session that was closed last; see Manager.leave.
	unwatch func() bool
	// releases counts the pending writes that release the records of closed sessions. sweepDue is set if Manager.sweep is
	// waiting for them to remove the group.
	releases int
	sweepDue bool
}

// NewManager returns a Manager. It starts no goroutine.
func NewManager(o Options) *Manager {
	return &Manager{Options: o, began: o.Clock(), groups: map[string]*group{}, waiting: map[*Fetch]struct{}{}}
}

func (m *Manager) nowMs() int64 { return m.Clock().Sub(m.began).Milliseconds() }

func shareConfig(c *config.ShareDelivery) share.Config {
	return share.Config{LockMs: int64(c.LockMs), DeliveryLimit: int16(c.DeliveryLimit),
		MaxInFlight: int64(c.MaxInFlight), Renew: c.Renew, DeadLetters: c.DeadLetterTopic != ""}
}

// Stats holds the numbers of sessions, of loaded share partitions and of waiting fetches.
type Stats struct{ Sessions, Partitions, Waiting int }

// Stats counts what the manager holds.
func (m *Manager) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := Stats{Sessions: m.sessions, Waiting: len(m.waiting)}
	for _, g := range m.groups {
		c.Partitions += len(g.partitions)
	}
	return c
}

// Resign drops the share partitions of a partition that this broker no longer leads, and completes their fetches.
func (m *Manager) Resign(log *replica.Partition) {
	cause := replica.ErrNotLeader
	if _, err := log.Log(); err != nil {
		cause = err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range m.groups {
		if p := g.partitions[kafka.TopicIDPartition{TopicID: log.TopicID, Partition: log.ID}]; p != nil {
			m.dropLocked(p, cause)
		}
	}
}

// Close completes all waiting fetches, keeps later ones from waiting, and stops the lock timers. DLQ records that are
// not written within a moment are left to the next leader.
func (m *Manager) Close() {
	m.ending.Store(true)
	defer m.closeOutboxes()
	m.mu.Lock()
	defer m.mu.Unlock()
	for f := range m.waiting {
		f.Resume(f.expire)
	}
	for _, g := range m.groups {
		for _, p := range g.partitions {
			p.mu.Lock()
			p.stopLockTimer()
			p.mu.Unlock()
		}
	}
}

// open returns the share partition of a session's group, and begins to load it if needed.
func (m *Manager) open(s *Session, log *replica.Partition) (*partition, error) {
	id := kafka.TopicIDPartition{TopicID: log.TopicID, Partition: log.ID}
	m.mu.Lock()
	p := s.group.partitions[id]
	if p != nil {
		m.mu.Unlock()
		return p, nil
	}
	// Leadership is checked under mu, so that Resign finds the share partition if leadership is lost afterwards.
	_, err := offsetAt(log, replica.Earliest)
	if err == nil && s.closed.Load() {
		err = replica.ErrNotLeader
	}
	if err != nil {
		m.mu.Unlock()
		return nil, err
	}
	p = &partition{m: m, group: s.group, log: log, leaderEpoch: log.State().LeaderEpoch,
		key: sharestate.Key{Group: s.group.name, TopicID: id.TopicID, Partition: id.Partition}}
	p.watcher.Moved = p.wake
	s.group.partitions[id] = p
	m.mu.Unlock()
	m.afterOutbox(p.key, func() {
		m.Store.Read(p.key, p.leaderEpoch, func(state sharestate.State, err error) { go p.load(state, err) })
	})
	return p, nil
}

// loaded returns a share partition of a session's group, or nil.
func (m *Manager) loaded(s *Session, id kafka.TopicIDPartition) *partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return s.group.partitions[id]
}

// drop unloads a share partition, so that the next fetch reloads it. Its waiting fetches fail with the given error.
func (m *Manager) drop(p *partition, cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropLocked(p, cause)
	if len(p.group.partitions) == 0 { // groups without sessions count against no limit, so they must not accumulate
		m.sweep(p.group)
	}
}

func (m *Manager) dropLocked(p *partition, cause error) {
	if id := (kafka.TopicIDPartition{TopicID: p.key.TopicID, Partition: p.key.Partition}); p.group.partitions[id] == p {
		delete(p.group.partitions, id)
	}
	p.mu.Lock()
	if p.dropped == nil {
		p.dropped = cause
	}
	p.stopLockTimer()
	p.mu.Unlock()
	p.wake()
}
