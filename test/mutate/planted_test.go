package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/repo"
)

func TestPlantedBugsMatchTheSource(t *testing.T) {
	t.Chdir(repo.Path("."))
	_, err := plant(plantedBugs, mutatedFiles{})
	must.Succeed(t, err)
	for _, b := range plantedBugs {
		declares := func(file string) bool {
			return bytes.Contains(must.Value(os.ReadFile(file)), []byte("func "+b.test+"("))
		}
		if !slices.ContainsFunc(must.Value(filepath.Glob(filepath.Join(b.dir, "*_test.go"))), declares) {
			t.Errorf("update the planted bug %q: %s has no %s", b.name, b.dir, b.test)
		}
	}
	stale := plantedBugs[0]
	stale.old = "code that was removed"
	if _, err := plant([]plantedBug{stale}, mutatedFiles{}); err == nil {
		t.Error("a bug was planted in code that does not exist")
	}
}
