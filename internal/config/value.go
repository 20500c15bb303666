package config

import (
	"strconv"
	"strings"

	"tidemark/internal/java/javafloat"
)

// value is a parsed configuration value. Only the field of its type is set.
type value struct {
	typ  Type
	null bool
	b    bool
	i    int64 // Int, Short, Long
	f    float64
	s    string // String, Class, Password
	list []string
}

// number returns the value of a numeric type, for comparison with a bound.
func (v value) number() float64 {
	if v.typ == Double {
		return v.f
	}
	return float64(v.i)
}

// canonical returns the form in which the value is shown to clients.
func (v value) canonical() string {
	switch v.typ {
	case Boolean:
		return strconv.FormatBool(v.b)
	case Int, Short, Long:
		return strconv.FormatInt(v.i, 10)
	case Double:
		return javafloat.Double(v.f)
	case List:
		return strings.Join(v.list, ",")
	default:
		return v.s
	}
}

// inText formats the value for an error message. It hides secrets and puts lists in brackets.
func (v value) inText() string {
	switch {
	case v.null:
		return "null"
	case v.typ == List:
		return javaList(v.list)
	case v.typ == Password:
		return hidden
	default:
		return v.canonical()
	}
}

// parseValue reads a value of type t. Like Kafka it ignores white space and control characters around it.
// The error is an [*Error] that names the key.
func parseValue(name, text string, t Type) (value, error) {
	trimmed := Trim(text)
	v := value{typ: t}
	ok := true
	switch t {
	case Boolean:
		v.b = strings.EqualFold(trimmed, "true")
		if !v.b && !strings.EqualFold(trimmed, "false") {
			return v, badValue(name, text, "Expected value to be either true or false")
		}
	case Int:
		v.i, ok = parseInteger(trimmed, 32)
	case Short:
		v.i, ok = parseInteger(trimmed, 16)
	case Long:
		v.i, ok = parseInteger(trimmed, 64)
	case Double:
		v.f, ok = javafloat.Parse(trimmed)
	case List:
		v.list = SplitList(trimmed)
	default:
		v.s = trimmed
	}
	if !ok {
		return v, badValue(name, text, "Not a number of type "+t.String())
	}
	return v, nil
}

// SplitList splits at commas and trims the whitespace around them. It keeps empty elements, even trailing ones. An
// empty string yields an empty list.
func SplitList(text string) []string {
	if text == "" {
		return []string{}
	}
	const blanks = " \t\n\v\f\r"
	parts := strings.Split(text, ",")
	for i := range parts {
		if i > 0 {
			parts[i] = strings.TrimLeft(parts[i], blanks)
		}
		if i < len(parts)-1 {
			parts[i] = strings.TrimRight(parts[i], blanks)
		}
	}
	return parts
}

func parseInteger(text string, bits int) (int64, bool) {
	i, err := strconv.ParseInt(text, 10, bits)
	return i, err == nil
}

// Trim removes blanks and control characters around a value, as Java's String.trim does. Validation ignores them but
// the metadata keeps them, so code that reads a stored value must trim it.
func Trim(text string) string { return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' }) }
