package web

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

func TestEveryPageNamesAndKeepsItsZone(t *testing.T) {
	s := nodeOf(&newLog(t, 30).Reader).site()
	targets := regexp.MustCompile(`(?s)href="[^#][^"]*"|<form.*?</form>`)
	for query, status := range map[string]int{"": 200, "view=nodes": 200, "view=topics": 200, "view=groups": 200,
		"view=search&topics=t&text=value": 200, "topic=t": 200, "topic=t&at=0": 200, "topic=u": 404, "from=x": 400} {
		visit(t, s, query, status, "Times in UTC, the node’s time zone")
		page := visit(t, s, query+"&zone=asia/kathmandu", status, "Times in Asia/Kathmandu</summary>")
		for _, target := range targets.FindAllString(page, -1) {
			if !strings.Contains(target, "kathmandu") {
				t.Errorf("%s loses the zone in %s", query, target)
			}
		}
	}
	visit(t, s, "topic=t&zone=Asia/Kathmandu", 200, "2026-09-21 19:58:49.000")
	visit(t, s, "topic=t&zone=Mars&%3Cu+=%3Cu+", 400, `data-rejected="Mars" open`, "-zone=Mars")
	visit(t, s, "topic=t&zone=Europe/Berlin&to=2026-11-01", 200, "in CEST and CET")
}

func TestRepeatedLocalTimesHaveAnOffset(t *testing.T) {
	for _, c := range [][3]string{
		{"Europe/Berlin", "2026-10-24 23:59", "01:59"}, {"Europe/Berlin", "2026-10-25 00:00", "02:00 +02:00"},
		{"Europe/Berlin", "2026-10-25 01:59", "02:59 +01:00"}, {"Europe/Berlin", "2026-10-25 02:00", "03:00"},
		{"Europe/Berlin", "2026-03-29 00:30", "01:30"}, {"Europe/Berlin", "2026-03-29 01:30", "03:30"},
		{"Australia/Lord_Howe", "2026-04-04 15:10", "01:40 +10:30"}, {"Australia/Lord_Howe", "2026-04-04 15:30", "02:00"},
	} {
		v := view{query: query{now: now().In(must.Value(time.LoadLocation(c[0])))}}
		if got := v.formatUnambiguous(must.Value(time.Parse(toMinute, c[1])).UnixMilli(), "15:04"); got != c[2] {
			t.Errorf("%v: got %s", c, got)
		}
	}
}
