//go:build long && !race

package voter

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/test/harness/trial"
)

// plantedBug replaces one piece of the source. In the replacement, PLANTED is true while this bug is the one that runs.
type plantedBug struct{ name, file, good, bad string }

var plantedBugs = []plantedBug{
	{"a message before the sync", "loop.go",
		"return v.o.Log.Sync()", "if PLANTED { return nil }; return v.o.Log.Sync()"},
	{"a forgotten vote", "ballot.go",
		"return blankBallot(s.Epoch).withVote(",
		"if PLANTED { s.Voted = metalog.None }; return blankBallot(s.Epoch).withVote("},
	{"a vote from an empty disk", "admit.go",
		"others := otherVoters(", "if PLANTED { return true, nil, o.Log.WriteState(blankBallot(0).state(o)) }\n" +
			"others := otherVoters("},
	{"a vote before the log has caught up", "admit.go",
		"return cmp.Or(cmp.Compare(", "return PLANTED || cmp.Or(cmp.Compare("},
	{"a confirmation without a majority", "voter.go",
		"v.do(func() { v.node.ReadIndex(", "if PLANTED && v.Status().Established {\n" +
			"v.out.Confirmed = append(v.out.Confirmed, Confirmation{token, v.o.Log.Committed()}); return }\n" +
			"v.do(func() { v.node.ReadIndex("},
}

// rareBugs do harm in one run of hundreds, so they are planted only at a larger scale.
var rareBugs = []plantedBug{
	{"a deposed leader cuts the log", "ballot.go",
		"case epoch < o.Log.LastEpoch() ||", "case PLANTED:\ncase epoch < o.Log.LastEpoch() ||"},
	{"voters that are two changes old", "voters.go",
		"if last <= 0 ||", "if PLANTED || last <= 0 ||"},
}

var (
	verdict = regexp.MustCompile(`seed (\d+), tick \d+: .*`)
	// Many runs notice a bug before it does harm. The test asks for one in which the consensus itself breaks.
	broken = regexp.MustCompile(`two leaders|votes twice|bytes have changed|without the committed|a deposed leader`)
)

// TestPlantedBugs tests the simulation. It builds the package once with all bugs, and turns on one at a time.
func TestPlantedBugs(t *testing.T) {
	bugs := plantedBugs
	if trial.Scale(t) > 1 {
		bugs = slices.Concat(bugs, rareBugs)
	}
	program := buildWithBugs(t, bugs)
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			for seed := 1; seed < 3000; seed++ {
				run := exec.CommandContext(t.Context(), program, "-test.run", "^TestSimulation$")
				run.Env = append(os.Environ(), "PLANTED="+bug.name, fmt.Sprint("TIDEMARK_SEED=", seed), "TIDEMARK_SCALE=60")
				out, _ := run.CombinedOutput() // the verdict tells more than the status
				found := verdict.FindStringSubmatch(string(out))
				if found == nil {
					t.Fatalf("the simulation has missed the bug:\n%s", out)
				}
				if broken.MatchString(found[0]) {
					t.Log(found[0])
					return
				}
				seed, _ = strconv.Atoi(found[1]) // the pattern has only digits
			}
			t.Error("the bug has done no harm in any run")
		})
	}
}

func buildWithBugs(t *testing.T, bugs []plantedBug) (program string) {
	dir := t.TempDir()
	sources := map[string]string{"planted.go": "package voter\nimport \"os\"\nvar planted = os.Getenv(\"PLANTED\")\n"}
	for _, bug := range bugs {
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
