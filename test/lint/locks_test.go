package lint

import (
	"regexp"
	"strings"
	"testing"
)

// A sync.Mutex that is held during I/O stops the simulated clock when a disk hangs.
func TestNodesUsePackageLocks(t *testing.T) {
	ofNode := regexp.MustCompile(`^internal/(storage|cluster|coordinators|serve|broker|observe)/`)
	fieldOrLocal := regexp.MustCompile(`(?m)^\t[^/\n]*\bsync\.(RW)?Mutex`)
	for _, name := range files(t, ".go") {
		if ofNode.MatchString(name) && !strings.HasSuffix(name, "_test.go") && fieldOrLocal.MatchString(read(t, name)) {
			t.Errorf("%s has a mutex of package sync; use internal/base/locks", name)
		}
	}
}
