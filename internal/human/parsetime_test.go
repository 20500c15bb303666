package human_test

import (
	"testing"
	"time"

	"tidemark/internal/human"
)

// TestParseTime reads every form of a time.
func TestParseTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	tests := []struct {
		text string
		want string // in UTC; "" an error
		warn bool
	}{
		{"1700000000000", "2023-11-14T22:13:20.000Z", false},
		{"1700000000", "1970-01-20T16:13:20.000Z", true},
		{"1700000000000000", "", true},
		{"1700000000000000000", "", true},
		{"0", "1970-01-01T00:00:00.000Z", false},
		{"-1", "none", true},
		{"20261224", "1970-01-01T05:37:41.224Z", true},
		{"202612241613", "", true},
		{"20261224161350", "", true},
		{"2026-10-25 02:30", "", true},
		{"2026-10-25T02:30:00+02:00", "2026-10-25T00:30:00.000Z", false},
		{"yesterday noon", "2026-11-29T11:00:00.000Z", false},
		{"an hour ago", "2026-11-30T11:00:00.000Z", false},
		{"yesterday 14:00", "2026-11-29T13:00:00.000Z", false},
		{"Today 9:05:07", "2026-11-30T08:05:07.000Z", false},
		{"2026-11-30T12:00:00Z", "2026-11-30T12:00:00.000Z", false},
		{"2026-11-30 12:00:00.5+01:00", "2026-11-30T11:00:00.500Z", false},
		{"2026-11-30T12:00:05", "2026-11-30T11:00:05.000Z", false},
		{"2026-07-01 12:00", "2026-07-01T10:00:00.000Z", false},
		{"2026-11-30", "2026-11-29T23:00:00.000Z", false},
		{"now", "2026-11-30T12:00:00.000Z", false},
		{"today", "2026-11-29T23:00:00.000Z", false},
		{"yesterday", "2026-11-28T23:00:00.000Z", false},
		{"2h ago", "2026-11-30T10:00:00.000Z", false},
		{"1d12h ago", "2026-11-29T00:00:00.000Z", false},
		{"3 weeks ago", "2026-11-09T12:00:00.000Z", false},
		{"1.5 hours ago", "2026-11-30T10:30:00.000Z", false},
	}
	for _, tt := range tests {
		got, err := human.ParseTime(tt.text, berlin, now)
		if err != nil {
			t.Errorf("%q: %v", tt.text, err)
			continue
		}
		if text := human.FormatTime(got.Ms, time.UTC); tt.want != "" && text != tt.want ||
			(got.Warning != "") != tt.warn {
			t.Errorf("%q: %s, warning %q", tt.text, text, got.Warning)
		}
	}
	if got := human.FormatTime(-1, berlin); got != "none" {
		t.Errorf("no timestamp is shown as %q", got)
	}
	for _, bad := range []string{
		"", "soon", "+2h", "ago", "5 parsecs ago", "2026-13-01", "24:01", "1e30 weeks ago", "today 25:00", "todays",
		"24.12.2026", "12/24/2026", "12:00 CST", "Mon 14:00", "now+1h", "UTC", "@1700000000000", "14.30", "2026-11",
	} {
		if got, err := human.ParseTime(bad, berlin, now); err == nil {
			t.Errorf("%q: %+v", bad, got)
		}
	}
}

func TestSpellingsOfOneTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	want := time.Date(2026, 12, 24, 14, 0, 0, 0, berlin)
	for _, text := range []string{
		"14:00", "2pm", "today at 2:00 PM", "14:00 today", "13:00Z", "13:00 utc", "-1h", "1h", "now-1h", "now - 60 min",
		"2026-12-24 13:00 UTC", "2026-12-24 14:00 +0100", "2026-12-24T14:00:00+0100", "2026-12-24 15:00+02",
		"2026-12-24 08:00 America/New_York", "2026-12-24 15:00 CEST", "2026-12-24 14:00:00 +0100 CET", "2026/12/24 14:00",
		"Dec 24 2026 14:00", "December 24, 2026 2 pm", "Thu Dec 24 14:00:00 CET 2026", "Thu Dec 24 01:00:00 PM UTC 2026",
		"Thu, 24 Dec 2026 13:00:00 GMT", "@1798117200", "20261224T130000Z", "[2026-12-24 14:00:00,000]",
	} {
		if got, err := human.ParseTime(text, berlin, want.Add(time.Hour)); err != nil || got.Ms != want.UnixMilli() {
			t.Errorf("%q: got %s, %v", text, human.FormatTime(got.Ms, berlin), err)
		}
	}
}
