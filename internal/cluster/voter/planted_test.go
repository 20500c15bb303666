//go:build long

package voter

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// plantedBugs each replace one piece of the source. In the replacement, PLANTED is true for the bug that runs.
var plantedBugs = []struct{ name, file, good, bad string }{
	{"a message before the sync", "loop.go",
		"return v.o.Log.Sync()", "if PLANTED { return nil }; return v.o.Log.Sync()"},
	{"a forgotten vote", "ballot.go",
		"return blank(s.Epoch).cast(", "if PLANTED { s.Voted = metalog.None }; return blank(s.Epoch).cast("},
	{"a vote from an empty disk", "admit.go",
		"voters := slices.Concat(", "if PLANTED { return true, nil, o.Log.WriteState(blank(0).state(o)) }\n" +
			"voters := slices.Concat("},
	{"a vote before the log has caught up", "admit.go",
		"return cmp.Or(cmp.Compare(", "return PLANTED || cmp.Or(cmp.Compare("},
	{"a confirmation without a majority", "voter.go",
		"PreVote: true,", "PreVote: true, ReadOnlyOption: map[bool]raft.ReadOnlyOption{true: raft.ReadOnlyLeaseBased}[PLANTED],"},
}

// broken matches the verdicts about the consensus itself. A run that only gets stuck, or fails to start, does not count.
var broken = regexp.MustCompile(
	`seed \d+, tick \d+: .*(has two leaders|committed bytes have changed|without the committed records|a deposed leader).*`)

// TestPlantedBugs tests the simulation. It builds the package once with all bugs, and turns on one at a time.
func TestPlantedBugs(t *testing.T) {
	program := buildWithBugs(t)
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			run := exec.CommandContext(t.Context(), program, "-test.run", "^TestSimulation$")
			run.Env = append(os.Environ(), "PLANTED="+bug.name, "TIDEMARK_SEED=1", "TIDEMARK_SCALE=10")
			out, _ := run.CombinedOutput() // the verdict tells more than the status
			verdict := broken.Find(out)
			if verdict == nil {
				t.Fatalf("the simulation has missed the bug:\n%s", out)
			}
			t.Logf("%s", verdict)
		})
	}
}

func buildWithBugs(t *testing.T) (program string) {
	dir := t.TempDir()
	sources := map[string]string{"planted.go": "package voter\nimport \"os\"\nvar planted = os.Getenv(\"PLANTED\")\n"}
	for _, bug := range plantedBugs {
		if sources[bug.file] == "" {
			text, err := os.ReadFile(bug.file)
			check(t, err)
			sources[bug.file] = string(text)
		}
		if n := strings.Count(sources[bug.file], bug.good); n != 1 {
			t.Fatalf("%s has %q %d times: find a new place for %s", bug.file, bug.good, n, bug.name)
		}
		bad := strings.ReplaceAll(bug.bad, "PLANTED", fmt.Sprintf("planted == %q", bug.name))
		sources[bug.file] = strings.Replace(sources[bug.file], bug.good, bad, 1)
	}
	replace := map[string]string{}
	for name, text := range sources {
		replace[name] = filepath.Join(dir, name)
		check(t, os.WriteFile(replace[name], []byte(text), 0o644))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	program, list := filepath.Join(dir, "simulation"), filepath.Join(dir, "overlay.json")
	check(t, os.WriteFile(list, overlay, 0o644))
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", list, "-o", program)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}
