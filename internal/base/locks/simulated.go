//go:build synctests && !synclocks

package locks

import "sync"

// Mutex is a mutual exclusion lock.
type Mutex struct{ rw RWMutex }

// Lock waits until m is unlocked, and locks it.
func (m *Mutex) Lock() { m.rw.Lock() }

// TryLock locks m if that needs no wait.
func (m *Mutex) TryLock() bool { return m.rw.TryLock() }

// Unlock unlocks m.
func (m *Mutex) Unlock() { m.rw.Unlock() }

// RWMutex is a lock for many readers or one writer. It is granted in the order of arrival, so a waiting writer blocks
// new readers, as in package sync.
type RWMutex struct {
	mu      sync.Mutex
	readers int
	writer  bool
	queue   []waiter
}

type waiter struct {
	write   bool
	granted chan struct{}
}

// Lock locks m for writing.
func (m *RWMutex) Lock() { m.lock(true) }

// RLock locks m for reading.
func (m *RWMutex) RLock() { m.lock(false) }

// TryLock locks m for writing if that needs no wait.
func (m *RWMutex) TryLock() bool { return m.tryLock(true) }

// TryRLock locks m for reading if that needs no wait.
func (m *RWMutex) TryRLock() bool { return m.tryLock(false) }

// Unlock undoes Lock.
func (m *RWMutex) Unlock() { m.unlock(true) }

// RUnlock undoes RLock.
func (m *RWMutex) RUnlock() { m.unlock(false) }

func (m *RWMutex) lock(write bool) {
	m.mu.Lock()
	if len(m.queue) == 0 && m.take(write) {
		m.mu.Unlock()
		return
	}
	granted := make(chan struct{})
	m.queue = append(m.queue, waiter{write, granted})
	m.mu.Unlock()
	<-granted
}

func (m *RWMutex) tryLock(write bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.queue) == 0 && m.take(write)
}

// take adds a holder if the present ones allow it.
func (m *RWMutex) take(write bool) bool {
	switch {
	case m.writer || write && m.readers > 0:
		return false
	case write:
		m.writer = true
	default:
		m.readers++
	}
	return true
}

func (m *RWMutex) unlock(write bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case write && m.writer:
		m.writer = false
	case !write && m.readers > 0:
		m.readers--
	default:
		panic("locks: unlock of an unlocked mutex")
	}
	for len(m.queue) > 0 && m.take(m.queue[0].write) {
		close(m.queue[0].granted)
		m.queue = m.queue[1:]
	}
}
