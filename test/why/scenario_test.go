package why_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/trial"
)

// scenario brings about a cause, or a healthy state that is close to it.
type scenario struct {
	cause string
	says  string // part of the sentence
	seen  sources
	build func(w *fixture)
}

type sources int

const (
	online sources = 1 << iota
	onDisk
	onKafka // the scenario needs neither a restart nor its own settings
	both    = online | onDisk
	all     = both | onKafka
)

// longestMinDuration outlasts every multiple of the minimum duration, so that the silence of a near miss means
// something.
const longestMinDuration = 40 * time.Millisecond

// play expects exactly one finding from each source that can see the cause, and silence from the near miss. With -short
// it plays every fourth scenario.
func play(t *testing.T, scenarios []scenario) {
	for _, s := range trial.Sample(4, scenarios) {
		t.Run(s.cause, func(t *testing.T) {
			t.Parallel()
			t.Run("cause", func(t *testing.T) { s.play(t, true) })
			t.Run("near miss", func(t *testing.T) { s.play(t, false) })
		})
	}
}

// expectNote means that the cause must be a note. A near miss may have one too, unless strict is set.
func (w *fixture) expectNote(strict bool) {
	w.note = w.faulty || strict
	w.question.Notes = w.note
}

func (s scenario) play(t *testing.T, faulty bool) {
	simulate(t, faulty, func(t *testing.T, w *fixture) {
		s.build(w)
		catchUpWithDisk(t)
		time.Sleep(longestMinDuration)
		var commands []string // of Kafka's tools; they run last, because they may remove the cause
		if s.seen&online != 0 {
			eventually.NoError(w, func() error { w.again(); return s.check(w, w.askBroker(), faulty) })
			w.checkFilters(w.askBroker)
			commands = slices.DeleteFunc(commandsOf(w.askBroker().Findings...), func(command string) bool {
				return !strings.HasPrefix(command, "tidemark kafka-")
			})
		}
		w.node.Stop(w)
		eventually.NoError(w, func() error { w.again(); return s.check(w, w.askDirectory(), faulty && s.seen&onDisk != 0) })
		w.checkFilters(w.askDirectory)
		if len(commands) > 0 {
			w.node.Start(w)
			defer w.node.Stop(w)
		}
		for _, command := range commands {
			w.paste(command)
		}
	})
}

func (s scenario) check(w *fixture, r *why.Report, expected bool) error {
	r.Findings = slices.DeleteFunc(r.Findings, func(f why.Finding) bool {
		return f.Severity == why.Note && (!w.note || f.Cause != s.cause)
	})
	if len(r.Gaps) > 0 || !expected && len(r.Findings) > 0 || expected && len(r.Findings) != 1 {
		return fmt.Errorf("unexpected report %+v", r)
	}
	for _, f := range r.Findings {
		text := f.Sentence + " " + f.Advice
		if w.note != (f.Severity == why.Note) {
			return fmt.Errorf("wrong severity: %+v", f)
		}
		if f.Cause != s.cause || !strings.Contains(f.Sentence, s.says) || f.Advice == "" || strings.Contains(text, "%!") {
			return fmt.Errorf("want %s with %q, got %+v", s.cause, s.says, f)
		}
		w.Log(text)
	}
	return nil
}
