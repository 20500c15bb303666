//go:build long

package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/must"
	"tidemark/test/harness/repo"
)

func TestOnlyAcceptedMutantsMaySurvive(t *testing.T) {
	t.Chdir(repo.Path("."))
	const lower, upper = "test/mutate/testdata/lower", "test/mutate/testdata/upper"
	const file = lower + "/file.go"
	p := plan{
		packages: []string{"./" + lower},
		planted: []plantedBug{
			{"nothing is counted", file, "f.Syncs++", "if !BUG { f.Syncs++ }", lower, "TestWrite"},
			{"too much is counted", file, "return nil", "if BUG { f.Syncs++ }; return nil", lower, "TestRename"},
		},
		testDirs:  func(dir string) []string { return []string{dir, upper} },
		survivors: file + " File.Rename sync\n" + file + " File.Write sync\n" + file + " File.Gone sync\n  A reason.\n",
	}
	all := *regexp.MustCompile("")
	var out strings.Builder
	err := run(t.Context(), &options{only: all, tests: all, workers: 2}, p, &out)
	if err == nil {
		t.Fatal("the run has passed")
	}
	want := []string{
		file + " File.Gone sync: no such mutant; update survivors.txt",
		file + " File.Write sync: killed by lower.TestWrite (failed); remove it from survivors.txt",
		file + " File.Rename sync#2: survived",
		file + " File.Remove sync: no test reaches it",
		"planted: too much is counted: survived",
	}
	if diff := cmp.Diff(want, strings.Split(err.Error(), "\n")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !strings.Contains(out.String(), "File.Close syncAndClose: killed by upper.TestClose (blocked)") {
		t.Errorf("the hang in the higher package is no kill:\n%s", &out)
	}
}

func TestAcceptedSurvivorsExist(t *testing.T) {
	t.Chdir(repo.Path("."))
	o := options{only: *regexp.MustCompile(""), workers: 1, list: true}
	must.Succeed(t, run(t.Context(), &o, plan{productPackages, plantedBugs, testDirs, acceptedSurvivors}, io.Discard))
}

func TestSurvivorNeedsAReason(t *testing.T) {
	for _, text := range []string{"a", "a\n\nb\n  A reason.\n", "a\n  A reason.\nb\n"} {
		if names, err := parseSurvivors(text); err == nil {
			t.Errorf("%q is accepted as %v", text, names)
		}
	}
}
