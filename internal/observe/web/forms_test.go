package web

import (
	"fmt"
	"html"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

var (
	formElement  = regexp.MustCompile(`(?s)<form.*?</form>`)
	inputElement = regexp.MustCompile(`<input[^>]* name="([^"]*)"(?: value="([^"]*)")?[^>]*>`)
)

// submit returns the query that a browser sends for the form with a button, after the user has changed some fields.
func submit(t *testing.T, page, button string, changes ...string) string {
	t.Helper()
	forms := formElement.FindAllString(page, -1)
	i := slices.IndexFunc(forms, func(form string) bool { return strings.Contains(form, ">"+button+"</button>") })
	if i < 0 {
		t.Fatalf("no form has the button %q", button)
	}
	values := url.Values{}
	for _, m := range inputElement.FindAllStringSubmatch(forms[i], -1) {
		if !strings.Contains(m[0], "checkbox") || strings.Contains(m[0], " checked") {
			values.Add(m[1], html.UnescapeString(m[2]))
		}
	}
	for pair := range slices.Chunk(changes, 2) {
		values.Set(pair[0], pair[1])
	}
	return values.Encode()
}

// click returns the query of the link with a text.
func click(t *testing.T, page, text string) string {
	t.Helper()
	m := regexp.MustCompile(`href="\?([^"#]*)[^"]*">` + regexp.QuoteMeta(text) + "</a>").FindStringSubmatch(page)
	if m == nil {
		t.Fatalf("no link has the text %q", text)
	}
	return html.UnescapeString(m[1])
}

func TestTypedRangeReplacesALookup(t *testing.T) {
	s := nodeOf(&newLog(t, 100).Reader).site()
	page := visit(t, s, fmt.Sprint("topic=t&exact=1&show=bar&at=", began+5000), 200, "value 5.")
	query := submit(t, page, "Show", "from", "14:14:00", "to", "14:14:02")
	page = visit(t, s, query, 200, "value 40.", "value 41.", "-value 42.", "-value 5.", "Each record was read")
	visit(t, s, submit(t, page, "Show", "at", "14:13:27"), 200, "after seeking to 2026-09-21 14:13:27", "value 7.")
}

func TestChangingTheZoneKeepsTheRecords(t *testing.T) {
	s := nodeOf(&newLog(t, 100).Reader).site()
	for _, query := range []string{"from=16:14&to=2026-09-21+16:14:02", "at=today+16:14&show=bar",
		"text=value&from=16:14&to=16:14:02&header=", "from=3560s+ago&to=latest"} {
		page := visit(t, s, "topic=t&zone=Europe/Berlin&"+query, 200, "value 40.")
		changed := submit(t, page, "Change", "zone", "Asia/Kolkata")
		visit(t, s, changed, 200, "19:44:00.000", "value 40.", "-value 39.")
		if strings.Contains(query, "ago") != strings.Contains(changed, "ago") {
			t.Errorf("%s becomes %s", query, changed)
		}
	}
}

func TestSearchFormKeepsItsTerms(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	page := visit(t, s, "topic=t&header=a%3D1&header=b&producer=5,7&invert=1&isolation=read_uncommitted", 200)
	for _, query := range []string{submit(t, page, "Search"), submit(t, page, "Change"),
		click(t, page, "Search several topics") + "&show=search"} {
		visit(t, s, query, 200, " --header a=1 --header b --producer 5,7 --invert --isolation read_uncommitted</pre>")
	}
	for _, terms := range []string{"invert=1", "producer=x", "header=a:+b", "header=%ff", "key=a&isolation=x"} {
		visit(t, s, "topic=t&"+terms, 400, "Nothing was searched")
	}
	visit(t, s, "topic=t&text=a%1Bb", 200, "control characters", "-tidemark log cat")
}

func TestMistypedTimeKeepsTheForm(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	for _, start := range []string{"topic=t", "view=search&topics=t"} {
		page := visit(t, s, start+"&text=value+1.&from=yesterdy", 400, "is not a time", `value="yesterdy"`)
		visit(t, s, submit(t, page, "Search", "from", "yesterday"), 200, "found\n\t\t1 record")
	}
	page := visit(t, s, "topic=t&at=noom", 400, "is not a time", `value="noom"`)
	visit(t, s, submit(t, page, "Show", "at", "14:13:21"), 200, "value 1.", "-value 0.")
}

func TestEarliestAndLatest(t *testing.T) {
	s := nodeOf(&newLog(t, 3).Reader).site()
	visit(t, s, "topic=t&from=earliest&to=Latest", 200, "<h2>Records</h2>", "value 0.", "value 2.")
	visit(t, s, "topic=t&from=earliest&to=latest&text=value", 200, "is complete", "value 0.", "value 2.")
	visit(t, s, "topic=t&at=earliest", 200, "value 0.", " --to-earliest")
	visit(t, s, "topic=t&at=latest", 200, "no records here", " --to-latest")
	visit(t, s, "topic=t&from=latest&text=value", 200, "No matching records", " --from latest")
}

func TestLookupListsWhatAConsumerReads(t *testing.T) {
	for _, aheadMs := range []int64{30 * 60_000, 400 * 86_400_000} {
		log := newLog(t, 10)
		cfg := log.Config()
		cfg.MessageTimestampAfterMaxMs = math.MaxInt64
		log.UpdateConfig(cfg)
		b := record.NewBuilder(record.DefaultBuilderOptions())
		must.Succeed(t, b.Append(began+aheadMs, nil, []byte("ahead"), nil))
		must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
		for log.EndOffset() < 60 {
			add(t, log, "", fmt.Sprintf("value %d.", log.EndOffset()))
		}
		s := nodeOf(&log.Reader).site()
		visit(t, s, fmt.Sprint("topic=t&at=", began+5000), 200, "value 5.", "-older records")
		var page string
		for _, chart := range []string{"topic=t", "topic=t&node=1"} {
			page = visit(t, s, fmt.Sprint(chart, "&at=", began+50_000), 200, ">ahead<", "value 11.", `id="reset" open`,
				"a consumer starts at offset 10", "at least 39 records from before")
		}
		visit(t, s, click(t, page, "List only the records from that time on"), 200, "value 50.", "-value 49.")
	}
}

func TestGroupLeadsToAResetOfTheWholeTopic(t *testing.T) {
	m := newCluster(1)
	m.addTopic("t", 2, 1000)
	m.addGroup("billing", "t", 1)
	groupPage := visit(t, m.site(t), "group=billing", 200)
	s := nodeOf(&newLog(t, 3).Reader, &newLog(t, 3).Reader).site()
	lookUp := func(query string) string { return submit(t, visit(t, s, query, 200), "Show", "at", "14:13:21") }
	visit(t, s, lookUp(click(t, groupPage, "t")), 200, " --group billing --topic t --reset", "-only partition")
	page := visit(t, s, lookUp(click(t, groupPage, "0")), 200, " --topic t:0 ", "This resets only partition 0.")
	visit(t, s, click(t, page, "Reset the whole topic"), 200, " --group billing --topic t --reset", "T14:13:21.000Z")
}

func TestGroupsShowTheirOldestUnreadRecord(t *testing.T) {
	log := newLog(t, 10)
	log.UpdateHighWatermark(10)
	must.Succeed(t, log.SetStartOffset(3))
	n := nodeOf(&log.Reader)
	n.positions = []Position{{"billing", 0, 2}}
	visit(t, n.site(), "topic=t", 200, "<th>Next unread record</th>", ">2026-09-21 14:13:23</a>", "1 deleted unread")
}

func TestLookupStepsHaveExactTimesOnOtherDays(t *testing.T) {
	visit(t, nodeOf(&newLog(t, 3).Reader).site(), "topic=t&at=2026-09-20", 200,
		`aria-current="true"><td>2026-09-21 14:13:20.000</td>`)
}

func TestBinaryDataIsCutBetweenBytesAndHasItsSize(t *testing.T) {
	for _, c := range []struct{ bytes, limit, shown, size int }{
		{200_000, singleBytes, 200_000, 0}, {300_000, singleBytes, singleBytes, 300_000}, {80, listedBytes, 80, 0},
		{81, listedBytes, 80, 81},
	} {
		f := newField([]byte(strings.Repeat("\xfe", c.bytes)), c.limit)
		want := strings.TrimSpace(strings.Repeat("fe ", c.shown))
		if text, cut := strings.CutSuffix(f.Text, "…"); text != want || f.Size != int64(c.size) || cut != (c.size > 0) {
			t.Errorf("%+v: %d characters, size %d", c, len(f.Text), f.Size)
		}
	}
}

func TestSearchShowsTheHeaderThatMatches(t *testing.T) {
	var headers []record.RecordHeader
	for i := range 50 {
		headers = append(headers, record.RecordHeader{Key: fmt.Append(nil, "h", i), Value: fmt.Appendf(nil, "v%d.0", i)})
	}
	log, b := newLog(t, 0), record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(began, nil, nil, headers))
	must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
	for _, terms := range []string{"text=v40.0", "text=h40%3Dv40.0", "header=h40", "header=h40%3Dv40.0"} {
		visit(t, nodeOf(&log.Reader).site(), "topic=t&"+terms, 200, "h40: <bdi>v40.0", "-h39", "more headers")
	}
}
