//go:build synctests

// Package reports reproduces public reports in which somebody asks why Kafka stands still or fills up, and checks the
// answer that "tidemark why" gets from a simulated node. An answer is right if it names the report's cause or the thing
// to look at, wrong if it has an error or a warning that leads elsewhere, and otherwise silent.
//
// To read the answers:
//
//	go test -tags synctests ./test/sim/reports -v
package reports

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"testing"
	"time"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/must"
)

const (
	// minimumDuration is the value of --for.
	minimumDuration = why.DefaultMinDuration
	// settled is the age at which a problem has outlasted every multiple of --for that a rule about consumers waits for.
	// An earlier response would be free of wrong alarms only because it is early.
	settled = 6 * minimumDuration
)

// report is one reproduced report.
type report struct {
	name string
	// about names the group or topic, if the reporter knew its name.
	about why.Question
	// facts are regular expressions. One statement of a right answer matches all of them.
	facts []string
	// beside lists the causes of errors and warnings that are true in this situation, and lead nobody astray.
	beside []string
}

func aboutGroup(id string) why.Question   { return why.Question{Group: id} }
func aboutTopic(name string) why.Question { return why.Question{Topics: []string{name}} }

type verdict string

const (
	right  verdict = "right"
	wrong  verdict = "wrong"
	silent verdict = "silent"
)

// statement is a finding, the summary, or the text of an error response.
type statement struct {
	cause, severity string
	text            string // all its values
}

func (s statement) alarms() bool { return s.severity == "error" || s.severity == "warning" }

func (s statement) has(facts []string) bool {
	return !slices.ContainsFunc(facts, func(fact string) bool {
		return !regexp.MustCompile("(?is)" + fact).MatchString(s.text)
	})
}

func (r report) grade(answer []statement) verdict {
	result := silent
	for _, s := range answer {
		switch {
		case s.has(r.facts):
			result = right
		case s.alarms() && !slices.Contains(r.beside, s.cause):
			return wrong
		}
	}
	return result
}

// check asks a node about reports whose problems have just been set up.
func check(t *testing.T, n *server, reports ...report) {
	time.Sleep(settled)
	for _, r := range reports {
		answer, body := ask(t, n, r.about)
		t.Logf("%s: %s", r.name, body)
		if got := r.grade(answer); got != right {
			t.Errorf("%s: the answer is %s; the facts are %q", r.name, got, r.facts)
		}
	}
}

func ask(t *testing.T, n *server, q why.Question) (answer []statement, body []byte) {
	client := http.Client{Transport: &http.Transport{DialContext: n.Host.NewProcess().DialContext}}
	request := must.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+adminAddr+"/why?"+q.Query(),
		nil))
	request.Header.Set("Authorization", "Bearer "+adminToken)
	response, err := client.Do(request)
	must.Succeed(t, err)
	defer response.Body.Close()
	body = must.Value(io.ReadAll(response.Body))
	if response.StatusCode != http.StatusOK {
		return []statement{{text: string(body)}}, body
	}
	var summary map[string]any
	var list struct{ Findings []map[string]any }
	must.Succeed(t, json.Unmarshal(body, &summary), json.Unmarshal(body, &list))
	delete(summary, "findings")
	for _, object := range append(list.Findings, summary) {
		delete(object, "headline") // a generic headline must not count as the right answer
		s := statement{}
		s.cause, _ = object["cause"].(string)
		s.severity, _ = object["severity"].(string)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			s.text += fmt.Sprintln(object[key])
		}
		answer = append(answer, s)
	}
	return answer, body
}
