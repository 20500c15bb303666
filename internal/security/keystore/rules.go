package keystore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"tidemark/internal/java/javaregexp"
)

// Mapping rules cannot use lookaround, backreferences, possessive quantifiers or combined character classes. Unlike in
// Java, (?i) also applies to non-ASCII letters, and a RULE rejects subjects with line breaks.

const maxRulesText = 64 << 10

// rule is one entry of ssl.principal.mapping.rules. The zero rule is DEFAULT, which keeps the name.
type rule struct {
	pattern     *javaregexp.Regexp
	replacement string
	letterCase  string // L, U or empty
}

// parseRules reads a comma-separated list of DEFAULT and RULE:PATTERN/REPLACEMENT/[L|U]. It cannot split the text at
// the commas first, because a pattern may contain some.
func parseRules(text string) ([]rule, error) {
	if len(text) > maxRulesText {
		return nil, fmt.Errorf("the rules have %d bytes, and the limit is %d", len(text), maxRulesText)
	}
	const upToSlash = `((?:[^/\\]|\\.)*)/`
	head := regexp.MustCompile(`^(?:DEFAULT|RULE:` + upToSlash + upToSlash + `([LU]?))?`)
	var rules []rule
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		m := head.FindStringSubmatch(text)
		var extra string
		extra, text, _ = strings.Cut(text[len(m[0]):], ",")
		switch extra = strings.TrimRight(extra, " \t\r\n\f"); {
		case extra != "":
			return nil, rejection("Invalid rule: `%s`, unmatched substring: `%s`", m[0]+extra, extra)
		case m[0] == "DEFAULT":
			rules = append(rules, rule{})
		case m[0] != "":
			pattern, err := javaregexp.Compile(m[1])
			if err != nil {
				return nil, fmt.Errorf("rule `%s`: %w", m[0], err)
			}
			rules = append(rules, rule{pattern, m[2], m[3]})
		}
	}
	return rules, nil
}

var errNoRule = errors.New("no rule matches it; add one, or DEFAULT at the end")

// mapName applies the first rule that matches the whole name.
func mapName(rules []rule, name string) (string, error) {
	unfit := javaregexp.CheckName(name)
	for _, r := range rules {
		switch {
		case r.pattern == nil:
			return name, nil
		case unfit != nil:
			return "", unfit
		case r.pattern.Matches(name):
			user, err := r.pattern.ReplaceAll(name, r.replacement)
			return javaregexp.ChangeCase(user, r.letterCase), err
		}
	}
	return "", errNoRule
}
