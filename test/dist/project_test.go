//go:build dist && linux

package dist

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const testsGuide = "doc/guides/python-and-node.md"

var quietNode = []string{"npm_config_update_notifier=false", "KAFKAJS_NO_PARTITIONER_WARNING=1"}

// project is a user's project outside the checkout, with a space in its path.
type project struct {
	place
	interpreter, extension string
}

func newProject(t testing.TB, files, interpreter, extension string) project {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my project")
	check(t, os.CopyFS(dir, os.DirFS(files)))
	check(t, os.Symlink(top(t, "dist"), dir+"/dist"))
	return project{place{dir: dir}, interpreter, extension}
}

// activate makes a virtual environment and puts it on PATH.
func (p project) activate(t testing.TB) project {
	t.Helper()
	p.run(t, "python3", "-m", "venv", "venv")
	return p.with("PATH="+p.dir+"/venv/bin:"+os.Getenv("PATH"), "PIP_DISABLE_PIP_VERSION_CHECK=1")
}

// pythonProject has a new virtual environment with the clients and the wheel.
func pythonProject(t testing.TB) project {
	t.Helper()
	p := newProject(t, "testdata/python", "venv/bin/python", ".py").activate(t)
	p.run(t, "venv/bin/pip", "install", "--quiet", "--no-deps", "--no-compile", "-r", "requirements.txt")
	p.install(t, "pip install", "PIP_INDEX_URL")
	return p
}

// npmProject has KafkaJS, TypeScript and the npm package.
func npmProject(t testing.TB) project {
	t.Helper()
	p := newProject(t, "testdata/npm", "node", ".js").with(quietNode...)
	p.run(t, "npm", "ci", "--ignore-scripts", "--no-audit", "--prefer-offline")
	p.install(t, "npm install", "npm_config_registry", "npm_config_audit=true", "npm_config_cache="+t.TempDir())
	return p
}

// install runs the guide's command that begins with the given words. The variable names a registry, which must not be
// asked anything.
func (p project) install(t testing.TB, words, variable string, env ...string) {
	t.Helper()
	command := regexp.MustCompile(`(?m)^    (` + words + ` .*)$`).FindStringSubmatch(read(t, top(t, testsGuide)))
	if command == nil {
		t.Fatalf("%s has no command %q", testsGuide, words)
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("%s asks the registry for %s", command[1], r.URL)
		http.NotFound(w, r)
	}))
	defer registry.Close()
	p.with(variable+"="+registry.URL).with(env...).run(t, "sh", "-c", command[1])
}

func (p project) with(env ...string) project {
	p.env = slices.Concat(p.env, env)
	return p
}

// examples returns the blocks of a page that are marked with the language.
func examples(t testing.TB, page, language string) (blocks []string) {
	t.Helper()
	for _, rest := range strings.Split(read(t, top(t, page)), "```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		blocks = append(blocks, block)
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no example in %s", page, language)
	}
	return blocks
}

// only returns the one artefact that matches a pattern.
func only(t testing.TB, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(top(t, "dist/"+pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%s matches %q (%v); run make dist", pattern, found, err)
	}
	return found[0]
}
