//go:build dist && linux

package dist

import "testing"

// TestRename compiles the whole module under another name, so it shares none of its packages with other builds.
func TestRename(t *testing.T) {
	t.Parallel()
	repository := place{dir: copyCheckout(t), env: []string{"GOFLAGS=-trimpath"}}
	before := repository.run(t, "git", "diff")
	contains(t, repository.fail(t, "make", "rename"), "MODULE=")
	contains(t, repository.fail(t, "make", "rename", "MODULE=https://"+gitURL), "nothing was changed")
	equal(t, "changes after refused paths", repository.run(t, "git", "diff"), before)

	repository.run(t, "make", "rename", "MODULE="+gitURL)
	equal(t, "unformatted files", repository.run(t, "gofmt", "-l", "."), "")
	user := publish(t, repository, "v1.999.0")
	user.run(t, "go", "install", gitURL+"/cmd/tidemark@latest")
	contains(t, user.run(t, "./tidemark", "--version"), "tidemark v"+sourceVersion(t)+" ")
	user.run(t, "go", "get", gitURL+"@latest")
	user.run(t, "go", "mod", "tidy")
	contains(t, user.run(t, "go", "test", "-v", "-vet=off"), "--- PASS: TestProduceThenLookUp")
	repository.env = []string{quickFlags(gitURL)}
	repository.run(t, "go", "test", "-vet=off", "./test/lint")
}
