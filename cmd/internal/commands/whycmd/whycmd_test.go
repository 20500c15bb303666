package whycmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/observe/why"
	"tidemark/test/golden"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func expectWhy(t *testing.T, line string, status int, stdout, stderr string) {
	t.Helper()
	out, errs, got := clitest.Commands{Command}.Call(t, strings.Fields("why "+line)...)
	if got != status || !strings.Contains(out, stdout) || stdout == "" && out != "" || !strings.Contains(errs, stderr) {
		t.Errorf("why %s: status %d, want %d with %q and %q:\n%s%s", line, got, status, stdout, stderr, out, errs)
	}
}

func TestWhyOnDirectories(t *testing.T) {
	node := golden.Load(t, "13-data").CopyDir(t, golden.Data)
	damaged := golden.Load(t, "10-crash-flip-last-segment").CopyDir(t, golden.Before)
	expectWhy(t, node, 0, "", "A directory does not show ACL denials")
	expectWhy(t, node+"/t-a-0", 0, "Topic t-a has", " in 1 partition")
	expectWhy(t, "--json "+node, 0, `{"type":"summary","partitions":7,"groups":4,`, "")
	expectWhy(t, "--about disks "+node, 0, "note [leftover-folder]", "")
	expectWhy(t, "--group g-classic "+node, 0, `Group "g-classic" (classic) is`, "and 1 group;")
	expectWhy(t, damaged, 1, "error [damaged-batch] Corrupt record batch\n  Consumers of", "No metadata log")
	expectWhy(t, "--json "+damaged, 1, `{"type":"cause","area":"consumers","cause":"damaged-batch"`, "")
	for flags, message := range map[string]string{
		"--group typo": `no group "typo"`, "--group g-classik": `mean "g-classic"`,
		"--topic t-aa": `mean "t-a"`, "--topic typo": "no partition here matches", "--topic [": "syntax error",
		"--about disc": "choose consumers", "--for -1s": "negative", "--for 5": "a duration",
		"--token-file x": "either DIR", node + "/absent": "no such file",
	} {
		expectWhy(t, flags+" "+node, 2, "", message)
	}
}

func TestWhyWithoutAConnectionCountsNoPartitions(t *testing.T) {
	expectWhy(t, "--bootstrap-server ,", 1, "error [bootstrap-address]", "1 finding.\nNot checked: ")
}

func TestWhyAsksTheAdminPort(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, _ := why.ParseQuestion(r.URL.Query())
		report := why.Report{Summary: why.Summary{Type: "summary"}}
		switch {
		case r.Header.Get("Authorization") != "Bearer sesame":
			w.WriteHeader(http.StatusUnauthorized)
		case q.Group == "moved":
			http.Redirect(w, r, "/why", http.StatusFound)
		case q.Group == "foreign":
			report.Type = ""
		case q.Group == "many":
			report.Findings = slices.Repeat([]why.Finding{{Severity: why.Warning, Cause: "acl"}}, 5000)
		case q.Group == "healthy":
			report.Brokers = why.BrokerCount{Up: 3, Total: 3}
		case q.Group == "slow":
			report.Gaps = []string{"time ran out"}
		case q.Group == "a&b" && q.MinDuration == time.Second:
			report.Findings = []why.Finding{{Severity: why.Error, Cause: "acl", Sentence: "No.", Advice: "Ask.", Others: 2}}
		}
		_ = json.NewEncoder(w).Encode(report)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	must.Succeed(t, os.WriteFile(file, []byte("\uFEFFsesame\r\n"), 0o644))
	admin := "--admin " + server.Listener.Addr().String()
	expectWhy(t, admin, 2, "", "--token-file")
	admin += " --token-file " + file
	expectWhy(t, admin, 0, "", "No problems found in 0 partitions and 0 groups.\n")
	expectWhy(t, admin+" --group healthy", 0, "", "No problems found in 0 partitions and 0 groups; 3 of 3 brokers up.\n")
	expectWhy(t, admin+" --group slow", 2, "", "Incomplete check: 0 findings")
	expectWhy(t, admin+" --group a&b --for 1s", 1, "error [acl] No. This also affects 2 other partitions.\n  Ask.\n", "")
	expectWhy(t, admin+" --group many", 1, "[acl] findings are not shown", "000 findings")
	expectWhy(t, admin+" --group slow", 2, "", "time ran out")
	expectWhy(t, admin+" --group moved", 2, "", "responded with status 302")
	expectWhy(t, admin+" --group foreign", 2, "", "sent no report")
	expectWhy(t, admin+" --set a=b", 2, "", "need a DIR")
}

func TestWhyAsAClientFindsMissingSegments(t *testing.T) {
	dir := brokertest.DirWithoutSegments(t, 2)
	const finding = "error [missing-segment] Segment files are missing\n  Consumers of orders-0 cannot"
	expectWhy(t, "--bootstrap-server "+brokertest.StartReadOnly(t, brokertest.DirWithoutSegments(t, 0)).Addresses()[0], 1,
		finding, "")
	expectWhy(t, "--bootstrap-server "+brokertest.Start(t, dir, nil).Addresses()[0], 1, finding, "1 finding in")
	intact := brokertest.Start(t, brokertest.DirWithoutSegments(t), nil)
	expectWhy(t, "--bootstrap-server "+intact.Addresses()[0], 0, "", "No problems found")
}
