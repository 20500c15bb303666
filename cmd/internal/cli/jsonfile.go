package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// ReadJSONFile reads the file given in an option. If the file is not valid JSON, it prints the position and the reason,
// which Kafka's error omits. It fails if text follows the first value, which Kafka's tools would use.
func ReadJSONFile(env *Env, option *Option) (string, error) {
	name, err := option.Value()
	if err != nil {
		return "", err
	}
	text, err := ReadText(name)
	if err != nil {
		return "", err
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage))); ok {
		_, width := utf8.DecodeLastRuneInString(text[:syntax.Offset]) // the offset is after the character
		at := int(syntax.Offset) - width
		line := text[strings.LastIndexByte(text[:at], '\n')+1 : at]
		position := fmt.Sprintf("%s: line %d, column %d", name, 1+strings.Count(text[:at], "\n"),
			1+utf8.RuneCountInString(line))
		if json.Valid([]byte(text[:at])) {
			return "", BadArgument("%s: more text follows the first JSON value; keep only the value that you mean", position)
		}
		env.Advise("%s: %s", position, jsonMistake(text, at, syntax))
	}
	return text, nil
}

// jsonMistake explains a syntax error, with specific messages for common mistakes.
func jsonMistake(text string, at int, syntax *json.SyntaxError) string {
	switch c, _ := utf8.DecodeRuneInString(text[at:]); {
	case strings.TrimSpace(text) == "":
		return "the file is empty"
	case strings.ContainsRune("'“”„‘’", c):
		return `JSON needs straight double quotes (")`
	case c == '/' || c == '#':
		return "JSON does not allow comments"
	case (c == ']' || c == '}') && strings.HasSuffix(strings.TrimSpace(text[:at]), ","):
		return "JSON does not allow a comma after the last item"
	case c >= utf8.RuneSelf:
		return fmt.Sprintf("unexpected character %U, which may be invisible", c)
	}
	return syntax.Error()
}
