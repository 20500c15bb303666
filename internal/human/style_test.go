package human

import "testing"

func TestStyles(t *testing.T) {
	for ms, want := range map[int64][2]string{
		0: {"0 ms", "0s"}, 999: {"999 ms", "999ms"}, 10_500: {"10 s", "10s"}, 600_000: {"10 min", "10m"},
		363_000: {"6 min", "6m3s"}, 3_601_000: {"1 h", "1h"}, 4_201_000: {"1 h 10 min", "1h10m"},
		86_400_000: {"1 day", "24h"}, 90_000_000: {"25 h", "25h"}, 176_400_000: {"2 days", "49h"},
		1500 * 86_400_000: {"1\u202f500 days", "4 years"},
	} {
		if got := [2]string{PageStyle.Span(ms), SentenceStyle.Span(ms)}; got != want {
			t.Errorf("%d ms: got %q, want %q", ms, got, want)
		}
	}
	for got, want := range map[string]string{
		TerminalStyle.Count(1234567, "is", "are"): "1 234 567 are", TerminalStyle.Count(1, "is", "are"): "1 is",
		SentenceStyle.Count(1000, "file"): "1000 files", PageStyle.Number(-123456): "-123\u202f456",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
