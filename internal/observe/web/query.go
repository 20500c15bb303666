package web

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"tidemark/internal/human"
)

// unset is the value of a number or time that the URL omits.
const unset = -1

// The values of the parameter "show". Without it, a page lists the newest records.
const (
	showRecords = "records"
	showRecord  = "record" // a single record in detail
	showBar     = "bar"    // the records in the bar that contains the selected time "at"
	showChart   = "chart"  // no records
	showTail    = "tail"
	showSearch  = "search"
)

// query is the parsed URL of a view.
type query struct {
	values            url.Values
	topic, show       string
	partition, offset int64
	from, to, at      int64 // ms
	node              int64 // the only broker whose replicas the chart should show
	terms             terms
	topics            []string // names and patterns, in a search across topics
	totals            searchTotals
	next              bookmark
	skipped, retry    topicBookmarks // see [search]
	gaps              int64          // number of unreadable parts that earlier pages skipped
	exact             bool
	now               time.Time // in the selected time zone
	rejectedZone      string
	warnings          []string // warnings about ambiguous or ignored parameters
}

const (
	// maxParameter limits the length of most parameters, because every link on the page repeats them.
	maxParameter = 256
	// maxLongParameter applies to an exact key and a list of topics, which few links repeat.
	maxLongParameter = 4096
)

var errEmptySpan = errors.New("the time range is empty: From must be earlier than To")

// parseQuery parses the parameters of a URL, and derives "show" from the others: any search term selects a search, and
// without "show", a selected time, offset or end time selects a list of records. The result is also usable after an
// error, so that the error page can be rendered.
func parseQuery(values url.Values, now time.Time) (q query, err error) {
	q = query{values: values, topic: values.Get("topic"), show: values.Get("show"), exact: values.Has("exact"), now: now,
		partition: unset, from: unset, to: unset, at: unset}
	for key := range values {
		limit := maxParameter
		if slices.Contains([]string{"key-equals", "topics", "skipped", "retry"}, key) {
			limit = maxLongParameter
		}
		if key != "next" && len(values.Get(key)) > limit {
			return q, fmt.Errorf("a URL parameter is longer than %d bytes", limit)
		}
	}
	q.checkParameters()
	if err := q.parseZone(); err != nil {
		return q, err
	}
	var termsErr error
	q.terms, termsErr = parseTerms(values)
	q.parseTopics()
	q.next, err = parseBookmark(values.Get("next"))
	err = cmp.Or(err, termsErr, q.skipped.parse(values.Get("skipped")), q.retry.parse(values.Get("retry")),
		q.number("partition", &q.partition), q.number("offset", &q.offset),
		q.number("node", &q.node), q.number("gaps", &q.gaps), q.totals.parse(values.Get("totals")),
		q.time("from", &q.from), q.time("to", &q.to), q.time("at", &q.at))
	if err == nil && q.to != unset && q.from >= q.to {
		err = errEmptySpan
	}
	if q.show == showSearch || q.terms.filterContent() || q.terms.Invert {
		q.warnOfIgnored("a search", "at", "offset")
		q.show, q.at, q.offset = showSearch, unset, unset
	}
	if q.show == "" && (q.at != unset || q.offset != unset || strings.TrimSpace(values.Get("to")) != "") {
		q.show = showRecords
	}
	return q, err
}

// acrossTopics reports whether the URL selects the page that searches several topics.
func (q *query) acrossTopics() bool { return q.values.Get("view") == viewSearch }

func (q *query) parseTopics() {
	if !q.acrossTopics() {
		q.warnOfIgnored("a page without view=search", "topics")
		return
	}
	q.topics = strings.FieldsFunc(q.topic+","+q.values.Get("topics"), func(r rune) bool {
		return r == ',' || unicode.IsSpace(r)
	})
	q.warnOfIgnored("a search across topics", "partition")
	q.values.Del("partition")
}

// topicPatterns returns the names and patterns of the topics to search.
func (q *query) topicPatterns() []string {
	switch {
	case !q.acrossTopics():
		return []string{q.topic}
	case len(q.topics) == 0:
		return []string{"*"}
	}
	return q.topics
}

