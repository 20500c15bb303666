package logcmd

import (
	"fmt"
	"html"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

var (
	pageRecord   = regexp.MustCompile(`offset=(\d+)&amp;partition=(\d+)&amp;show=record&amp;[^"]*?topic=(\w+)`)
	pageContinue = regexp.MustCompile(`href="(\?[^"#]*)#records">Continue`)
	pageCommand  = regexp.MustCompile(`<pre class="command">tidemark (log cat .*)</pre>`)
	jsonRecord   = regexp.MustCompile(`"topic":"(\w+)","partition":(\d+),"offset":(\d+)`)
)

// webUI is the admin port of a broker, with HTTPS and a token.
type webUI struct {
	*testing.T
	url    string
	client *http.Client
}

func startWebUI(t *testing.T, dir string) webUI {
	ca := certs.NewCA(t)
	props := ca.Settings(t, certs.PEM, ca.Issue(t, "broker"))
	props[brokertest.AdminKey], props[brokertest.AdminTokenKey] = "https://127.0.0.1:0", certs.File(t, []byte("token"))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: ca.ClientConfig(nil)}}
	t.Cleanup(client.CloseIdleConnections)
	return webUI{t, brokertest.Start(t, dir, props).WebURL(), client}
}

// search returns all pages of a search.
func (w webUI) search(query string) (pages string) {
	for path := "?" + query; ; {
		request := must.Value(http.NewRequestWithContext(w.Context(), http.MethodGet, w.url+path, nil))
		request.SetBasicAuth("ann", "token")
		response := must.Value(w.client.Do(request))
		page := string(must.Value(io.ReadAll(response.Body)))
		must.Succeed(w, response.Body.Close())
		pages += page
		next := pageContinue.FindStringSubmatch(page)
		if next == nil {
			return pages
		}
		path = html.UnescapeString(next[1])
	}
}

// compare runs the command that a search shows. Both must find the same records, and agree on whether that is all.
func (w webUI) compare(query string, complete bool, texts ...string) {
	w.Helper()
	pages := w.search(query)
	command := pageCommand.FindStringSubmatch(pages)
	if command == nil {
		w.Fatalf("%s shows no command", query)
	}
	line := html.UnescapeString(command[1])
	words := must.Value(exec.CommandContext(w.Context(), "sh", "-c", `printf '%s\n' `+line+" --json").Output())
	out, errs, status := call(w.T, strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")...)
	var shown, printed []string
	for _, m := range pageRecord.FindAllStringSubmatch(pages, -1) {
		shown = append(shown, fmt.Sprint(m[3], "-", m[2], "@", m[1]))
	}
	for _, m := range jsonRecord.FindAllStringSubmatch(out, -1) {
		printed = append(printed, fmt.Sprint(m[1], "-", m[2], "@", m[3]))
	}
	slices.Sort(shown)
	slices.Sort(printed)
	if !slices.Equal(shown, printed) || len(shown) == 0 {
		w.Errorf("%s shows %v\n%s prints %v\n%s", query, shown, line, printed, errs)
	}
	if strings.Contains(pages, "The search is complete") != complete || (status == 0) != complete {
		w.Errorf("%s: want complete=%v on the page and from %s, which exits with %d: %s", query, complete, line, status, errs)
	}
	for _, text := range texts {
		if !strings.Contains(pages, text) {
			w.Errorf("%s lacks %q", query, text)
		}
	}
}

func TestWebSearchShowsTheCommandForItsRecords(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"orders": 3, "people": 1, "_schemas": 1})
	b := n.start()
	events := produceEvents(t, b, rand.New(rand.NewPCG(trial.Seed(t), 0)))
	eventually.NoError(t, func() error { // the last markers are written in the background
		if _, errs, status := callLog(t, "cat --topic orders --bootstrap-server "+b.Addr()); status != 0 {
			return fmt.Errorf("status %d: %s", status, errs)
		}
		return nil
	})
	client := tieredNode{T: t}.dial(b.Addr())
	const avro = "\x00\x00\x00\x00\x01"
	for _, r := range [][3]string{
		{"_schemas", `{"keytype":"SCHEMA","subject":"people-key","version":1,"magic":1}`,
			`{"subject":"people-key","version":1,"id":1,"schema":"\"long\""}`},
		{"people", avro + "\x54", avro + "\x02"}, {"people", "42", avro + "\x04"}, {"people", avro + "\x56", avro + "\x54"},
		{"people", "it's -a $b", `{"a":"x+y (z)"}`}, {"people", "\xff\xad", "1 2"},
	} {
		sent := &kgo.Record{Topic: r[0], Key: []byte(r[1]), Value: []byte(r[2])}
		must.Succeed(t, client.ProduceSync(t.Context(), sent).FirstErr())
	}
	must.Succeed(t, b.Close())

	w := startWebUI(t, n.dir)
	window := fmt.Sprint("topic=orders&zone=Asia/Kathmandu&from=", searchEpoch+100_500, "&to=", searchEpoch+510_500, "&")
	for _, terms := range []string{"show=search", "header=version%3D1.42", "header=version&invert=1", "text=version%3D1.4",
		"header=version&header=version%3D1.4&key=1&invert=1", "key-equals=k7&invert=1&partition=1",
		"text=%3D[1-4]&regexp=1&key=^k2", fmt.Sprint("producer=", events[0].ProducerID)} {
		w.compare(window+terms, true)
	}
	w.compare(window+"show=search&isolation=read_uncommitted", true, ">aborted<")
	for _, terms := range []string{"text=42", "key=^4", "key-equals=42&key-format=decoded", "key-equals=42&text=2",
		"key-equals=ffad&key-format=hex&text=1", "key=0xffad", "text=42&invert=1", "text=-a",
		"text=" + url.QueryEscape(`"a": "x+y (z)"`), "text=" + url.QueryEscape("it's -a $b")} {
		w.compare("topic=people&"+terms, true)
	}
	w.compare("view=search&text=42", true, "AVRO")
	w.compare("view=search&topics=peo*,_s*&text=long", true)
}

