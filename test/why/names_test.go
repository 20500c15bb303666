package why_test

import (
	"strings"
	"testing"
	"unicode"
)

func TestNamesAreSafeToPrintAndPaste(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.group = "it's $HOME\n\x1b[2J"
		w.create(1)
		w.commit(5)
		all := w.askBroker().Findings
		if len(all) != 1 || all[0].Group != w.group || strings.Contains(all[0].Advice, "--group") ||
			strings.ContainsFunc(all[0].Sentence+all[0].Advice, unicode.IsControl) {
			t.Errorf("got %#v", all)
		}
		w.group, w.question.Group = "it's $HOME", "it's $HOME"
		w.commit(5)
		if all = w.askBroker().Findings; len(all) != 1 || !strings.Contains(all[0].Advice, `--group 'it'\''s $HOME' `) {
			t.Errorf("got %#v", all)
		}
	})
}
