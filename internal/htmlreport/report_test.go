package htmlreport_test

import (
	"html"
	"strings"
	"testing"
	"time"

	"tidemark/internal/htmlreport"
	"tidemark/internal/inspect"
	"tidemark/test/golden"
	"tidemark/vfs"
)

// Paths and file names come from the user, and appear in the title, the findings and the charts.
func TestUserTextIsEscaped(t *testing.T) {
	const name = `<u a="b">&`
	fsys, dir := vfs.NewMem(), "/data/"+name+"-0"
	golden.Load(t, "03-out-of-order").CopyTo(t, fsys, golden.Dir0, dir)
	if err := vfs.WriteFileAtomic(fsys, dir+"/"+name, nil); err != nil {
		t.Fatal(err)
	}
	targets, err := inspect.Resolve(fsys, []string{dir})
	if err != nil {
		t.Fatal(err)
	}
	settings, err := inspect.NewSettings(fsys, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	o := htmlreport.Options{Settings: settings, Zone: time.UTC, Title: dir, MaxPartitions: 1}
	if err := htmlreport.Write(t.Context(), fsys, targets, o, &page); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"<u ": false, `a="b"`: false, html.EscapeString(name): true, string(inspect.Strange): true, "<svg": true,
	} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("%q in the page: want %v", text, want)
		}
	}
}
