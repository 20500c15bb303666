package logformat

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

type masked struct{ Password string }

func (masked) String() string { return "[hidden]" }

func TestValuesInJSON(t *testing.T) {
	var out strings.Builder
	Format("json").Logger(&out, slog.LevelInfo).With("retry", time.Second).Warn("two\nlines",
		"took", 1500*time.Millisecond, "error", fmt.Errorf("open: %w", errors.ErrUnsupported), "cause", error(nil),
		"secret", masked{"sesame"}, "voters", []int32{1, 2}, "bytes", 7, "at", time.Unix(0, 0).UTC())
	const want = `"level":"WARN","msg":"two\nlines","retry":"1s","took":"1.5s","error":"open: unsupported operation",` +
		`"cause":null,"secret":"[hidden]","voters":[1,2],"bytes":7,"at":"1970-01-01T00:00:00Z"}` + "\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %swant %s", out.String(), want)
	}
}

func TestFlagOverridesVariable(t *testing.T) {
	for _, c := range []struct {
		flag, variable, complaint string
		json                      bool
	}{
		{"", "", "<nil>", false}, {"", " JSON", "<nil>", true}, {"text", "json", "<nil>", false},
		{"json", "xml", "<nil>", true}, {"", "xml", Variable, false}, {"xml", "json", "--log-format", false},
	} {
		t.Setenv(Variable, c.variable)
		if f := Format(c.flag); f.IsJSON() != c.json || !strings.HasPrefix(fmt.Sprint(f.Check()), c.complaint) {
			t.Errorf("%+v: JSON %v, %v", c, f.IsJSON(), f.Check())
		}
	}
}

func TestControlsAreEscaped(t *testing.T) {
	for _, format := range []Format{"text", "json"} {
		var out strings.Builder
		format.Logger(&out, slog.LevelInfo).Info("joined", "group", "a\u202e\u009bä")
		if !strings.Contains(out.String(), `"a\u202e\u009bä"`) {
			t.Errorf("%s: %q", format, out.String())
		}
	}
}
