package why_test

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/observe/why"
)

func TestPartitionIsAsCertainlyOfflineAsItsLeader(t *testing.T) {
	for silence, want := range map[error]string{context.DeadlineExceeded: why.Warning, syscall.ECONNREFUSED: why.Error} {
		m := newMadeUp(t)
		m.silence(3, silence, false)
		m.topic("a", ids(1, 2, 3), ids(3, 1, 2))
		m.Image = m.delta.Image()
		r := why.DiagnoseSurvey(&m.Cluster, why.Question{Topics: []string{"a"}})
		if len(r.Findings) != 2 || r.Findings[0].Severity != want || r.Findings[1].Severity != want {
			t.Errorf("%v: want two of severity %s, got %+v", silence, want, r.Findings)
		}
	}
}

func TestTopicStateMentionsUnresponsiveCoordinator(t *testing.T) {
	for _, silent := range []bool{false, true} {
		m := newMadeUp(t)
		if silent {
			m.silence(3, syscall.ECONNREFUSED, false)
		}
		m.topic("a", ids(1, 2), ids(1, 2))
		m.topic(kafka.OffsetsTopic, ids(1, 2, 3), ids(3, 1, 2))
		m.Image = m.delta.Image()
		r := why.DiagnoseSurvey(&m.Cluster, why.Question{Topics: []string{"a"}})
		if len(r.States) != 1 || strings.Contains(r.States[0].Sentence, "Groups may be missing: node 3") != silent {
			t.Errorf("silent %t: %+v", silent, r.States)
		}
	}
}

func TestEveryQueryReportsAMissingController(t *testing.T) {
	m := newMadeUp(t)
	m.silence(0, syscall.ECONNREFUSED, false)
	m.topic("a", ids(1, 2, 3), ids(1, 2, 3))
	m.Image = m.delta.Image()
	for _, q := range []why.Question{{}, {Topics: []string{"a"}}, {Group: "g"}} {
		if r := why.DiagnoseSurvey(&m.Cluster, q); len(r.Findings) == 0 || r.Findings[0].Cause != "no-controller" {
			t.Errorf("%+v: %+v", q, r.Findings)
		}
	}
}
