package web

import (
	"context"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

func TestWarningsOfParameters(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	for query, want := range map[string]string{
		"at=1790000001": "if seconds are meant", "from=now-1M": "read as minutes", "zone=Etc/GMT%2B8": "invert the sign",
		"at=2026-03-29+02:30&zone=europe/berlin": "does not exist", "key=k&offset=2": "a search ignores it",
		"text=a&regexp=false": "any value turns it on", "key=a&key=b": "only the first", `key=[\xc8]\d`: "not a byte",
	} {
		visit(t, s, "topic=t&"+query, 200, "input-warnings", want)
	}
	visit(t, s, "topic=t&from=1h&to=1790000001", 400, "time range is empty", "if seconds are meant")
	visit(t, s, "topic=t&at=01/02/2026", 400, "2026-02-01 or 2026-01-02")
	visit(t, s, "topic=t&at=2026-09-21T16:13:21+02:00&zone=UTC+8", 200, "T22:13:21.000", "-input-warnings")
}

func TestFormsKeepTheMeaningOfATime(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	visit(t, s, "topic=t&from=1790000001", 200, `-value="1970-`)
	visit(t, s, "topic=t&to=1792888200000&zone=Europe/Berlin", 200, `value="2026-10-25 02:30:00 &#43;02:00"`)
}

// firstEvent ends a tail when it flushes.
type firstEvent struct {
	*httptest.ResponseRecorder
	cancel context.CancelFunc
}

func (w firstEvent) Flush() { w.cancel() }

func TestTailWarnsOfParameters(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w, s := firstEvent{httptest.NewRecorder(), cancel}, nodeOf(&newLog(t, 1).Reader).site()
	s.ServeTail(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/tail?topic=t&key=k", nil))
	if !strings.Contains(w.Body.String(), "the live tail ignores it") {
		t.Errorf("no warning in %s", w.Body)
	}
}

func TestSearchFindsWhatOtherToolsPrint(t *testing.T) {
	log := newLog(t, 0)
	add(t, log, "\x00\xc8", "#a")
	add(t, log, "a+b@example.org", "#b")
	s := nodeOf(&log.Reader).site()
	for _, field := range []string{"key", "text"} {
		for _, text := range []string{"0x00c8", "hex 00 c8", "AMg=", `{"base64":"AMg="}`, `"\x00\xc8"`} {
			if got, _ := follow(t, s, "topic=t&"+field+"="+url.QueryEscape(text)); strings.Join(got, " ") != "#a" {
				t.Errorf("%s=%s: %v", field, text, got)
			}
		}
	}
	page := visit(t, s, "topic=t&key=a%2Bb@example.org", 200, "No matching records")
	link := regexp.MustCompile(`href="\?([^"]*)#records">Search for those`).FindStringSubmatch(page)
	if link == nil {
		t.Fatal("no link to the near miss")
	}
	visit(t, s, html.UnescapeString(link[1]), 200, ">#b<", "-Search for those")
}

func TestSearchFindsEscapedJSON(t *testing.T) {
	log := newLog(t, 0)
	add(t, log, "", `{"a": "`+strings.Repeat(`\u00e4`, 50)+`", "name": "Zo\u00EB"}`)
	visit(t, nodeOf(&log.Reader).site(), "topic=t&text="+url.QueryEscape(`"name": "Zoë"`), 200, "found further on",
		"Zoë&#34;}</bdi>")
}
