package logcmd

import (
	"strconv"
)

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// counted formats a number with a noun. The plural adds an s, unless many gives another form.
func counted(n int64, one string, many ...string) string {
	word := one + "s"
	if n == 1 {
		word = one
	} else if len(many) > 0 {
		word = many[0]
	}
	return grouped(n) + " " + word
}

// grouped writes a number with a space between thousands.
func grouped(n int64) string {
	text := itoa(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + " " + text[i:]
	}
	return text
}
