// Package hook is called by the code that test/mutate has instrumented. Each function behaves like the original code
// unless its mutant is active, and records that the mutant was reached if the two would differ.
package hook

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

const (
	// ActiveVariable is the environment variable with the ids of the active mutants, separated by spaces.
	ActiveVariable = "MUTATE_ACTIVE"
	// ReachedVariable is the environment variable with the file that gets the id of each mutant that is reached.
	ReachedVariable = "MUTATE_REACHED"

	maxMutants = 1 << 16
)

var (
	active      [maxMutants]bool
	reached     [maxMutants]atomic.Bool
	reachedFile *os.File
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
	for field := range strings.FieldsSeq(os.Getenv(ActiveVariable)) {
		id, err := strconv.Atoi(field)
		if err != nil {
			panic(err)
		}
		active[id] = true
	}
}

// Active reports whether the mutant is active. It records the id at once, because the process may crash.
func Active(id int) bool {
	if !reached[id].Load() && !reached[id].Swap(true) {
		fmt.Fprintln(reachedFile, id)
	}
	return active[id]
}

// False returns the condition; the mutant returns false.
func False(id int, condition bool) bool { return condition && !Active(id) }

// True returns the condition; the mutant returns true.
func True(id int, condition bool) bool { return condition || Active(id) }

// Less returns a < b; the mutant returns a <= b.
func Less[T cmp.Ordered](id int, a, b T) bool { return a < b || a == b && Active(id) }

// LessOrEqual returns a <= b; the mutant returns a < b.
func LessOrEqual[T cmp.Ordered](id int, a, b T) bool { return a < b || a == b && !Active(id) }

// Greater returns a > b; the mutant returns a >= b.
func Greater[T cmp.Ordered](id int, a, b T) bool { return Less(id, b, a) }

// GreaterOrEqual returns a >= b; the mutant returns a > b.
func GreaterOrEqual[T cmp.Ordered](id int, a, b T) bool { return LessOrEqual(id, b, a) }

// Error returns err; the mutant returns nil.
func Error(id int, err error) error {
	if err != nil && Active(id) {
		return nil
	}
	return err
}

// Call returns the result of f; the mutant returns nil without calling it.
func Call(id int, f func() error) error {
	if Active(id) {
		return nil
	}
	return f()
}
