package lint

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// banned are words of one machine or one moment. They are written in pieces so that this file passes.
var banned = []string{
	"/wo" + "rk/", "/ro" + "ot/", "/tmp/" + "tm", "/tmp/" + "ksrc", "/tmp/" + "kjson", "/tmp/" + "oracle",
	"proxy." + "golang.org", "sum." + "golang.org", "repo.maven." + "apache.org", "repo1." + "maven.org",
	"registry." + "npmjs", "pypi" + ".org", "crates" + ".io", "deb." + "debian.org",
	"TO" + "DO", "FIX" + "ME", "X" + "XX",
}

func TestBannedWords(t *testing.T) {
	text := []string{".go", ".md", ".txt", ".yml", ".yaml", ".java", ".mod", "Makefile", ".ci/run", ".ci/install",
		".gitignore", ".sh", ".py", ".js", ".mjs", ".ts", "package-lock.json", "packaging/publish"}
	for _, name := range files(t, text...) {
		for i, line := range strings.Split(read(t, name), "\n") {
			for _, word := range banned {
				if strings.Contains(line, word) {
					t.Errorf("%s:%d: %q has no place here", name, i+1, word)
				}
			}
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	fenced  = regexp.MustCompile("(?s)```.*?```")
	notSlug = regexp.MustCompile(`[^\p{L}\p{N}_\- ]`)
)

// slugs returns the anchors of a document's headings, as they are made from headings on the web.
func slugs(text string) map[string]bool {
	out := make(map[string]bool)
	for _, m := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		s := notSlug.ReplaceAllString(strings.ToLower(m[1]), "")
		out[strings.ReplaceAll(s, " ", "-")] = true
	}
	return out
}

// Every relative link of a document leads to a file of the tree, and its anchor to a heading.
func TestLinksResolve(t *testing.T) {
	for _, name := range files(t, ".md", "LICENSE") {
		text := read(t, name)
		for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, "://") || strings.HasPrefix(target, "mailto:") {
				continue
			}
			to := name
			if target != "" {
				to = path.Join(path.Dir(name), target)
			}
			if _, err := os.Stat(filepath.Join(root, to)); err != nil {
				t.Errorf("%s: link to %s: %v", name, m[1], err)
			} else if anchor != "" && strings.HasSuffix(to, ".md") && !slugs(read(t, to))[anchor] {
				t.Errorf("%s: link to %s: no such heading", name, m[1])
			}
		}
	}
}
