package monitor

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// "promtool check metrics" objects to five of the names. Prometheus accepts them, and they are kept for existing
// dashboards.

// ContentType is the media type of the output of [Metrics.Scrape].
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// writeText writes the Prometheus text format, sorted by name. For scripts that use curl and grep, it makes two
// guarantees that Prometheus does not need: labels appear in declaration order, and values such as offsets have no
// exponent.
func writeText(w io.Writer, families []*dto.MetricFamily) {
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	out := bufio.NewWriter(w)
	var text bytes.Buffer
	for _, f := range families {
		orderLabels(f)
		text.Reset()
		_, _ = expfmt.MetricFamilyToText(&text, f) // the registry has checked the family
		for line := range bytes.Lines(text.Bytes()) {
			_, _ = out.Write(withoutExponent(line))
		}
	}
	_ = out.Flush() // fails only if the client has disconnected
}

// orderLabels undoes the Prometheus library's sorting of labels by name.
func orderLabels(f *dto.MetricFamily) {
	d := catalog[f.GetName()]
	if d == nil || slices.IsSorted(d.labels) {
		return
	}
	for _, m := range f.Metric {
		ordered := make([]*dto.LabelPair, len(m.Label)) // the collector may share its own slice with other scrapes
		for _, pair := range m.Label {
			ordered[slices.Index(d.labels, pair.GetName())] = pair
		}
		m.Label = ordered
	}
}

// withoutExponent turns a line that ends with a value such as 1.048576e+06 into one that ends with 1048576.
func withoutExponent(line []byte) []byte {
	start := bytes.LastIndexByte(line, ' ') + 1
	if line[0] == '#' || bytes.IndexByte(line[start:], 'e') < 0 {
		return line
	}
	value, _ := strconv.ParseFloat(string(line[start:len(line)-1]), 64)
	return append(strconv.AppendFloat(line[:start:start], value, 'f', -1, 64), '\n')
}
