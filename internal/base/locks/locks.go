//go:build !synctests || synclocks

package locks

import "sync"

// Mutex is a mutual exclusion lock.
type Mutex = sync.Mutex

// RWMutex is a lock for many readers or one writer.
type RWMutex = sync.RWMutex
