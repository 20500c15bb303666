package monitor

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
)

func TestText(t *testing.T) {
	var p Page
	p.AddText("go_pause_bucket{le=\"+Inf\"} 2\ngo_pause_sum 3\ngo_pause_count 2\ngo_cpu_count 2\n")
	p.Add("tidemark_group_members", 9007199254740991, "a\"b\\c\nd\té")
	want := `# HELP go_cpu_count Reported by the Go runtime or the operating system.
# TYPE go_cpu_count gauge
go_cpu_count 2
# HELP go_pause Reported by the Go runtime or the operating system.
# TYPE go_pause histogram
go_pause_bucket{le="+Inf"} 2
go_pause_sum 3
go_pause_count 2
# HELP tidemark_group_members Members of a group.
# TYPE tidemark_group_members gauge
tidemark_group_members{group="a\"b\\c\nd	é"} 9007199254740991
`
	if diff := cmp.Diff(want, string(p.Text())); diff != "" {
		t.Error(diff)
	}
}

func TestOddLabelsStayDistinctShortAndValid(t *testing.T) {
	long, seen := "x"+strings.Repeat("é", 16000), map[string]bool{}
	for _, value := range []string{"?", "\xff", "\xfe", long + "a", long + "b"} {
		q := quote(value)
		if seen[q] || !utf8.ValidString(q) || len(q) > 300 {
			t.Errorf("%.20q became %q", value, q)
		}
		seen[q] = true
	}
}

func TestDetailIsShownWholeOrNotAtAll(t *testing.T) {
	for _, c := range []struct{ groups, omittedGroups, omittedTopics, series int }{
		{9996, 0, 0, 10000}, {9997, 0, 1, 10000}, {9998, 9998, 0, 4}, {50000, 50000, 0, 4},
	} {
		var p Page
		groups := p.Detail("group")
		p.Detail("topic").Add("tidemark_topic_size_bytes", 1, "t")
		p.Add("tidemark_lag_records", 7)
		for i := range c.groups {
			groups.Add("tidemark_group_members", 1, strconv.Itoa(i))
		}
		text := string(p.Text())
		if n := strings.Count(text, "\ntidemark_"); n != c.series {
			t.Errorf("%d groups: %d series, want %d", c.groups, n, c.series)
		}
		for _, want := range []string{"tidemark_lag_records 7", `{detail="group"} ` + strconv.Itoa(c.omittedGroups),
			`{detail="topic"} ` + strconv.Itoa(c.omittedTopics)} {
			if !strings.Contains(text, want+"\n") {
				t.Errorf("%d groups: %s is missing", c.groups, want)
			}
		}
	}
}
