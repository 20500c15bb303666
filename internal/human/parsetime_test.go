package human_test

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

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
		{"1700000000", "2023-11-14T22:13:20.000Z", false},
		{"1700000000s", "2023-11-14T22:13:20.000Z", false},
		{"ms:1700000000", "1970-01-20T16:13:20.000Z", false},
		{"CreateTime:1700000000", "1970-01-20T16:13:20.000Z", false},
		{"5000", "1970-01-01T00:00:05.000Z", true},
		{"1700000000000000", "2023-11-14T22:13:20.000Z", false},
		{"1700000000000000000", "2023-11-14T22:13:20.000Z", false},
		{"0", "1970-01-01T00:00:00.000Z", false},
		{"20261224", "2026-12-23T23:00:00.000Z", false},
		{"202612241613", "2026-12-24T15:13:00.000Z", false},
		{"20261224161350", "2026-12-24T15:13:50.000Z", false},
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
		got, warning, err := parse(tt.text, berlin, now)
		if err != nil {
			t.Errorf("%q: %v", tt.text, err)
			continue
		}
		if text := human.FormatTime(got, time.UTC); tt.want != "" && text != tt.want ||
			(warning != "") != tt.warn {
			t.Errorf("%q: %s, warning %q", tt.text, text, warning)
		}
	}
	if got := human.FormatTime(-1, berlin); got != "none" {
		t.Errorf("no timestamp is shown as %q", got)
	}
	for _, bad := range []string{
		"", "soon", "+2h", "ago", "5 parsecs ago", "2026-13-01", "24:01", "1e30 weeks ago", "today 25:00", "todays",
		"24.12.26", "01/02/2026", "12:00 CST", "mar 14:00", "last", "now+1h", "UTC", "@1700000000000", "14.30", "2026-11",
		"2 ago", "2 mon ago", "2026-02-30", "31.04.2026", "2026-24-12", "14:00 AM", "pm", "2026-12-24 14", "12:00 IST",
		"last yesterday", "last 14:00", "last Mon 2026-12-21", "monday last", "mon tue", "next monday", "monday 3",
		"2026-12-24-14:00", "9:00-9:30", "09:00 - 10:00", "2pm-3pm", "yesterday -1", "today - 2:00", "now-1d/d", "P", "PT",
		"24-Dec-26", "Dec 2026", "1,5h", "1,000", "1.5 months", "today 2026-12-24", "2026 12 14", "14:001", "24 jui 2026",
		"2026年13月1日", "1798117200000 UTC", "2026-12-24T13:00:00.000Z (5)", "14:00 (Pacific Time)", "14:00 Mars/Base",
	} {
		if got, _, err := parse(bad, berlin, now); err == nil {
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
		if got, _, err := parse(text, berlin, want.Add(time.Hour)); err != nil || got != want.UnixMilli() {
			t.Errorf("%q: got %s, %v", text, human.FormatTime(got, berlin), err)
		}
	}
}

func parse(text string, zone *time.Location, now time.Time) (ms int64, warnings string, err error) {
	ms, err = human.ParseTime(text, zone, now, func(warning string) { warnings += warning + "\n" })
	return ms, warnings, err
}

var christmasEve = time.Date(2026, 12, 24, 15, 0, 0, 0, time.UTC)