func TestWebSearchIsPartialLikeItsCommand(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"corrupt": 1, "open": 1})
	b := n.start()
	must.Succeed(t, b.CreateTopic(t.Context(), "customers", 1, map[string]string{"cleanup.policy": "compact"}), b.Close())
	for _, topic := range []string{"customers", "corrupt", "open"} {
		l := n.openLog(kafka.TopicPartition{Topic: topic}, 1<<20)
		for i := range int64(60) {
			if i == 50 {
				l.rollAndIndex()
			}
			if i == 50 && topic == "customers" {
				l.compact()
			}
			producer := int64(0)
			if i == 55 && topic == "open" {
				producer = 7
			}
			l.append(producer, record.None,
				record.Record{Key: fmt.Append(nil, i%10), Value: fmt.Appendf(nil, "v%d.", i), Timestamp: searchEpoch + 1000*i})
		}
		must.Succeed(t, l.log.Close())
	}
	file := n.files("corrupt-0/*.log")[0]
	mustWrite(t, file, []byte(strings.Replace(string(must.Value(os.ReadFile(file))), "v20.", "vXX.", 1)))

	w := startWebUI(t, n.dir)
	w.compare(fmt.Sprint("topic=customers&text=v&to=", searchEpoch+45_000), false, "earliest time that can be answered")
	w.compare(fmt.Sprint("topic=customers&text=v&to=", searchEpoch+49_001), true)
	w.compare("topic=customers&key-equals=3", true)
	w.compare("topic=open&key-equals=6", false, "an open transaction holds back")
	w.compare("topic=open&key-equals=4", true)
	w.compare("topic=open&key-equals=5&isolation=read_uncommitted", true, ">uncommitted<")
	// The command stops at the corrupt batch, whereas the page skips it.
	w.compare("topic=corrupt&text=v1", false, "corrupt-0: ")
	if pages := w.search("topic=corrupt&text=v2"); !strings.Contains(pages, "v21.") {
		t.Error("the search does not continue after the corrupt batch")
	}
}
