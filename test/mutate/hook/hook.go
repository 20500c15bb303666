// Package hook is called by the code that test/mutate has changed. That code behaves like the original unless its
// mutant is active.
package hook

import (
	"fmt"
	"os"
	"sync"
)

const (
	// ActiveVariable is the environment variable with the name of the active mutant.
	ActiveVariable = "MUTATE_ACTIVE"
	// ReachedVariable is the environment variable with the file that gets the name of each mutant that is reached.
	ReachedVariable = "MUTATE_REACHED"
)

var (
	active      = os.Getenv(ActiveVariable)
	reachedFile *os.File

	mu      sync.Mutex
	reached = make(map[string]bool, 1024) // large enough not to grow in a test that counts allocations
)

func init() {
	name := os.Getenv(ReachedVariable)
	if name == "" {
		return
	}
	var err error
	if reachedFile, err = os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err != nil {
		panic(err)
	}
}

// Active reports whether a mutant is active, and records that it was reached.
func Active(name string) bool {
	mu.Lock()
	defer mu.Unlock()
	if !reached[name] {
		reached[name] = true
		fmt.Fprintln(reachedFile, name)
	}
	return name == active
}

// Do calls f, unless the mutant is active.
func Do(name string, f func()) {
	if !Active(name) {
		f()
	}
}

// Call returns the result of f; the mutant returns nil without calling it.
func Call(name string, f func() error) error {
	if Active(name) {
		return nil
	}
	return f()
}
