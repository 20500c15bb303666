// Package reports reproduces public reports in which somebody asks why Kafka stands still or fills up, and judges what
// "tidemark why" answers. An answer is right if it names the report's cause or the thing to look at, wrong if it has an
// error or a warning that leads elsewhere, and otherwise silent.
//
// To count the verdicts of any binary, and to read its answers:
//
//	TIDEMARK_BINARY=/path/to/tidemark go test -tags cluster ./test/process/reports -v -tally
package reports

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

var tally = flag.Bool("tally", false, "print each answer and its verdict, and demand nothing")

const (
	// minimumDuration is the value of --for.
	minimumDuration = time.Second
	// ripe is the age at which a trouble has outlasted every multiple of --for that a rule about consumers waits for.
	// An earlier answer would be free of wrong alarms only because it is early.
	ripe = 6 * minimumDuration
)

// report is one reproduced report.
type report struct {
	name string
	// about has the flags for the group or topic, if the reporter knew its name.
	about []string
	// facts are regular expressions. One statement of a right answer matches all of them.
	facts []string
	// beside lists the causes of errors and warnings that are true in this situation, and lead nobody astray.
	beside []string
}

func aboutGroup(id string) []string   { return []string{"--group", id} }
func aboutTopic(name string) []string { return []string{"--topic", name} }

type verdict string

const (
	right  verdict = "right"
	wrong  verdict = "wrong"
	silent verdict = "silent"
)

// statement is one object of the answer, or its standard error.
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

func (r report) judge(answer []statement) verdict {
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

// check asks a node about reports whose troubles have just been set up.
func check(t *testing.T, n *node, reports ...report) {
	began := time.Now()
	eventually.True(t, "the troubles have lasted", func() bool { return time.Since(began) > ripe })
	for _, r := range reports {
		t.Run(r.name, func(t *testing.T) {
			if *tally {
				answer, printed := ask(t, n, r)
				t.Logf("verdict: %s %s\n%s", r.judge(answer), r.name, printed)
				return
			}
			eventually.NoError(t, func() error {
				answer, printed := ask(t, n, r)
				if got := r.judge(answer); got != right {
					return fmt.Errorf("the answer is %s; the facts are %q:\n%s", got, r.facts, printed)
				}
				return nil
			})
		})
	}
}

func ask(t *testing.T, n *node, r report) (answer []statement, printed string) {
	args := append([]string{"why", "--json", "--admin", n.admin, "--for", minimumDuration.String()}, r.about...)
	result := proc.Run(t, "", proc.Tidemark(t), args...)
	for line := range strings.Lines(result.Stdout) {
		var object map[string]any
		must(t, json.Unmarshal([]byte(line), &object))
		s := statement{}
		s.cause, _ = object["cause"].(string)
		s.severity, _ = object["severity"].(string)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			s.text += fmt.Sprintln(object[key])
		}
		answer = append(answer, s)
	}
	return append(answer, statement{text: result.Stderr}), result.Stdout + result.Stderr
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
