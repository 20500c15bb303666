package proc

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Rerun runs a top-level test with all its subtests in a child process, and fails unless it passes there. The child is
// started through a wrapper, such as "env" with the argument "NAME=value". The test must detect that it is the child.
func Rerun(t testing.TB, wrapper string, args ...string) {
	t.Helper()
	p := Start(t, "test", wrapper, slices.Concat(args, []string{os.Args[0], "-test.run=^" + t.Name() + "$",
		"-test.v", "-test.short=" + strconv.FormatBool(testing.Short()), "-test.timeout=20m"})...)
	<-p.Ended()
	output := p.Log()
	// CI counts result lines, so the child's line for this test would count it twice.
	t.Log(regexp.MustCompile(`(?m)^--- `).ReplaceAllString(output, ""))
	if p.ExitStatus() != 0 || !strings.Contains(output, "--- PASS: "+t.Name()+" (") {
		t.Errorf("the test did not pass in the child process (exit status %d)", p.ExitStatus())
	}
}
