package inspect

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// pattern is a regular expression with a quick test in front. Package regexp takes many times as long as a search for
// plain text, so it sees only the data that has one of the texts without which it cannot match.
type pattern struct {
	re     *regexp.Regexp
	needed [][]byte // every match contains one of them; nil if there is no such set
	plain  bool     // the expression is nothing but that text
}

// newPattern returns nil for nil.
func newPattern(re *regexp.Regexp) *pattern {
	if re == nil {
		return nil
	}
	p := &pattern{re: re}
	if tree, err := syntax.Parse(re.String(), syntax.Perl); err == nil {
		p.needed = neededTexts(tree)
		p.plain = p.needed != nil && tree.Op == syntax.OpLiteral
	}
	return p
}

func (p *pattern) match(data []byte) bool {
	for _, text := range p.needed {
		if bytes.Contains(data, text) {
			return p.plain || p.re.Match(data)
		}
	}
	return p.needed == nil && p.re.Match(data)
}

// neededTexts returns texts of which every match of re contains at least one, or nil.
func neededTexts(re *syntax.Regexp) (texts [][]byte) {
	switch re.Op {
	case syntax.OpLiteral:
		// U+FFFD also matches every byte that is not UTF-8.
		if text := string(re.Rune); re.Flags&syntax.FoldCase == 0 && !strings.ContainsRune(text, utf8.RuneError) {
			return [][]byte{[]byte(text)}
		}
	case syntax.OpCapture, syntax.OpPlus, syntax.OpRepeat:
		if re.Op != syntax.OpRepeat || re.Min > 0 {
			return neededTexts(re.Sub[0])
		}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			if other := neededTexts(sub); shortest(other) > shortest(texts) {
				texts = other
			}
		}
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			some := neededTexts(sub)
			if some == nil {
				return nil
			}
			texts = append(texts, some...)
		}
	default:
	}
	return texts
}

func shortest(texts [][]byte) int {
	if len(texts) == 0 {
		return 0
	}
	return len(slices.MinFunc(texts, func(a, b []byte) int { return len(a) - len(b) }))
}
