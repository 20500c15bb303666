//go:build dist && linux

package dist

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const npmPackage = "tidemark-kafka-*.tgz"

func TestNPM(t *testing.T) {
	t.Parallel()
	p := npmProject(t)
	t.Run("node", func(t *testing.T) {
		contains(t, p.run(t, "node", "--test", "--test-reporter=tap", "broker.test.js", "clients.test.mjs"),
			"# fail 0", "# skipped 0")
	})
	t.Run("endings", func(t *testing.T) {
		p.testEndings(t, slices.Concat(endings, []ending{{way: "thread"}}))
	})
	t.Run("a forgotten stop lets Node end", func(t *testing.T) {
		temporary := t.TempDir()
		p.with("TMPDIR="+temporary).run(t, "node", "owner.js", "forget")
		waitUntilClean(t, temporary)
	})
	t.Run("types", func(t *testing.T) {
		for _, name := range []string{"typed.mts", "typed.cts"} {
			write(t, p.dir+"/"+name, read(t, p.dir+"/typed.ts"), 0o644)
		}
		p.run(t, "node_modules/.bin/tsc", "--strict", "--noEmit", "--module", "nodenext", "--target", "es2025",
			"typed.mts", "typed.cts")
	})
	t.Run("examples", func(t *testing.T) {
		for _, page := range []string{testsGuide, "packaging/npm/README.md"} {
			for _, example := range examples(t, page, "js") {
				write(t, p.dir+"/example.mjs", example, 0o644)
				p.run(t, "node", "example.mjs")
			}
		}
	})
	t.Run("contents", func(t *testing.T) { checkNPMPackage(t, p.dir+"/node_modules/tidemark-kafka/") })
}

func checkNPMPackage(t *testing.T, dir string) {
	var manifest map[string]any
	check(t, json.Unmarshal([]byte(read(t, dir+"package.json")), &manifest))
	for _, key := range []string{"scripts", "dependencies", "optionalDependencies", "peerDependencies"} {
		if manifest[key] != nil {
			t.Errorf("the package has %s", key)
		}
	}
	name := filepath.Base(only(t, npmPackage))
	equal(t, "the file's name", name, "tidemark-kafka-"+manifest["version"].(string)+".tgz")
	contains(t, read(t, artefact(t, "SHA256SUMS")), name)
	contains(t, read(t, dir+"LICENSE"), "Apache License")
	contains(t, read(t, dir+"THIRD-PARTY-NOTICES"), "franz-go")
	for _, platform := range platforms() {
		binary := dir + "bin/" + strings.Replace(platform, "amd64", "x64", 1) + "/tidemark"
		run(t, "test", "-x", binary)
		checkPlatform(t, read(t, binary), platform)
	}
}
