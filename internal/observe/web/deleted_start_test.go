package web

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

func TestSearchSaysThatItsStartIsDeleted(t *testing.T) {
	trimmed := newLog(t, 60)
	trimmed.UpdateHighWatermark(trimmed.EndOffset())
	must.Succeed(t, trimmed.SetStartOffset(20))
	s := nodeOf(&newLog(t, 3).Reader, &trimmed.Reader).site()
	const note, complete = "the oldest remaining record is from 2026-09-21 14:13:40", "The search is complete"
	early, late := fmt.Sprint("topic=t&from=", began), fmt.Sprint("topic=t&from=", began+20_001)
	visit(t, s, early+"&text=value+21.", 200, note, "only the records that remain", "-"+complete)
	visit(t, s, early+"&show=records", 200, note)
	visit(t, s, fmt.Sprint("topic=t&show=records&at=", began), 200, note)
	visit(t, s, late+"&text=value+21.", 200, "-may have removed", complete)
	visit(t, s, "topic=t&text=value+21.", 200, note, "-"+complete)
	visit(t, s, "topic=t&partition=0&text=value+1.", 200, "-may have removed", complete)

	firstPage := visit(t, s, early+"&text=value", 200, note, "Continue")
	next := regexp.MustCompile(`href="\?([^"#]*)#records">Continue`).FindStringSubmatch(firstPage)[1]
	visit(t, s, html.UnescapeString(next), 200, note, "only the records that remain")

	must.Succeed(t, trimmed.SetStartOffset(60))
	visit(t, s, late+"&text=value", 200, "has no records left", "-"+complete)
}

func TestSegmentBarStartsAtTheFirstRecord(t *testing.T) {
	log := newLog(t, 0)
	for second := int64(0); second < 400; second += 100 { // two batches in each segment
		addBatch(t, log, map[int64][]string{}, 6000, second, second+50)
	}
	page := visit(t, nodeOf(&log.Reader).site(), fmt.Sprint("topic=t&from=", began-20_000, "&to=", began+380_000), 200)
	var lefts []string
	for _, m := range regexp.MustCompile(`title="Segment [^>]*left:(\d+)`).FindAllStringSubmatch(page, -1) {
		lefts = append(lefts, m[1])
	}
	if got := strings.Join(lefts, " "); got != "5 55" {
		t.Errorf("the segments start at %s %%", got)
	}
}
