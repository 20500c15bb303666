package web

import (
	"context"
	"fmt"
	"html"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestWarningsOfParameters(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	for query, want := range map[string]string{
		"from=now-1M": "read as minutes", "zone=Etc/GMT%2B8": "invert the sign",
		"at=2026-03-29+02:30&zone=europe/berlin": "does not exist", "key=k&offset=2": "a search ignores it",
		"text=a&regexp=false": "any value turns it on", "key=a&key=b": "only the first", `key=[\xc8]\d`: "not a byte",
	} {
		visit(t, s, "topic=t&"+query, 200, "input-warnings", want)
	}
	visit(t, s, "topic=t&from=now-1M&to=1790000001", 400, "time range is empty", "read as minutes")
	visit(t, s, "topic=t&at=1790000001", 200, "value 1.", "-value 0.", "-input-warnings")
	visit(t, s, "topic=t&at=99999999999999999", 400, "is ambiguous")
	visit(t, s, "topic=t&at=01/02/2026", 400, "2026-02-01 or 2026-01-02")
	visit(t, s, "topic=t&at=2026-09-21T16:13:21+02:00&zone=UTC+8", 200, "T22:13:21.000", "-input-warnings")
}

func TestFormsKeepTheMeaningOfATime(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	visit(t, s, "topic=t&from=1790000001", 200, `-value="1970-`)
	visit(t, s, "topic=t&to=1792888200000&zone=Europe/Berlin", 200, `value="2026-10-25 02:30:00 &#43;02:00"`)
}

func TestLinksAreExactForTimestampsInOtherUnits(t *testing.T) {
	for _, first := range []int64{began / 1000, began * 1000} {
		log, want := newLog(t, 0), []string(nil)
		cfg := log.Config()
		cfg.MessageTimestampAfterMaxMs = math.MaxInt64
		log.UpdateConfig(cfg)
		for i := range int64(3 * pageRecords) {
			b := record.NewBuilder(record.DefaultBuilderOptions())
			must.Succeed(t, b.Append(first+i, nil, fmt.Append(nil, "#", 100+i), nil))
			must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
			want = append(want, fmt.Sprint("#", 100+i))
		}
		s, span := nodeOf(&log.Reader).site(), fmt.Sprint("topic=t&from=ms:", first+5, "&to=ms:", first+70)
		for _, query := range []string{span, span + "&text=%23"} {
			if got, _ := follow(t, s, query); !slices.Equal(got, want[5:70]) {
				t.Errorf("%s: %v", query, got)
			}
		}
		if first < began { // the time axis ends before the microseconds
			visit(t, s, span, 200, fmt.Sprintf(`data-from="ms:%d"`, first+5), fmt.Sprintf(`value="ms:%d"`, first+5))
		}
	}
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
	visit(t, s, "topic=t&text="+url.QueryEscape(`"\x00\xc8"`), 200, "Search for those")
	for _, field := range []string{"key", "text", "regexp=1&text"} {
		for _, text := range []string{"0x00c8", "hex 00 c8", "AMg=", `{"base64":"AMg="}`, `"\x00\xc8"`} {
			if field == "text" && strings.Contains(text, `\`) {
				continue
			}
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