func TestUnambiguousTimesNeedNoWarning(t *testing.T) {
	const want = 1798117200000
	for _, text := range []string{
		"24.12.2026 13:00", "24/12/2026 13:00", "24-12-2026T13:00:00", "12/24/2026, 1:00:00\u202fPM", "24.12.2026 13.00",
		"Do 24. Dez 14:00:00 CET 2026", "Donnerstag, 24. Dezember 2026 um 14 Uhr MEZ", "jeu. 24 déc. 2026 à 13h00",
		"24 de diciembre de 2026, 1:00 p. m.", "Чт 24 дек 2026 16:00:00 MSK", "Thursday, December 24th, 2026 at 1pm",
		"2026年12月24日 13:00:00", "2026年12月24日 星期四 下午1点", "2026/12/24(木) 22:00 JST", "2026. 12. 24. 오후 1:00:00",
		"2026.12.24 13:00", "２０２６－１２－２４\u3000１３：００", "2026-12-24 21:00 GMT+8", "今天下午1:00", "٢٠٢٦/١٢/٢٤ ١٣:٠٠",
		"\u200e2026\u201112\u201124\u00a008:00 \u221205:00", "“2026-12-24 13:00”", "\u22122h", "2026-12-24t13:00z",
		"[24/Dec/2026:14:00:00 +0100]", "Dec 24, 2026 @ 13:00:00.000", "Dec 24 13:00:00", "24-Dec-2026 13:00:00.000",
		"2026/12/24 - 13:00:00", "2026-12-24_13-00-00", "20261224-130000", "20261224T1300Z", "2026-12-24T13",
		"2026-12-24T14:00+01:00[Europe/Berlin]", "2026-12-24 14:00:00 +0100 CET m=+0.01", "2026-12-24 21:00 +0800 CST",
		"Thu Dec 24 2026 14:00:00 GMT+0100 (Central European Standard Time)", "2026-12-24 17:00:00 +0400 +04",
		"2026-12-24 18:30 UTC+5:30", "2026-12-24 14:00 UTC +01:00", "21:00 asia/shanghai", "2026-12-24 08:00 EST",
		"2026-12-24 24:00 +11:00", "1798117200.0", "1798117200000.0", "1.7981172E12", "1,798,117,200,000", "PT2H", "-PT120M",
		"08:00 Dec 24 America/New_York", "1H60M", "1 hour and 60 minutes ago",
		// The following are printed by the tools and the web UI.
		"CreateTime:1798117200000", "LogAppendTime: 1798117200000", `"timestamp":1798117200000,`, "2026-12-24 13:00:00:000",
		"time=2026-12-24T13:00:00.000Z", "2026-12-24T13:00:00.000Z (1798117200000)", "7200000 ms ago", "2h0m0s",
		"time: 2026-12-24T13:00:00.000Z (1798117200000 ms)", "tomorrow at 02:00+13:00", "2026-12-24 21:00:00 UTC+08:00",
	} {
		if got, warnings, err := parse(text, time.UTC, christmasEve); got != want || warnings != "" || err != nil {
			t.Errorf("%q: got %s, %q, %v", text, human.FormatTime(got, time.UTC), warnings, err)
		}
	}
}

