package logcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"tidemark/test/golden"
)

func TestHistogramAgreesWithCat(t *testing.T) {
	dir := golden.Load(t, "01-seed-demo").TreePath(t, golden.Dir0)
	records, _, _ := callLog(t, "cat --json", dir)
	var times []int64
	for line := range strings.Lines(records) {
		var r struct{ Timestamp int64 }
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		times = append(times, r.Timestamp)
	}
	for _, flags := range []string{"", " --exact", " --by minute", " --by 7d --zone Asia/Kolkata"} {
		out, errs, status := callLog(t, "histogram --json"+flags, dir)
		var h histogram
		if err := json.Unmarshal([]byte(out), &h); err != nil || status != 0 || h.Outside != 0 || len(h.Bars) == 0 {
			t.Fatalf("%s: status %d\n%s%s", flags, status, out, errs)
		}
		for _, b := range h.Bars {
			n := int64(0)
			for _, ms := range times {
				if b.From <= ms && ms < b.To {
					n++
				}
			}
			if n < b.Offsets.Least || n > b.Offsets.Most || h.Exact && b.Offsets.Least != b.Offsets.Most {
				t.Errorf("%s: %+v, but cat prints %d records", flags, b, n)
			}
		}
	}
}

func TestHistogramMessages(t *testing.T) {
	dir := golden.Load(t, "01-seed-demo").TreePath(t, golden.Dir0)
	for _, c := range []struct {
		flags, want string
		status      int
	}{
		{"--by hour", strings.Repeat("#", barWidth), 0},
		{"--from 2999-01-01", "no records to show\nnot in these bars", 0},
		{"--by fortnight", "give second, minute", 2},
		{"--by 0s", "give second, minute", 2},
		{"--by second --from 1980-01-01", "the limit is 100 000", 2},
		{"--from 2026-02-01 --to 2026-01-01", "the range is empty", 2},
		{"--to soon", "is not a time", 2},
	} {
		out, errs, status := callLog(t, "histogram "+c.flags, dir)
		if status != c.status || !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: status %d\n%s%s", c.flags, status, out, errs)
		}
	}
}

func TestHistogramWarnsOfAMissingTimeIndex(t *testing.T) {
	dir := golden.Load(t, "10-crash-missing-all-indexes").TreePath(t, golden.Before)
	for flags, warns := range map[string]bool{"": true, "--exact": false} {
		if _, errs, _ := callLog(t, "histogram "+flags, dir); strings.Contains(errs, "no usable time index") != warns {
			t.Errorf("%q: %q", flags, errs)
		}
	}
}
