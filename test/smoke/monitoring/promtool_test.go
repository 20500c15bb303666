//go:build oracle

// Package monitoring tests the Prometheus rules in packaging/monitoring with promtool.
package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/scraper"
)

type object = map[string]any

var (
	dir            = must.Value(filepath.Abs("../../../packaging/monitoring"))
	recordingRules = []string{dir + "/jmx-names.yml", dir + "/jmx-names-persec.yml"}
)

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if r := proc.Run(t, "", proc.Installed(t, "tidemark-prometheus", "promtool"), args...); r.Exit != 0 {
		t.Fatal(r.Stdout, r.Stderr)
	}
}

func TestRuleFiles(t *testing.T) {
	promtool(t, append([]string{"check", "rules", "--lint-fatal", dir + "/alerts.yml"}, recordingRules...)...)
	promtool(t, "test", "rules", "testdata/cases.yml")
}

// namesInRules returns the metrics with a prefix that the recording rules mention.
func namesInRules(prefix string) (names []string) {
	pattern := regexp.MustCompile(prefix + `\w+`)
	comment := regexp.MustCompile(`(?m)^#.*`)
	for _, file := range recordingRules {
		rules := comment.ReplaceAllString(string(must.Value(os.ReadFile(file))), "")
		names = append(names, pattern.FindAllString(rules, -1)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// history holds scrapes of real nodes, which promtool sees one minute apart, and the expectations for each.
type history struct {
	scrapes []map[string]float64
	checks  []object
}

func (h *history) scrape(t *testing.T, nodes ...*node.Node) {
	samples, used := map[string]float64{}, namesInRules("tidemark_")
	for _, n := range nodes {
		for series, value := range scraper.Get(t, n.AdminAddr).Samples {
			if name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{"); slices.Contains(used, name) {
				samples[fmt.Sprintf(`%s{env="test",instance=%q,%s}`, name, n.Settings["node.id"], labels)] = value
			}
		}
	}
	h.scrapes = append(h.scrapes, samples)
}

// expect sets the sum that an expression must have at the latest scrape.
func (h *history) expect(expr string, sum float64) {
	h.checks = append(h.checks, object{"expr": "sum(" + expr + ")", "eval_time": fmt.Sprint(len(h.scrapes)-1, "m"),
		"exp_samples": []object{{"labels": "{}", "value": sum}}})
}

func (h *history) expectPresent(expr string) { h.expect("group("+expr+")", 1) }
func (h *history) expectAbsent(expr string)  { h.expect("absent(count("+expr+"))", 1) }

func (h *history) verify(t *testing.T) {
	values := map[string][]string{}
	for i, samples := range h.scrapes {
		for series, value := range samples {
			if values[series] == nil {
				values[series] = slices.Repeat([]string{"stale"}, len(h.scrapes))
			}
			values[series][i] = fmt.Sprintf("%f", value)
		}
	}
	var input []object
	for series, list := range values {
		input = append(input, object{"series": series, "values": strings.Join(list, " ")})
	}
	file := filepath.Join(t.TempDir(), "test.yml")
	must.Succeed(t, os.WriteFile(file, must.Value(json.Marshal(object{"rule_files": recordingRules,
		"group_eval_order": []string{"tidemark-jmx-names", "tidemark-jmx-names-persec"},
		"tests":            []object{{"interval": "1m", "input_series": input, "promql_expr_test": h.checks}}})), 0o600))
	promtool(t, "test", "rules", file)
}
