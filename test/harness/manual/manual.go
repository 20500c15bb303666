// Package manual keeps the generated parts of the pages under doc/ equal to what the code says.
package manual

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Matches compares output with its form in the manual, where … stands for any text and columns may be narrower.
func Matches(output, printed string) bool {
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	want := regexp.MustCompile(` ?… ?`).ReplaceAllString(regexp.QuoteMeta(squeeze(printed)), ".*")
	return regexp.MustCompile("^" + want + "$").MatchString(squeeze(output))
}

// Section checks that a page has text between the lines <!-- NAME:begin --> and <!-- NAME:end -->. With rewrite, it
// puts the text there instead.
func Section(t testing.TB, page, name, text string, rewrite bool) {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+":begin -->\n", "<!-- "+name+":end -->\n"
	before, rest, _ := strings.Cut(string(data), begin)
	old, after, found := strings.Cut(rest, end)
	switch {
	case !found:
		t.Errorf("%s has no section %q", page, name)
	case rewrite:
		if err := os.WriteFile(page, []byte(before+begin+text+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case old != text:
		t.Errorf("%s is out of date; run this test with -rewrite (-page +code):\n%s", page, cmp.Diff(old, text))
	}
}
