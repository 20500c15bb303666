package keystore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Limits of ssl.principal.mapping.rules, in bytes. Replacing every match can take time quadratic in the name.
const (
	maxRulesText = 64 << 10
	maxName      = 4 << 10 // before and after a rule
)

// rule is one entry of ssl.principal.mapping.rules. The zero rule is DEFAULT, which keeps the name.
//
// All three expressions hold the rule's pattern as their first group.
type rule struct {
	whole       *regexp.Regexp // matches the whole name
	first       *regexp.Regexp // finds the first match
	later       *regexp.Regexp // finds a match after one character of context, which ^ and \b need
	replacement string
	letterCase  string // L, U or empty
}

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
			return nil, refusal("Invalid rule: `%s`, unmatched substring: `%s`", m[0]+extra, extra)
		case m[0] == "DEFAULT":
			rules = append(rules, rule{})
		case m[0] != "":
			r := rule{replacement: m[2], letterCase: m[3]}
			if err := r.compile(m[1]); err != nil {
				return nil, fmt.Errorf("rule `%s`: %w", m[0], err)
			}
			rules = append(rules, r)
		}
	}
	return rules, nil
}

func (r *rule) compile(java string) error {
	pattern, err := translatePattern(java)
	compile := func(before, after string) (compiled *regexp.Regexp) {
		if err == nil {
			compiled, err = regexp.Compile(before + pattern + after)
		}
		return compiled
	}
	compile("", "") // the added parentheses would balance a pattern like )(
	r.whole, r.first, r.later = compile(`\A(`, `)\z`), compile(`(`, `)`), compile(`\A(?s:.+?)(`, `)`)
	return err
}

var (
	errNoRule   = errors.New("no rule matches it; add one, or DEFAULT at the end")
	errLongName = fmt.Errorf("the name is longer than %d bytes", maxName)
)

// mapName applies the first rule that matches the whole name.
func mapName(rules []rule, name string) (string, error) {
	for _, r := range rules {
		switch {
		case len(name) > maxName:
			return "", errLongName
		case r.whole == nil:
			return name, nil
		case strings.ContainsAny(name, "\n\r\v\u0085\u2028\u2029"): // Java's ., $ and \s treat them differently
			return "", errors.New("the name contains a line break")
		case r.whole.MatchString(name):
			user, err := r.replaceAll(name)
			return r.changeCase(user), err
		}
	}
	return "", errNoRule
}

// changeCase includes the two Latin letters that Java turns into two characters.
func (r rule) changeCase(user string) string {
	switch r.letterCase {
	case "L":
		return strings.ToLower(strings.ReplaceAll(user, "İ", "i\u0307"))
	case "U":
		return strings.ToUpper(strings.ReplaceAll(user, "ß", "SS"))
	default:
		return user
	}
}

// replaceAll works like Java's String.replaceAll. Unlike Go, Java also replaces an empty match right after another
// match, so RULE:.*/x/ gives xx.
func (r rule) replaceAll(name string) (string, error) {
	var user strings.Builder
	copied := 0
	for groups := r.find(name, 0); groups != nil; {
		start, end := groups[0], groups[1]
		user.WriteString(name[copied:start])
		if err := r.expand(&user, name, groups); err != nil {
			return "", err
		}
		if copied = end; start == len(name) {
			break
		}
		_, width := utf8.DecodeRuneInString(name[start:])
		groups = r.find(name, max(end, start+width))
	}
	return user.String() + name[copied:], nil
}

// find returns the positions of the groups of the first match that starts at from or later, or nil.
func (r rule) find(name string, from int) []int {
	search, offset := r.first, 0
	if from > 0 {
		_, width := utf8.DecodeLastRuneInString(name[:from])
		search, offset = r.later, from-width
	}
	groups := search.FindStringSubmatchIndex(name[offset:])
	if groups == nil {
		return nil
	}
	for i := range groups {
		groups[i] = max(groups[i], 0) + offset // a group that did not take part becomes empty
	}
	return groups[2:]
}

// expand writes the replacement for one match.
func (r rule) expand(user *strings.Builder, name string, groups []int) error {
	for rest := r.replacement; rest != ""; {
		piece := rest[:1]
		switch rest = rest[1:]; piece {
		case `\`: // parseRules has checked that a character follows
			piece, rest = rest[:1], rest[1:]
		case "$":
			group, length, err := r.reference(rest)
			if err != nil {
				return err
			}
			if length > 0 {
				piece, rest = name[groups[2*group]:groups[2*group+1]], rest[length:]
			}
		}
		if user.WriteString(piece); user.Len() > maxName {
			return errLongName
		}
	}
	return nil
}

// reference reads the group after a $: a {name}, or as many digits as still give the number of a group. The length is
// 0 for a number that is too high, which Kafka keeps as text if the pattern has any group.
func (r rule) reference(text string) (group, length int, err error) {
	if inner, named := strings.CutPrefix(text, "{"); named {
		if name, _, closed := strings.Cut(inner, "}"); closed && r.first.SubexpIndex(name) > 0 {
			return r.first.SubexpIndex(name) - 1, len(name) + 2, nil
		}
	}
	groups := r.first.NumSubexp() - 1
	digits := text[:len(text)-len(strings.TrimLeft(text, "0123456789"))]
	for _, digit := range digits {
		longer := 10*group + int(digit-'0')
		if longer > groups {
			break
		}
		group, length = longer, length+1
	}
	if length == 0 && (digits == "" || groups == 0) {
		return 0, 0, fmt.Errorf("a $ in the replacement `%s` names no group", r.replacement)
	}
	return group, length, nil
}
