// Package locks provides the mutexes of a running node. They are those of package sync, except under the build tag
// synctests.
//
// The clock of testing/synctest stops while a goroutine waits for a sync.Mutex, so a simulation could not continue if a
// disk hangs under a lock. With the tag, a goroutine that waits counts as idle. Such a mutex must not be shared between
// bubbles, so package-level variables use package sync.
package locks
