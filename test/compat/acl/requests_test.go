package acl

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// row is a line in the form of testdata/requests.txt.
type row struct {
	title          string
	key            int16
	oldest, newest int16
	fields         string
}

var (
	rowForm = regexp.MustCompile(`^((\w+) (?:(\d+)-)?(\d+)[^{]*) (?s)(\{.*)$`)
	bareKey = regexp.MustCompile(`([{\s])(\w+):`)
)

func parseRow(t *testing.T, line string) row {
	t.Helper()
	m := rowForm.FindStringSubmatch(line)
	for key := int16(0); m != nil && key <= kmsg.MaxKey; key++ {
		if kmsg.NameForKey(key) != m[2] {
			continue
		}
		newest, _ := strconv.Atoi(m[4])
		oldest, err := strconv.Atoi(m[3])
		if err != nil {
			oldest = newest
		}
		return row{m[1], key, int16(oldest), int16(newest), bareKey.ReplaceAllString(m[5], `$1"$2":`)}
	}
	t.Fatal("not a request:", line)
	return row{}
}

func rows(t *testing.T) (all []row) {
	text, err := os.ReadFile("testdata/requests.txt")
	must.Succeed(t, err)
	for line := range strings.SplitSeq(string(text), "\n") {
		if line != "" && line[0] != '#' {
			all = append(all, parseRow(t, line))
		}
	}
	return all
}

func (s *server) sendRow(t *testing.T, user string, r row, version int16) kmsg.Response {
	t.Helper()
	if strings.Contains(r.fields, "doomed") {
		s.createTopic(t, "doomed")
	}
	request := kmsg.RequestForKey(r.key)
	fields := json.NewDecoder(strings.NewReader(os.Expand(r.fields, func(name string) string {
		return toJSON(t, s.values[name])
	})))
	fields.DisallowUnknownFields()
	if err := fields.Decode(request); err != nil {
		t.Fatal(r.title, err)
	}
	request.SetVersion(version)
	return s.send(t, user, request)
}

func (s *server) ask(t *testing.T, user, line string) kmsg.Response {
	t.Helper()
	r := parseRow(t, line)
	return s.sendRow(t, user, r, r.newest)
}

func (s *server) expect(t *testing.T, user, line, want string) {
	t.Helper()
	if got := outcome(t, s.ask(t, user, line)); got != want {
		t.Errorf("%s sent %s: got %s, want %s", user, line, got, want)
	}
}

// insist repeats a request of the super user until it succeeds.
func (s *server) insist(t *testing.T, line string) (r kmsg.Response) {
	t.Helper()
	eventually.True(t, line, func() bool {
		if r = s.ask(t, admin, line); r == nil {
			t.Fatal("the connection was closed after", line)
		}
		return outcome(t, r) == ok
	})
	return r
}

func toJSON(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	must.Succeed(t, err)
	return string(text)
}

const ok = "ok"

var errorCode = regexp.MustCompile(`ErrorCode":(-?[1-9]\d*)`)

// outcome returns the error codes of a response, sorted, or ok, or "closed".
func outcome(t *testing.T, r kmsg.Response) string {
	if r == nil {
		return "closed"
	}
	var codes []string
	for _, m := range errorCode.FindAllStringSubmatch(toJSON(t, r), -1) {
		codes = append(codes, m[1])
	}
	if codes == nil {
		return ok
	}
	slices.Sort(codes)
	return strings.Join(codes, " ")
}
