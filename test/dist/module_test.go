//go:build dist && linux

package dist

import (
	"strings"
	"testing"
)

// gitURL never reaches the network: git maps it to a local repository and may use no other protocol.
const gitURL = "git.example.invalid/team/tidemark.git"

// publish commits a copy of the checkout, with a tag unless tag is empty. It returns a new module outside the checkout
// that contains testdata/user and can fetch the copy from gitURL.
func publish(t *testing.T, repository place, tag string) place {
	t.Helper()
	repository.run(t, "go", "mod", "tidy") // fills the module cache, which is the user's first proxy
	config := t.TempDir() + "/gitconfig"
	write(t, config, "[user]\nname = Test\nemail = test@example.invalid\n"+
		"[protocol]\nallow = never\n[protocol \"file\"]\nallow = always\n"+
		"[url \"file://"+repository.dir+"\"]\ninsteadOf = https://"+gitURL+"\n"+
		"insteadOf = https://"+strings.TrimSuffix(gitURL, ".git")+"\n", 0o644)
	repository.env = []string{"GIT_CONFIG_GLOBAL=" + config}
	repository.run(t, "sh", "-c", "git checkout -B main && git add --all && git commit --allow-empty -m Publish")
	if tag != "" {
		repository.run(t, "git", "tag", "--force", tag)
	}

	// The user's module can select other versions for the tests of dependencies. Those are not in the cache.
	proxies := "file://" + run(t, "go", "env", "GOMODCACHE") + "/cache/download," + run(t, "go", "env", "GOPROXY")
	dir, module := t.TempDir(), repository.run(t, "go", "list", "-m")
	user := place{dir, []string{"GIT_CONFIG_GLOBAL=" + config, "GOPRIVATE=" + gitURL,
		"GONOPROXY=" + gitURL, "GOPROXY=" + proxies, "GOSUMDB=off",
		"GOMODCACHE=" + t.TempDir(), "GOBIN=" + dir, "CGO_ENABLED=0", quickFlags(module)}}
	user.run(t, "cp", repository.dir+"/test/dist/testdata/user/user_test.go", ".")
	user.run(t, "go", "mod", "init", "user")
	return user
}

// sourceVersion returns the number that every build prints.
func sourceVersion(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(read(t, top(t, "cmd/tidemark/VERSION")))
}

// TestReplaceRecipe follows the instructions for Go users in doc/guides/go.md.
func TestReplaceRecipe(t *testing.T) {
	t.Parallel()
	module := run(t, "go", "list", "-m")
	user := publish(t, place{dir: copyCheckout(t)}, "")
	user.run(t, "go", "mod", "edit", "-require", module+"@v0.0.0", "-replace", module+"="+gitURL+"@main")
	user.run(t, "go", "mod", "tidy")
	contains(t, user.run(t, "go", "test", "-v", "-vet=off"), "--- PASS: TestProduceThenLookUp")
	user.run(t, "go", "get", "-tool", module+"/cmd/tidemark@v0.0.0")
	user.run(t, "go", "install", module+"/cmd/tidemark")
	version := user.run(t, "go", "list", "-m", "-f", "{{.Replace.Version}}", module)
	commit := version[strings.LastIndex(version, "-")+1:]
	contains(t, user.run(t, "./tidemark", "--version"), "tidemark v"+sourceVersion(t)+" commit "+commit+" ")
}
