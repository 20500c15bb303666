package why_test

import (
	"net/url"
	"testing"

	"tidemark/internal/observe/why"
)

func TestSpellingsOfAll(t *testing.T) {
	for text, want := range map[string]bool{"true": true, "True": true, "1": true, "false": false, "": false} {
		if q, err := why.ParseQuestion(url.Values{"all": {text}}); err != nil || q.Notes != want {
			t.Errorf("all=%s: %+v, %v", text, q, err)
		}
	}
}
