package monitor

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the catalog to doc/reference/metrics.md")

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func catalogTables() string {
	var out strings.Builder
	section := ""
	for _, m := range parseCatalog() {
		if m.section != section {
			section = m.section
			fmt.Fprintf(&out, "\n### %s\n\n| metric | labels | type | meaning | in Kafka |\n|---|---|---|---|---|\n", section)
		}
		help, kafka, _ := strings.Cut(strings.TrimSuffix(m.help, "."), ". Kafka: ")
		fmt.Fprintf(&out, "| `%s` | %s | %s | %s | %s |\n", m.name, strings.Join(m.labels, ", "), m.kind, help, kafka)
	}
	return out.String()
}

func TestManualListsTheCatalog(t *testing.T) {
	const name, heading = "../../../doc/reference/metrics.md", "## All metrics\n"
	before, tables, _ := strings.Cut(readText(t, name), heading)
	if *rewrite {
		if err := os.WriteFile(name, []byte(before+heading+catalogTables()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if tables != catalogTables() {
		t.Error("doc/reference/metrics.md is out of date: run go test ./internal/observe/monitor -rewrite")
	}
}

func TestCatalogHasEveryMetricOfTheSource(t *testing.T) {
	top, _ := filepath.Glob("../../*/*.go")
	nested, _ := filepath.Glob("../../*/*/*.go")
	files := append(top, nested...)
	if !slices.Contains(files, "../../observe/monitor/metrics.go") {
		t.Fatal("the search misses the broker's metrics")
	}
	literal := regexp.MustCompile("[\"`](tidemark_\\w*[a-z])[\"`{]")
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, match := range literal.FindAllStringSubmatch(readText(t, file), -1) {
			if _, ok := catalog()[match[1]]; !ok {
				t.Errorf("%s: %s needs a line in catalog.txt", file, match[1])
			}
		}
	}
}

func TestOnlyCountersEndInTotal(t *testing.T) {
	for name, m := range catalog() {
		if strings.HasSuffix(name, "_total") != (m.kind == "counter") {
			t.Errorf("%s is a %s", name, m.kind)
		}
	}
}
