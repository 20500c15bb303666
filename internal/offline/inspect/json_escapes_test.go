package inspect

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestPatternsMatchEscapedJSON(t *testing.T) {
	for _, c := range []struct {
		pattern, data string
		want          bool
	}{
		{"Zoë", `{"name": "Zo\u00eb"}`, true}, {"Zoë", `{"Zo\u00EB": 1}`, true}, {"(?i)ZOË", `"Zo\u00eb"`, true},
		{`^"Zo."$`, `"Zo\u00eb"`, true}, {"a😀", `["a\ud83d\uDE00"]`, true}, {"a/b/c", `"a\/b/c"`, true},
		{`say "hi"`, `"say \"hi\""`, true}, {"R&D|none", `"R\u0026D"`, true}, {`C:\\new`, `"C:\\new"`, true},
		{"Zoë", "\x00\x00\x00\x00\x22" + `{"a":"Zo\u00eb"}`, true}, {"u00eb", `"Zo\u00eb"`, true},
		{"ë", `"\ud83d\u00eb"`, true}, {"Zoë", `"Zo\\u00eb"`, false}, {"Zoë", `"Zo\u00e9"`, false},
		{`\n`, `C:\new`, false}, {"ë", `"\u00e`, false}, {"(?i)ë", `"\uzzzz\ud83d\`, false},
	} {
		term, data := must.Value(NewPatternTerm(c.pattern, regexp.Compile, func(string) {})), []byte(c.data)
		s := NewSelector("t", Conditions{Greps: []*Term{term}}, nil)
		for i, r := range []record.Record{{Key: data}, {Value: data}, {Headers: []record.RecordHeader{{Value: data}}}} {
			if got, _, _ := s.Selects(nil, &r); got != c.want {
				t.Errorf("%s in %s, field %d: got %v", c.pattern, c.data, i, got)
			}
		}
		if c.want && !new(prefilter).passes(term, []byte(`\`+c.data)) {
			t.Errorf("%s: the prefilter drops %s", c.pattern, c.data)
		}
	}
}

func TestPrefilterIgnoresUnrelatedEscapes(t *testing.T) {
	term := must.Value(NewPatternTerm("order-7", regexp.Compile, func(string) {}))
	if new(prefilter).passes(term, []byte(`{"name": "Zo\u00eb \"Z\"\n"}`)) {
		t.Error("the batch would be decoded")
	}
}

func TestUnescapingAgreesWithPackageJSON(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pieces := strings.Fields(`\\ \" \/ \b \f \n \r \t \u0000 \u005c \u00Eb \ufffd \ud83d\ude00 u00eb n ë`)
	for range 2000 {
		text, want := []byte(`"`), ""
		for range rng.IntN(6) {
			text = append(text, pieces[rng.IntN(len(pieces))]...)
		}
		text = append(text, '"')
		must.Succeed(t, json.Unmarshal(text, &want))
		if got := string(appendUnescapedJSON(nil, text)); got != `"`+want+`"` {
			t.Fatalf("%s: got %q, want %q", text, got, want)
		}
	}
}
