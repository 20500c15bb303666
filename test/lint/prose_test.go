package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// vague lists words that hide what the code does, with what to write instead.
var vague = []struct {
	word   *regexp.Regexp
	advice string
}{
	{word(`nobody|somebody`), `name the caller, the goroutine or the client`},
	{word(`anew|lest|by now`), `write "again", "so that ... not" or "already"`},
	{word(`is what`), `use a verb: returns, limits, removes`},
	{word(`tells?|told`), `use the exact verb: returns, reports, logs, prints`},
	{word(`vouch\w*|believe[sd]?|blame[sd]?|doubts?`), `say what was checked`},
	{word(`behind`), `write "after" for order; "behind" is for lag`},
}

// idioms are the proper uses of words that are vague elsewhere.
var idioms = word(`(lag\w*|falls?|fell|fallen|falling|left|leaves?|epoch %d)\s+(\w+\s+)?behind|` +
	`(tells?|told)\b[^.]*\bapart`)

func word(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)\b(` + pattern + `)\b`) }

// mayBeVague saves the slow regular expressions for the few texts that can match.
func mayBeVague(text string) bool {
	text = strings.ToLower(text)
	for _, part := range []string{"body", "anew", "lest", "by now", "is what", "tell", "told", "vouch", "believe",
		"blame", "doubt", "behind"} {
		if strings.Contains(text, part) {
			return true
		}
	}
	return false
}

func checkProse(t *testing.T, file string, line int, text string) {
	t.Helper()
	if !mayBeVague(text) {
		return
	}
	text = idioms.ReplaceAllString(text, "")
	for _, v := range vague {
		if found := v.word.FindString(text); found != "" {
			t.Errorf("%s:%d: %q: %s", file, line, found, v.advice)
		}
	}
}

func TestCommentsAndMessagesArePlain(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if strings.HasSuffix(s.name, "example_test.go") { // released examples must stay unchanged
			continue
		}
		for _, c := range s.file.Comments {
			checkProse(t, s.name, s.line(c.Pos()), c.Text())
		}
		if s.isTest() {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			// A string without a space is a name, such as a JSON field, and programs depend on it.
			if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING && strings.Contains(l.Value, " ") {
				checkProse(t, s.name, s.line(l.Pos()), l.Value)
			}
			return true
		})
	}
}

var codeSpan = regexp.MustCompile("`[^`]*`")

func TestDocumentsArePlain(t *testing.T) {
	for _, name := range files(t, ".md") {
		for i, line := range strings.Split(read(t, name), "\n") {
			checkProse(t, name, i+1, codeSpan.ReplaceAllString(line, ""))
		}
	}
}
