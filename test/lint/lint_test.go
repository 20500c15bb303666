// Package lint holds the rules about the source tree that the linters in .golangci.yml cannot express: the order of
// layers (doc/internals/layers.txt), users of exported names, wire codes of errors, and references to files and
// headings.
package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// root is the top of the tree, relative to this package.
const root = "../.."

// goldenData holds files that Kafka wrote. They are never edited, so no rule applies to them.
const goldenData = "test/golden/data"

// files returns the paths, relative to the top, that end in one of the suffixes. It skips golden data and build output.
func files(t *testing.T, suffixes ...string) []string {
	t.Helper()
	skipped := map[string]bool{".git": true, "bin": true, "dist": true, "tidemark-data": true, goldenData: true}
	var out []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
		if d.IsDir() {
			if skipped[rel] {
				return fs.SkipDir
			}
			return nil
		}
		for _, s := range suffixes {
			if strings.HasSuffix(rel, s) {
				out = append(out, rel)
				break
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(out) == 0 {
		t.Fatalf("no file ends in %q: the walk is broken", suffixes)
	}
	return out
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
