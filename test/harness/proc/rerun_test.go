package proc

import (
	"os"
	"testing"
)

// failureRecorder keeps the expected failures of a child process out of the test's result and output.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (r *failureRecorder) Log(...any)            {}
func (r *failureRecorder) Errorf(string, ...any) { r.failed = true }

func TestRerunPassesOnlyIfTheChildPasses(t *testing.T) {
	const variable = "TIDEMARK_TEST_CHILD_RESULT"
	results := map[string]func(){"pass": func() {}, "fail": t.Fail, "exit early": func() { os.Exit(0) }}
	if end, isChild := results[os.Getenv(variable)]; isChild {
		end()
		return
	}
	for result := range results {
		parent := &failureRecorder{TB: t}
		Rerun(parent, "env", variable+"="+result)
		if want := result != "pass"; parent.failed != want {
			t.Errorf("%s: failed = %t, want %t", result, parent.failed, want)
		}
	}
}
