package lint

import (
	"strings"
	"testing"
)

// Readers arrive at any page from a search, and browse from the index.
func TestPagesAndIndexLinkToEachOther(t *testing.T) {
	index := read(t, "doc/README.md")
	for _, name := range files(t, ".md") {
		page, inManual := strings.CutPrefix(name, "doc/")
		if !inManual || page == "README.md" {
			continue
		}
		if !strings.Contains(index, "]("+page+")") {
			t.Errorf("doc/README.md does not list %s", page)
		}
		footer := "[All pages of the manual](" + strings.Repeat("../", strings.Count(page, "/")) + "README.md)\n"
		if !strings.HasSuffix(read(t, name), "\n\n"+footer) {
			t.Errorf("%s must end with an empty line and %s", name, footer)
		}
	}
}
