package web

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	began   = 1_790_000_000_000 // 2026-09-21 14:13:20 UTC
	hostile = `<u a="b">`
)

func now() time.Time { return time.UnixMilli(began).Add(time.Hour).UTC() }

type node struct {
	logs      map[string][]*commitlog.Reader // nil is an offline partition
	positions []Position
	open      *Transaction

	openOffsets  map[int64]int64
	stable       func(end int64) int64 // nil without open transactions
	cleanedTo    int64
	onlyTidemark bool
}

func (n *node) Positions(context.Context, string) ([]Position, error) { return n.positions, nil }
func (n *node) Transaction(context.Context, Partition) *Transaction   { return n.open }

// surveyed is a cluster whose groups are those of a node, in the topic t.
type surveyed struct {
	*fakeCluster
	n *node
}

func (s surveyed) Survey(ctx context.Context, _ survey.Scope) *survey.Cluster {
	c := s.Cluster
	for _, at := range s.n.positions {
		log := s.n.logs["t"][at.Partition]
		g := survey.Group{Lags: []survey.Lag{measureLag(ctx, log, at.Offset, log.EndOffset())}}
		g.ID = at.Group
		g.Offsets = []group.Committed{{Position: group.Position{Topic: "t", Partition: at.Partition, Offset: at.Offset}}}
		c.Groups = append(c.Groups, g)
	}
	return &c
}

func (n *node) Partitions(topic string) (all []Partition) {
	for i, log := range n.logs[topic] {
		p := Partition{Topic: topic, ID: int32(i), Log: log, Offline: errors.New("its disk failed"),
			OnlyTidemark: n.onlyTidemark, OpenTransactions: func() map[int64]int64 { return n.openOffsets }}
		if log != nil {
			p.Offline, p.HighWatermark = nil, log.EndOffset()
			p.CleanedTo = func() (int64, error) { return n.cleanedTo, nil }
			p.StableOffset = func() int64 {
				if n.stable != nil {
					return n.stable(log.EndOffset())
				}
				return log.EndOffset()
			}
		}
		all = append(all, p)
	}
	return all
}

func nodeOf(logs ...*commitlog.Reader) *node {
	return &node{logs: map[string][]*commitlog.Reader{"t": logs}}
}

func (n *node) site() *Site {
	return NewSite(n.options(1))
}

func (n *node) options(id int32) Options {
	return Options{Source: n, Cluster: surveyed{newCluster(1), n}, Clock: now, Mux: noderpc.NewMux(id),
		Image: metadata.NewImage, Ready: func() bool { return true }, Protection: func() string { return "" },
		Audit: func(netip.Addr, ...any) {}}
}

// newLog returns a log with n records, one per second.
func newLog(t *testing.T, n int) *commitlog.Log {
	fsys, cfg := vfs.NewMem(), commitlog.DefaultConfig()
	cfg.SegmentBytes, cfg.SegmentIndexBytes, cfg.RetentionMs = 30_000, 8000, 12*3600_000
	must.Succeed(t, fsys.MkdirAll("/t-0", 0o755))
	log, err := commitlog.Open(commitlog.Options{FS: fsys, Dir: "/t-0", Topic: "t", Config: cfg, Clock: now})
	must.Succeed(t, err)
	t.Cleanup(func() { _ = log.Close() })
	for i := range n {
		add(t, log, hostile, fmt.Sprintf("value %d.", i))
	}
	return log
}

func add(t *testing.T, log *commitlog.Log, key, value string) {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(began+1000*log.EndOffset(), []byte(key), []byte(value),
		[]record.RecordHeader{{Key: []byte(hostile), Value: []byte(hostile)}}))
	_, err := log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
	must.Succeed(t, err)
}

// visit checks that a page has the status and the texts, and lacks those that begin with a minus.
func visit(t testing.TB, s *Site, query string, status int, texts ...string) string {
	t.Helper()
	w := httptest.NewRecorder()
	s.ServePage(w, httptest.NewRequest(http.MethodGet, "/?"+query, nil))
	page := strings.Replace(strings.Replace(w.Body.String(), style, "", 1), script, "", 1)
	if w.Code != status || w.Body.Len() > 100_000 {
		t.Errorf("%s: status %d, %d bytes", query, w.Code, w.Body.Len())
	}
	for _, text := range append(texts, "-<u ", `-a="b"`, "-NaN%", "-Inf%", "-%!(", "-%!v") {
		if bare, absent := strings.CutPrefix(text, "-"); strings.Contains(page, bare) == absent {
			t.Errorf("%s: want %q", query, text)
		}
	}
	return w.Body.String()
}

