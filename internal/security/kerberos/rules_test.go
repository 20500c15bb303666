package kerberos

import (
	"strings"
	"testing"
)

// shorten applies comma-separated rules with the default realm R.
func shorten(list, principal string) string {
	rules, err := ParseRules(strings.Split(list, ","), "R")
	if err != nil {
		return err.Error()
	}
	name, realm, _ := strings.Cut(principal, "@")
	user, err := rules.user(strings.Split(name, "/"), realm)
	if err != nil {
		return "refused"
	}
	return "User:" + user
}

var ruleCases = [][3]string{
	{"DEFAULT", "kafka/host@R", "User:kafka"},
	{"DEFAULT", "alice@OTHER", "refused"},
	{"DEFAULT", "a/b/c@R", "refused"},
	{`RULE:[1:$1@$0](.*@OTHER)s/@.*///L,DEFAULT`, "Alice@OTHER", "User:alice"},
	{`RULE:[2:$1.$2]s/a/_/g/U`, "kafka/lab@R", "User:K_FK_.L_B"},
	{`RULE:[1:$1]s/(a)/$1$1/`, "kafka@R", "User:kaafka"},
	{`RULE:[1:$1@$0],DEFAULT`, "alice@R", "refused"},
	{`RULE:[1:$2],DEFAULT`, "alice@R", "refused"},
	{`default`, "alice@R", "Invalid rule: default"},
	{`RULE:[1:$1]/X`, "alice@R", "Invalid rule: `RULE:[1:$1]/X`, unmatched substring: `X`"},
}

func TestRules(t *testing.T) {
	for _, c := range ruleCases {
		if got := shorten(c[0], c[1]); got != c[2] {
			t.Errorf("%q: got %s", c, got)
		}
	}
	_, err := ParseRules([]string{"RULE:[1:$1]s/(?!a).//"}, "R")
	wantError(t, err, "not supported")
}

func FuzzRules(f *testing.F) {
	for _, c := range ruleCases {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, list, principal string) {
		if user, ok := strings.CutPrefix(shorten(list, principal), "User:"); ok && strings.ContainsAny(user, "/@") {
			t.Errorf("%q is not a simple name", user)
		}
	})
}
