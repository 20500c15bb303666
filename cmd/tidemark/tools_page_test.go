package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func readText(t *testing.T, name string) string {
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// scriptsAtBoth lists the files of testdata/oracle that run against Kafka and against Tidemark.
var scriptsAtBoth = []string{"acls.tsv", "admin.tsv", "cluster.tsv", "controllers.tsv", "features.tsv",
	"metadata_shell.tsv", "perf.tsv", "queues.tsv", "reassign.tsv", "tokens.tsv", "toolbox.tsv", "transactions.tsv"}

var (
	comparedLine = regexp.MustCompile(`(?m)^(?:own |each |until '[^']*' )?((kafka-[\w-]+).*)`)
	namesBroker  = regexp.MustCompile(`\b(ADDR|HOST|LOGIN|CONTROLLER|SEGMENT|STATE|SNAPSHOT)\b`)
)

// comparedLines returns the distinct command lines of each tool, and for each line whether it runs at both brokers.
func comparedLines(t *testing.T) map[string]map[string]bool {
	files, err := filepath.Glob("testdata/oracle/*.tsv")
	if err != nil {
		t.Fatal(err)
	}
	byTool := map[string]map[string]bool{}
	for _, file := range files {
		for _, match := range comparedLine.FindAllStringSubmatch(readText(t, file), -1) {
			name, line, tool := filepath.Base(file), match[1], match[2]
			if byTool[tool] == nil {
				byTool[tool] = map[string]bool{}
			}
			both := slices.Contains(scriptsAtBoth, name) || name == "lines.tsv" && runsFourWays(line)
			byTool[tool][line] = byTool[tool][line] || both && namesBroker.MatchString(line)
		}
	}
	return byTool
}

// runsFourWays reports whether a line of lines.tsv runs against Tidemark too. The two brokers start with different
// configs, so a list of all of them is left out.
func runsFourWays(line string) bool {
	return strings.HasPrefix(strings.TrimPrefix(line, "once "), "kafka-configs") &&
		!strings.Contains(line, "--broker 1 --all")
}

// partialTools has the state of the tools that lack something.
var partialTools = map[string]string{
	"kafka-metadata-quorum": "built in, without `add-controller` and `remove-controller`",
}

func toolsTable(t *testing.T) (table string, atBoth int) {
	var rows []string
	lines, total := comparedLines(t), 0
	for _, tool := range tools {
		state, both := "built in", 0
		if partial, ok := partialTools[tool.Name]; ok {
			state = partial
		}
		for _, runsAtBoth := range lines[tool.Name] {
			if runsAtBoth {
				both++
			}
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %d | %d |\n", tool.Name, state, len(lines[tool.Name]), both))
		total, atBoth = total+len(lines[tool.Name]), atBoth+both
	}
	slices.Sort(rows)
	for _, name := range slices.Sorted(maps.Keys(missingTools)) {
		rows = append(rows, fmt.Sprintf("| `%s` | not supported. %s | | |\n", name, missingTools[name]))
	}
	return "| script | state | lines compared | at both brokers |\n|---|---|--:|--:|\n" + strings.Join(rows, "") +
		fmt.Sprintf("| **%d scripts** | **%d built in** | **%d** | **%d** |\n", len(rows), len(tools), total, atBoth), atBoth
}

func TestToolsPage(t *testing.T) {
	const name = "../../doc/reference/kafka-tools.md"
	page := readText(t, name)
	got := regexp.MustCompile(`(?m)^\| script .*\n(\|.*\n)*`).FindString(page)
	want, atBoth := toolsTable(t)
	if atBoth < 150 {
		t.Errorf("only %d command lines are compared at both brokers", atBoth)
	}
	if flag.Lookup("rewrite").Value.String() == "true" {
		mustWrite(t, name, []byte(strings.Replace(page, got, want, 1)))
	} else if d := cmp.Diff(want, got); d != "" {
		t.Errorf("run go test ./cmd/tidemark -run ToolsPage -rewrite (-want +page):\n%s", d)
	}
}

func TestMissingToolsGiveAdvice(t *testing.T) {
	image := strings.Fields(readText(t, "../../packaging/image/contents.txt"))
	for name, advice := range missingTools {
		for _, spelling := range []string{name, name + ".sh"} {
			if _, errs, status := call(t, "", spelling, "--help"); status != 1 || !strings.Contains(errs, advice) {
				t.Errorf("%s: status %d, %q", spelling, status, errs)
			}
			if !slices.Contains(image, spelling) {
				t.Errorf("the image has no link %s", spelling)
			}
		}
		for _, other := range regexp.MustCompile(`kafka-[a-z-]+`).FindAllString(advice, -1) {
			if toolNamed(other) == nil || missingTool(other) != nil {
				t.Errorf("%s recommends %s, which is not built in", name, other)
			}
		}
	}
}