func TestWarningsOfTimes(t *testing.T) {
	for _, c := range []struct{ zone, text, want, warning string }{
		{"UTC", "now-1M", "2026-12-24T14:59", "minutes"},
		{"UTC", "now-1mo", "2026-11-24T15:00", ""},
		{"UTC", "P1Y1MT1M", "2025-11-24T14:59", ""},
		{"UTC", "1798117200.123", "2026-12-24T13:00:00.123", ""},
		{"UTC", "01.02.2026", "2026-02-01", "2026-01-02"},
		{"UTC", "02/02/2026", "2026-02-02", ""},
		{"UTC", "Dec 31 23:00", "2025-12-31T23:00", "no year"},
		{"UTC", "23:50", "2026-12-24T23:50", "yesterday 23:50"},
		{"UTC", "Mon Dec 24 13:00:00 2026", "2026-12-24T13:00", "a Thursday, not a Monday"},
		{"UTC", "monday", "2026-12-21", ""},
		{"UTC", "Mon 14:00", "2026-12-21T14:00", ""},
		{"UTC", "last Friday at 2pm", "2026-12-18T14:00", ""},
		{"UTC", "Mittwoch 9 Uhr", "2026-12-23T09:00", ""},
		{"UTC", "thursday 23:00", "2026-12-24T23:00", "last thursday"},
		{"UTC", "last thursday", "2026-12-17", ""},
		{"UTC", "friday 01:00 Asia/Tokyo", "2026-12-24T16:00", "last friday"},
		{"UTC", "mar 22 dic 2026", "2026-12-22", ""},
		{"UTC", "yesterday 09:00-10:00", "2026-12-23T19:00", "offset from UTC"},
		{"UTC", "2026-07-01 14:00 CET", "2026-07-01T13:00", "CEST (+02:00)"},
		{"UTC", "2026-12-24 05:00 PST", "2026-12-24T13:00", "America/Los_Angeles"},
		{"UTC", "2026-12-24T14:00+02:00[Europe/Berlin]", "2026-12-24T12:00", "Europe/Berlin is ignored"},
		{"UTC", "2026-12-24 05:00 Etc/GMT+8", "2026-12-24T13:00", "UTC-8"},
		{"Asia/Manila", "2026-12-24 21:00 PST", "2026-12-24T13:00", ""},
		{"America/Chicago", "2026-12-24 21:00:00 +0800 CST", "2026-12-24T13:00", "CST is ignored"},
		{"America/Chicago", "2026-03-08 02:30", "2026-03-08T08:30", "does not exist"},
		{"America/Chicago", "2026-11-01 01:30", "2026-11-01T06:30", "01:30:00-06:00"},
		{"America/Chicago", "2026-11-01 01:30 CST", "2026-11-01T07:30", ""},
		{"America/Havana", "2026-03-08", "2026-03-08T05:00", ""},
		{"Europe/Berlin", "2026-03-29 02:30", "2026-03-29T01:30", "does not exist"},
		{"Australia/Lord_Howe", "2026-04-05 01:45", "2026-04-04T15:15", "twice"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		ms, warnings, err := parse(c.text, zone, christmasEve)
		if got := human.FormatTime(ms, time.UTC); err != nil || !strings.HasPrefix(got, c.want) ||
			!strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%v: got %s, %q, %v", c, got, warnings, err)
		}
	}
}

func TestParseZone(t *testing.T) {
	for text, want := range map[string]string{
		"utc": "+00:00", "Z": "+00:00", "+08:00": "+08:00", "UTC+8": "+08:00", "gmt\u22123:30": "-03:30", "+0545": "+05:45",
		"asia/shanghai": "+08:00", "AMERICA/NEW YORK": "-05:00", "us/pacific": "-08:00", "africa/dar_es_salaam": "+03:00",
		"cet": "+01:00", "JST": "+09:00", "Etc/GMT+8": "warning -08:00", "EST": "warning -05:00", "CEST": "warning +02:00",
		"CST": "", "PST": "", "Mars": "", "+15": "", "8": "", "UTC+5.5": "",
	} {
		got := ""
		if zone, err := human.ParseZone(text, christmasEve, func(string) { got += "warning " }); err == nil {
			got += christmasEve.In(zone).Format("-07:00")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestNumbersThatCouldMeanAnotherTimeAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"-1":                  "earliest or latest",
		"1000000000":          "1970-01-12T13:46:40.000Z, and as seconds it is 2001-09-09T01:46:40.000Z",
		"9223372036854775807": "as nanoseconds it is 2262-",
		"1.79639E+12":         "is not a time",
		"24/11/2569":          "Gregorian",
		"24 Dec 1400":         "Gregorian",
	} {
		if _, _, err := parse(text, time.UTC, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestTimeArgumentIsReadExactly(t *testing.T) {
	for _, ms := range []int64{0, 5000, 20261224, 1_000_000_000, 1_700_000_000, 202612241613, 1_700_000_000_000,
		1_700_000_000_000_000, 1<<63 - 1} {
		if got, _, err := parse(human.TimeArgument(ms), time.UTC, time.Now()); err != nil || got != ms {
			t.Errorf("%d: got %d and %v", ms, got, err)
		}
	}
}
