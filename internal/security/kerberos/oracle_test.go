//go:build long || oracle

package kerberos

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/recording"
)

func TestRulesAgainstKafka(t *testing.T) {
	rec, random := recording.Open(t), rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	rule := func() string {
		substitution := "s/" + pick("@.*", "a", "(.)(a)", ".*", "^", `\.`, "[A-Z]+", "") + "/" +
			pick("", "", "x", "$1", "$2$1", "$0", "$3", "$12", `\$`, "$", `\`) + "/" + pick("", "g")
		return "RULE:[" + pick("1", "2") + ":" + pick("$1", "$1@$0", "$1", "$2.$1", "x", "$", "$01") + "]" +
			pick("", "", "(.*)", "(.*@R)", "(a.*|kafka)", "()") + pick("", substitution, substitution) +
			pick("", "", "/", "/L", "U", "/U", "/l")
	}
	cases := slices.Clone(ruleCases)
	for range 10000 {
		cases = append(cases, [3]string{rule() + "," + pick("DEFAULT", rule()),
			pick("alice", "kafka", "Bob.Baß") + pick("", "/host.lab") + pick("@R", "@OTHER")})
	}
	var questions strings.Builder
	for _, c := range cases {
		questions.WriteString(c[0] + "\t" + c[1] + "\n")
	}
	answers := recording.Value(t, rec, recording.Digest([]byte(questions.String())), func() []string {
		file := filepath.Join(t.TempDir(), "cases")
		must.Value(0, os.WriteFile(file, []byte(questions.String()), 0o600))
		java := oracle.Get(t, oracle.Version).App(t, "rules", "testdata/Rules.java", file, file+".out")
		<-java.Ended()
		data, err := os.ReadFile(file + ".out")
		if err != nil {
			t.Fatal(java.Log())
		}
		return strings.Split(string(data), "\n")
	})
	for i, c := range cases {
		if got := shorten(c[0], c[1]); got != answers[i] {
			t.Errorf("%s on %s: got %s, Kafka %s", c[0], c[1], got, answers[i])
		}
	}
}