func TestTopicPage(t *testing.T) {
	n := nodeOf(&newLog(t, 1001).Reader, &newLog(t, 10).Reader, &newLog(t, 0).Reader, nil)
	n.positions = []Position{{"billing", 0, 640}, {"billing", 1, 10}, {hostile, 0, 1001}, {"ahead", 0, 5000}}
	n.open = &Transaction{ID: "orders-7", FirstOffset: 900}
	s := n.site()
	for query, texts := range map[string][]string{
		"": {"<b>billing</b> lags by 49 min", "up to date", "time unknown", ">fine<", "its disk failed", "-value 1.",
			"held by transaction orders-7, open since today at 14:28", "will be deleted tomorrow at 02:13"},
		"zone=Asia/Kolkata":          {"open since today at 19:58"},
		"partition=2&show=tail&at=0": {"There are no records."},
		"partition=3&at=0":           {"no records that can be read"},
		"partition=0&exact=1":        {"14:15:00: 15 records", "-±"},
		"at=2026-09-21+14:20": {"Time index", "Offset index", "Transaction index", "value 400.",
			"-value 399."},
		"at=ms:9223372036854775807":          {"finds nothing", "no records here"},
		"show=tail":                          {"value 1000.", "-value 975."},
		"partition=0&offset=7":               {"value 7.", "value 31.", "-value 32.", "offset=32"},
		"from=ms:-5&to=ms:99999999999999999": {"offsets"},
		"to=0":                               {"1970-01-01"},
		"from=1790000005000&to=1790000007000&show=records": {"value 5.", "value 6.", "-value 4.", "-value 7."},
	} {
		visit(t, s, "topic=t&"+query, 200, texts...)
	}
	for query, text := range map[string]string{
		"from=%3Cu+": "is not a time", "from=2&to=1": "time range is empty", "zone=Mars": "not a time zone",
		"partition=-1": "non-negative", "at=" + strings.Repeat("1", 300): "longer than 256",
	} {
		visit(t, s, "topic=t&"+query, 400, text)
	}
	visit(t, s, "topic=t&partition=4", 404, "no such topic or partition")
	visit(t, s, "topic=%3Cu+", 404, "no such topic or partition")
	s.Close()
	visit(t, s, "topic=t", 503)
}

func TestPageLooksPastMarkers(t *testing.T) {
	log := newLog(t, 0)
	for i := range int64(600) {
		o := record.DefaultBuilderOptions()
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 1, 0, int32(i), true
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(began+1000*i, nil, fmt.Appendf(nil, "value %d.", i), nil))
		must.Value(log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{}))
		marker := must.Value(record.EndTxnMarker(o, now().UnixMilli(), record.EndTxn{Commit: true}))
		must.Value(log.AppendAsLeader(marker, commitlog.AppendOptions{Origin: commitlog.OriginCoordinator}))
	}
	s := nodeOf(&log.Reader).site()
	visit(t, s, "topic=t&at=1790000400000", 200, "In partition 0, offset 1 is a transaction marker",
		"Older records follow", "is at offset 800", "value 1.", "List only the records from that time on")
	visit(t, s, "topic=t&from=1790000400000&show=records", 200, "value 400.", "-value 1.")
	visit(t, s, "topic=t&at=1790000000000", 200, "-is a transaction marker", "value 1.")
	visit(t, s, "topic=t&from=1790000590000&to=1790009000000&show=records", 200, "value 590.", "value 599.")
}

func TestLookupTraceShowsTheSummary(t *testing.T) {
	log := newLog(t, 0)
	cfg := log.Config()
	cfg.SegmentBytes = 1 << 30
	log.UpdateConfig(cfg)
	for _, ms := range slices.Concat([]int64{began}, slices.Repeat([]int64{began - 60_000}, 300), []int64{began + 1000}) {
		b := record.NewBuilder(record.DefaultBuilderOptions())
		must.Succeed(t, b.Append(ms, nil, make([]byte, 32<<10), nil))
		_, err := log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
		must.Succeed(t, err)
	}
	n, query := nodeOf(&log.Reader), fmt.Sprint("topic=t&at=", began+500)
	visit(t, n.site(), query, 200, "<h3>Timestamp summary</h3>", "of 302 blocks", "scans the 9.4 MiB in between",
		"s timestamp lookups scan about 9.4 MiB", "-first use")
	n.onlyTidemark = true
	visit(t, n.site(), query, 200, "<h3>Timestamp summary</h3>", ">fine<", "-Kafka has no", "-s timestamp lookups scan")
}

