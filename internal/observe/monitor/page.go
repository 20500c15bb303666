package monitor

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// MaxSeries limits the series of a page.
const MaxSeries = 10_000

// Page collects the samples of one scrape. The zero value is an empty page.
type Page struct {
	samples map[string][]string // lines by metric
	series  int
	details []detail
}

// detail is a set of series whose number grows with the data, such as those of all partitions.
type detail struct {
	name string
	*Page
}

// Add adds a sample. labels holds the values of the labels that the catalog lists for the metric.
func (p *Page) Add(name string, value float64, labels ...string) {
	if p.series >= MaxSeries {
		p.series++ // the sample cannot be shown, so only its count matters
		return
	}
	pairs := make([]string, len(labels))
	for i, label := range catalog()[name].labels {
		pairs[i] = label + "=" + quote(labels[i])
	}
	series := name
	if len(pairs) > 0 {
		series += "{" + strings.Join(pairs, ",") + "}"
	}
	p.add(name, series+" "+strconv.FormatFloat(value, 'f', -1, 64)+"\n")
}

// AddText adds samples that are in the text format already.
func (p *Page) AddText(text string) {
	for line := range strings.Lines(text) {
		if end := strings.IndexAny(line, "{ "); end > 0 && line[0] != '#' {
			p.add(p.metricOf(line[:end]), line)
		}
	}
}

// metricOf returns the metric that a series belongs to. The sum and count of a histogram follow its buckets.
func (p *Page) metricOf(series string) string {
	for _, suffix := range []string{"_sum", "_count"} {
		if name, ok := strings.CutSuffix(series, suffix); ok && p.samples[name] != nil {
			return name
		}
	}
	return strings.TrimSuffix(series, "_bucket")
}

func (p *Page) add(name string, lines ...string) {
	if p.samples == nil {
		p.samples = map[string][]string{}
	}
	p.samples[name] = append(p.samples[name], lines...)
	p.series += len(lines)
}

// Detail returns a part of the page that is shown only if all of it fits, because a sum over some of its series would
// be wrong. Earlier parts take precedence.
func (p *Page) Detail(name string) *Page {
	d := detail{name, new(Page)}
	p.details = append(p.details, d)
	return d.Page
}

// Text finishes the page and returns it in the Prometheus text format.
func (p *Page) Text() []byte {
	p.fitDetails()
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(p.samples)) {
		kind, help := describe(name, p.samples[name][0])
		fmt.Fprintf(&out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
		for _, line := range p.samples[name] {
			out.WriteString(line)
		}
	}
	return out.Bytes()
}

func (p *Page) fitDetails() {
	room := MaxSeries - p.series - len(p.details)
	for _, d := range p.details {
		omitted := d.series
		if d.series <= room {
			room, omitted = room-d.series, 0
			for name, lines := range d.samples {
				slices.Sort(lines)
				p.add(name, lines...)
			}
		}
		p.Add("tidemark_metrics_omitted_series", float64(omitted), d.name)
	}
	p.details = nil
}

// maxLabelBytes limits a label's value. Clients choose group ids, which may have 32 KiB.
const maxLabelBytes = 256

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// quote returns a label's value as the text format needs it. If the value is too long or not UTF-8, a hash keeps it
// distinct from others: Prometheus refuses a page with invalid text, and drops duplicate series.
func quote(value string) string {
	if len(value) > maxLabelBytes || !utf8.ValidString(value) {
		hash := sha256.Sum256([]byte(value))
		value = fmt.Sprintf("%s~%x", strings.ToValidUTF8(value[:min(len(value), maxLabelBytes)], "?"), hash[:8])
	}
	return `"` + labelEscapes.Replace(value) + `"`
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
