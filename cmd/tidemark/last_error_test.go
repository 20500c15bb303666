package main

import (
	"encoding/json"
	"strings"
	"testing"

	"tidemark/cmd/internal/output/logformat"
)

// jsonLines returns the objects of a log, and fails on any other line.
func jsonLines(t *testing.T, log string) (all []map[string]any) {
	t.Helper()
	for line := range strings.Lines(log) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil || object["time"] == nil || object["msg"] == nil {
			t.Fatalf("no line of a log: %q", line)
		}
		all = append(all, object)
	}
	return all
}

func TestLastErrorAsJSON(t *testing.T) {
	for _, c := range []struct{ line, variable, want string }{
		{"--log-format json --set unknown=1 --data DIR,DIR/", "", "twice, perhaps through a symbolic link"},
		{"--log-format=json --config DIR/missing", "", "missing"},
		{"--nonsense --log-format json", "", "unknown flag"},
		{"--log-format json stray", "", "unexpected argument"},
		{"--log-level loud", "json", "is not valid"},
	} {
		t.Setenv(logformat.Variable, c.variable)
		line := "serve --listen 127.0.0.1:0 --set tidemark.admin.listener= " + strings.ReplaceAll(c.line, "DIR", t.TempDir())
		out, status := callJoined(t, strings.Fields(line)...)
		lines := jsonLines(t, out)
		last := lines[len(lines)-1]
		if text, _ := last["error"].(string); status != 1 || last["level"] != "ERROR" || !strings.Contains(text, c.want) {
			t.Errorf("%s: status %d\n%s", c.line, status, out)
		}
	}
}

func TestHelpKeepsKafkasToolsApart(t *testing.T) {
	out, _ := callJoined(t, "--help")
	own, kafkas, _ := strings.Cut(out, "Kafka's tools,")
	if !strings.Contains(own, "\n  serve ") || strings.Contains(own, "kafka-") || strings.Contains(out, "Additional") ||
		strings.Count(kafkas, "\n  kafka-") != len(tools) {
		t.Error(out)
	}
}
