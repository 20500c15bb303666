//go:build dist && linux

package dist

import (
	"fmt"
	"regexp"
	"testing"
	"time"
)

// BenchmarkFirstRecord follows the guide from an empty project to the end of the example that consumes a record.
func BenchmarkFirstRecord(b *testing.B) {
	b.Run("python", func(b *testing.B) {
		client := regexp.MustCompile(`confluent-kafka==.*`).FindString(read(b, "testdata/python/requirements.txt"))
		for b.Loop() {
			p := newProject(b, b.TempDir(), "venv/bin/python", ".py").activate(b)
			write(b, p.dir+"/example.py", examples(b, testsGuide, "python")[0], 0o644)
			lap(b, "package", func() { p.install(b, "pip install", "PIP_INDEX_URL") })
			lap(b, "client", func() { p.run(b, "venv/bin/pip", "install", "--no-cache-dir", client) })
			lap(b, "example", func() { p.run(b, p.interpreter, "example.py") })
		}
	})
	b.Run("npm", func(b *testing.B) {
		client := regexp.MustCompile(`"kafkajs": "(.*)"`).FindStringSubmatch(read(b, "testdata/npm/package.json"))[1]
		for b.Loop() {
			p := newProject(b, b.TempDir(), "node", ".js").with(quietNode...).with("npm_config_cache=" + b.TempDir())
			write(b, p.dir+"/package.json", "{}", 0o644)
			write(b, p.dir+"/example.mjs", examples(b, testsGuide, "js")[0], 0o644)
			lap(b, "package", func() { p.install(b, "npm install", "npm_config_registry") })
			lap(b, "client", func() { p.run(b, "npm", "install", "--no-audit", "kafkajs@"+client) })
			lap(b, "example", func() { p.run(b, p.interpreter, "example.mjs") })
		}
	})
}

// lap prints the time of one step. The registry's speed varies, so a mean would hide too much.
func lap(b *testing.B, name string, step func()) {
	began := time.Now()
	step()
	fmt.Printf("%s %s: %.2f s\n", b.Name(), name, time.Since(began).Seconds())
}