func TestNamesKeepTheDirectionOfThePage(t *testing.T) {
	const name, escaped = "a\u202e\u2067שלום", `a\u202e\u2067` + "שלום"
	log := newLog(t, 10)
	add(t, log, name, name)
	n := nodeOf(&log.Reader)
	n.positions, n.open = []Position{{name + "\u009b", 0, 5}}, &Transaction{ID: name, FirstOffset: 3}
	visit(t, n.site(), "topic=t&show=records", 200, "transaction <bdi>"+escaped+"</bdi>, open",
		"<bdi>"+escaped+`\u009b</bdi>`, "-\u202e", "-\u2067", "-\u009b")
}

func TestRecordsAfterOneInTheFuture(t *testing.T) {
	log, b := newLog(t, 100), record.NewBuilder(record.DefaultBuilderOptions())
	cfg := log.Config()
	cfg.MessageTimestampAfterMaxMs = began
	log.UpdateConfig(cfg)
	must.Succeed(t, b.Append(now().AddDate(1, 0, 0).UnixMilli(), nil, nil, nil))
	_, err := log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
	must.Succeed(t, err)
	for log.EndOffset() < 900 {
		add(t, log, "", fmt.Sprintf("value %d.", log.EndOffset()))
	}
	s := nodeOf(&log.Reader).site()
	for _, n := range []int{98, 200, 800} {
		visit(t, s, fmt.Sprintf("topic=t&show=records&from=%d&to=%d", began+n*1000, began+(n+5)*1000),
			200, "has a timestamp in the future", fmt.Sprintf("value %d.", n), fmt.Sprintf("value %d.", n+4),
			fmt.Sprintf("-value %d.", n-1), fmt.Sprintf("-value %d.", n+5))
	}
}

func TestRecordsAreDecoded(t *testing.T) {
	log, registry := newLog(t, 0), newLog(t, 0)
	add(t, log, "", "\x00\x00\x00\x00\x01\x54")
	add(t, log, "", strings.Repeat("ä", 500)+"end")
	n := nodeOf(&log.Reader)
	n.logs[schemas.Topic] = []*commitlog.Reader{&registry.Reader}
	s := n.site()
	visit(t, s, "topic=t&show=records", 200, "00 00 00 00 01 54", "ä…", "-äend")
	add(t, registry, `{"keytype":"SCHEMA","subject":"t-value","version":1,"magic":1}`,
		`{"subject":"t-value","version":1,"id":1,"schema":"\"long\""}`)
	visit(t, s, "topic=t&show=records", 200, "AVRO</em> <bdi>42")
	visit(t, s, "topic=t&show=record&offset=1", 200, "äend", "-AVRO")
}

func TestKafkasLogs(t *testing.T) {
	var all strings.Builder
	for _, c := range golden.Cases(t, "03", "06", "10", "11") {
		tree := golden.Dir0
		if c.Has(golden.Before) {
			tree = golden.Before
		}
		if !c.Has(tree) {
			continue
		}
		log, err := commitlog.OpenReader(commitlog.Options{FS: vfs.OS(), Dir: c.TreePath(t, tree), Topic: "t",
			Config: commitlog.DefaultConfig()})
		must.Succeed(t, err)
		for _, query := range []string{"", "exact=1", "at=0"} {
			all.WriteString(visit(t, nodeOf(log).site(), "topic=t&"+query, 200))
		}
		must.Succeed(t, log.Close())
	}
	for _, text := range []string{">aborted<", "marker of producer", `damaged" title`, "B, corrupt", `unverified" title`,
		"cannot be counted", "time index is empty", "index file is missing"} {
		if !strings.Contains(all.String(), text) {
			t.Errorf("no page has %q", text)
		}
	}
}

func TestTail(t *testing.T) {
	log := newLog(t, 100)
	s := nodeOf(&log.Reader).site()
	s.o.Clock = time.Now // sets the deadline of a real connection
	server := httptest.NewServer(http.HandlerFunc(s.ServeTail))
	t.Cleanup(server.Close)
	open := func(status int) *bufio.Scanner {
		response, err := http.Get(server.URL + "?topic=t")
		must.Succeed(t, err)
		t.Cleanup(func() { _ = response.Body.Close() })
		if response.StatusCode != status {
			t.Fatalf("%s, want %d", response.Status, status)
		}
		return bufio.NewScanner(response.Body)
	}
	events := open(200)
	for range maxTails - 1 {
		open(200)
	}
	open(429)
	add(t, log, "", "two\n\nlines")
	var seen string
	for events.Scan() {
		seen += events.Text()
		if strings.Contains(events.Text(), "lines") {
			s.Close()
		}
	}
	if strings.Count(seen, "value 99.") != 1 || strings.Count(seen, `two\n\nlines`) != 1 {
		t.Errorf("want each record once:\n%s", seen)
	}
}