func (q *query) number(key string, into *int64) (err error) {
	text := strings.TrimSpace(q.values.Get(key))
	*into = unset
	if text == "" {
		return nil
	}
	if *into, err = strconv.ParseInt(text, 10, 64); err != nil || *into < 0 {
		return fmt.Errorf("the %s must be a non-negative number, not %q", key, text)
	}
	return nil
}

func (q *query) time(key string, into *int64) error {
	text := strings.TrimSpace(q.values.Get(key))
	*into = unset
	if text == "" {
		return nil
	}
	if ms, isEnd := endsOfLog[strings.ToLower(text)]; isEnd {
		if isOpen := key == "from" && ms == 0 || key == "to" && ms > 0; !isOpen {
			*into = ms
		}
		return nil
	}
	ms, err := parseTime(text, q.now, q.warnOf(key))
	if errors.Is(err, human.ErrTimeSyntax) {
		err = fmt.Errorf(`%w: write it like "2026-11-30 14:03", "yesterday 14:00" or "2h ago"`, err)
	}
	if err == nil {
		*into = max(ms, 0)
	}
	return err
}

// The names for the ends of a log, and the timestamps whose lookups return them.
const earliest, latest = "earliest", "latest"

var endsOfLog = map[string]int64{earliest: 0, latest: math.MaxInt64}

func parseTime(text string, now time.Time, warn func(string)) (int64, error) {
	return human.ParseTime(timeWithoutPlus.ReplaceAllString(text, "$1+$2"), now.Location(), now, warn)
}

// A plus sign that is typed into a URL arrives as a space.
var (
	zoneWithoutPlus = regexp.MustCompile(`(?i)^(UTC|GMT|Etc/GMT)? ([\d:]+)$`)
	timeWithoutPlus = regexp.MustCompile(`(\dT[\d:.]+) (\d\d(?::?\d\d)?)$`)
)

// warnOf returns the function that collects the warnings about a parameter.
func (q *query) warnOf(key string) func(string) {
	return func(text string) { q.warnings = append(q.warnings, fmt.Sprintf("Check %q: %s.", key, text)) }
}

// warnOfIgnored warns that the given parameters are ignored, if they are set.
func (q *query) warnOfIgnored(by string, keys ...string) {
	for _, key := range keys {
		if q.values.Get(key) != "" {
			q.warnOf(key)(by + " ignores it")
		}
	}
}

// checkParameters warns of values that have no effect.
func (q *query) checkParameters() {
	for _, key := range []string{"topic", "partition", "offset", "from", "to", "at", "zone", "key", "text", "group",
		"topics", "key-equals", "key-format", "producer", "isolation"} {
		if slices.ContainsFunc(q.values[key], func(value string) bool { return value != q.values.Get(key) }) {
			q.warnOf(key)("it takes one value, so only the first one is used")
		}
	}
	for _, key := range []string{"exact", "regexp", "invert"} {
		if slices.Contains([]string{"false", "0", "no", "off"}, strings.ToLower(q.values.Get(key))) {
			q.warnOf(key)("any value turns it on; to turn it off, remove it from the URL")
		}
	}
}

// keptKeys are the parameters that define the chart, and the group to reset. Links within a topic's page preserve them.
var keptKeys = []string{"topic", "partition", "from", "to", "zone", "exact", "node", "reset"}

// chartURL returns the URL of the same chart without a selection of records, after applying changes, which are
// key-value pairs. An empty value removes its key, and only "header" can be repeated. It returns "" in a static report.
func (v *view) chartURL(changes ...string) string {
	if v.inReport() {
		return ""
	}
	values := url.Values{}
	for _, key := range keptKeys {
		values.Set(key, v.values.Get(key))
	}
	for i := 0; i < len(changes); i += 2 {
		if changes[i] != "header" {
			values.Del(changes[i])
		}
		values.Add(changes[i], changes[i+1])
	}
	for key := range values {
		if values.Get(key) == "" {
			values.Del(key)
		}
	}
	return "?" + values.Encode()
}

// recordsURL returns the URL of the records starting at an offset.
func (v *view) recordsURL(partition int32, offset int64, show string) string {
	if v.inReport() {
		return ""
	}
	return v.chartURL("partition", itoa(int64(partition)), "offset", itoa(offset), "show", show) + "#records"
}
