package await

import "sync"

// Mutex is a lock that may be held during a wait for the network or a timer. A goroutine that waits for a sync.Mutex
// stops the clock of testing/synctest, so there the holder would never finish. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until m is unlocked, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock unlocks m, which must be locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.held:
	default:
		panic("await: unlock of an unlocked Mutex")
	}
}
