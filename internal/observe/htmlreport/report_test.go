package htmlreport_test

import (
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tidemark/internal/observe/htmlreport"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/test/golden"
	"tidemark/vfs"
)

// Paths and file names come from the user, and appear in the title, the findings and the charts.
func TestUserTextIsEscaped(t *testing.T) {
	const name = `<u a="b">&` + "\u202e:"
	fsys, dir := vfs.NewMem(), "/data/"+name+"-0"
	golden.Load(t, "03-out-of-order").CopyTo(t, fsys, golden.Dir0, dir)
	if err := vfs.WriteFileAtomic(fsys, dir+"/"+name, nil); err != nil {
		t.Fatal(err)
	}
	targets, err := target.Resolve(fsys, []string{dir})
	if err != nil {
		t.Fatal(err)
	}
	settings, err := target.NewSettings(fsys, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	o := htmlreport.Options{Settings: settings, Zone: time.UTC, Title: dir, MaxPartitions: 1}
	if err := htmlreport.Write(t.Context(), fsys, targets, o, &page); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"<u ": false, `a="b"`: false, "\u202e": false, html.EscapeString(`<u a="b">&\u202e`): true,
		string(verify.Strange): true, "<svg": true,
		`href="#topic-%3cu%20a%3d%22b%22%3e%26%5cu202e%3a"`: true, `id="topic-&lt;u a=&#34;b&#34;&gt;&amp;\u202e:"`: true,
	} {
		if strings.Contains(page.String(), text) != want {
			t.Errorf("%q in the page: want %v", text, want)
		}
	}
}

// pageOf returns the report on a golden partition, as of 1970: all its records lie in the future.
func pageOf(t *testing.T, name string, tree golden.Tree) string {
	t.Helper()
	targets, err := target.Resolve(vfs.OS(), []string{golden.Load(t, name).TreePath(t, tree)})
	if err != nil {
		t.Fatal(err)
	}
	settings, err := target.NewSettings(vfs.OS(), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	o := htmlreport.Options{Settings: settings, Now: time.UnixMilli(1), Zone: time.UTC, MaxPartitions: 1}
	if err := htmlreport.Write(t.Context(), vfs.OS(), targets, o, &page); err != nil {
		t.Fatal(err)
	}
	return page.String()
}

func TestLayout(t *testing.T) {
	if strings.Contains(pageOf(t, "01-empty", golden.Dir0), "<svg") {
		t.Error("an empty partition has a chart")
	}
	page := pageOf(t, "10-crash-flip-middle-segment", golden.Before)
	lastError := strings.LastIndex(page, `<td class="error">`)
	if lastError < 0 || lastError > strings.Index(page, string(verify.FutureTime)) {
		t.Error("want the errors first, and then the warning about the future")
	}
	chart, _, _ := strings.Cut(page, "</svg>")
	heights := func(attribute string) (all []float64) {
		for _, m := range regexp.MustCompile(attribute+`="([^"]+)"`).FindAllStringSubmatch(chart, -1) {
			y, _ := strconv.ParseFloat(m[1], 64)
			all = append(all, y)
		}
		return all
	}
	const font, radius = 20, 4 // on a phone
	dots := heights("cy")
	for _, y := range heights(`<text \S+ y`) {
		if y+font/4 > slices.Min(dots)-radius && y-font < slices.Max(dots)+radius {
			t.Errorf("the label at height %v lies among the dots", y)
		}
	}
}
