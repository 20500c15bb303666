package why_test

import (
	"strings"
	"testing"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/connecttest"
)

func TestEveryTopicOfAQuestionMustExist(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		for source, ask := range map[string]func() *why.Report{"broker": w.askBroker, "directory": w.askDirectory} {
			w.question.Topics = []string{"orders", "ord*"}
			if r := ask(); len(r.Gaps) > 0 {
				t.Errorf("%s: %q", source, r.Gaps)
			}
			w.question.Topics = []string{"odrers", "orders", "x*"}
			if gaps := ask().Gaps; len(gaps) != 2 || !strings.Contains(gaps[0], `["odrers"] (did you mean "orders"?)`) ||
				!strings.Contains(gaps[1], `["x*"]`) {
				t.Errorf("%s: %q", source, gaps)
			}
		}
		w.must(connecttest.Why(t, w.network, nil, w.address+" --topic orders,x*").
			Check(2, "", "among the topics that this user may describe"))
	})
}

func TestTopicStateSpeaksOnlyOfTheSelectedGroup(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.commit(0)
		w.topic = "other"
		w.create(1)
		w.question.Group, w.question.Topics = w.group, []string{"other"}
		states := w.askBroker().States
		if len(states) == 0 || !strings.HasSuffix(states[len(states)-1].Sentence, `"billing" is not known to read it.`) {
			t.Errorf("%+v", states)
		}
		w.question.Topics = []string{"orders", "other"}
		if gaps := w.askDirectory().Gaps; len(gaps) > 0 {
			t.Errorf("a topic that the group does not read is reported as missing: %q", gaps)
		}
	})
}
