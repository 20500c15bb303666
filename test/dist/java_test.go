//go:build dist && linux

package dist

import (
	"archive/zip"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

const javaGuide = "doc/guides/java.md"

// mavenProject is a Spring Boot project with the guide's dependency and examples. It has its own local repository, so
// that the user's does not get the jar.
func mavenProject(t *testing.T) project {
	t.Helper()
	cache, err := os.UserCacheDir()
	check(t, err)
	repository := cache + "/tidemark/maven"
	t.Cleanup(func() { check(t, os.RemoveAll(repository+"/tidemark")) })
	p := newProject(t, "testdata/maven", "sh", ".sh").with("XDG_CACHE_HOME="+t.TempDir(),
		"MAVEN_OPTS="+os.Getenv("MAVEN_OPTS")+" -Dmaven.repo.local="+repository)
	install := regexp.MustCompile(`(?m)^    mvn .*$`).FindString(read(t, top(t, javaGuide)))
	place{top(t, "."), p.env}.run(t, "sh", "-c", install)
	dependency := strings.Replace(examples(t, javaGuide, "xml")[0], "VERSION", releasedVersion(t), 1)
	pom := strings.Replace(read(t, p.dir+"/pom.xml"), "<!-- the guide's dependency -->", dependency, 1)
	write(t, p.dir+"/pom.xml", pom, 0o644)
	for _, example := range examples(t, javaGuide, "java") {
		name := regexp.MustCompile(`(?m)^class (\w+)`).FindStringSubmatch(example)[1]
		write(t, p.dir+"/src/test/java/example/"+name+".java", "package example;\n"+example, 0o644)
	}
	return p
}

func TestJava(t *testing.T) {
	t.Parallel()
	p, temporary := mavenProject(t), t.TempDir()
	out := p.run(t, "mvn", "-B", "--no-transfer-progress", "test", "-DargLine=-Djava.io.tmpdir="+temporary)
	contains(t, out, "Tests run: 9, Failures: 0, Errors: 0, Skipped: 0")
	waitUntilClean(t, temporary)
	t.Run("endings", func(t *testing.T) { p.testEndings(t, endings) })
	t.Run("without a cache directory", func(t *testing.T) {
		p.with("XDG_CACHE_HOME="+p.dir+"/pom.xml", "TMPDIR="+temporary).run(t, "sh", "owner.sh", "forget")
		waitUntilClean(t, temporary)
	})
	t.Run("another platform", func(t *testing.T) {
		out := p.with("JAVA_TOOL_OPTIONS=-Dos.arch=s390x", "TMPDIR="+temporary).fail(t, "sh", "owner.sh", "forget")
		contains(t, out, "no binary for linux on s390x")
	})
}

func TestJarContents(t *testing.T) {
	t.Parallel()
	jar, err := zip.OpenReader(only(t, "tidemark-junit-*.jar"))
	check(t, err)
	defer jar.Close()
	file := func(name string) string {
		data, err := fs.ReadFile(jar, name)
		check(t, err)
		return string(data)
	}
	contains(t, file("META-INF/THIRD-PARTY-NOTICES"), "franz-go")
	for _, platform := range platforms() {
		checkPlatform(t, file("tidemark/junit/"+platform+"/tidemark"), platform)
	}
}
