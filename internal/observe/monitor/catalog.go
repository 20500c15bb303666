package monitor

import (
	_ "embed"
	"strings"
	"sync"
)

// catalogText has a line "name{labels} type help" for each metric, under headings that begin with "# ".
//
//go:embed catalog.txt
var catalogText string

// metric is one entry of the catalog.
type metric struct {
	section, name, kind, help string
	labels                    []string
}

func parseCatalog() (all []metric) {
	section := ""
	for line := range strings.SplitSeq(catalogText, "\n") {
		if heading, ok := strings.CutPrefix(line, "# "); ok {
			section = heading
		} else if fields := strings.SplitN(line, " ", 3); len(fields) == 3 {
			names := strings.FieldsFunc(fields[0], func(r rune) bool { return strings.ContainsRune("{,}", r) })
			all = append(all, metric{section, names[0], fields[1], fields[2], names[1:]})
		}
	}
	return all
}

var catalog = sync.OnceValue(func() map[string]metric {
	byName := map[string]metric{}
	for _, m := range parseCatalog() {
		byName[m.name] = m
	}
	return byName
})

// describe returns the type and help text of a metric. The metrics of the Go runtime and of the process vary with the
// toolchain and the system, so they are not in the catalog, and their first sample shows their type.
func describe(name, sample string) (kind, help string) {
	if m, ok := catalog()[name]; ok {
		return m.kind, m.help
	}
	help = "Reported by the Go runtime or the operating system."
	switch {
	case strings.HasPrefix(sample, name+"_bucket"):
		return "histogram", help
	case strings.Contains(sample, "quantile="):
		return "summary", help
	case strings.HasSuffix(name, "_total"):
		return "counter", help
	}
	return "gauge", help
}
