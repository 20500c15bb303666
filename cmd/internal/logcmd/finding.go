package logcmd

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"tidemark/internal/inspect"
)

// printFinding wraps a finding on a terminal. Elsewhere it prints a single line, which suits grep.
func (o *options) printFinding(f inspect.Finding) {
	place := f.File
	if f.Pos >= 0 {
		place += fmt.Sprintf(" position %d", f.Pos)
	}
	if f.Offset >= 0 {
		place += fmt.Sprintf(" offset %d", f.Offset)
	}
	count := ""
	if f.Count > 1 {
		count = fmt.Sprintf(" (the first of %d)", f.Count)
	}
	severity := string(f.Severity)
	if colored(o.env.Stdout) {
		colors := map[inspect.Severity]string{inspect.Error: "\x1b[31m", inspect.Warning: "\x1b[33m", inspect.Note: "\x1b[2m"}
		severity = colors[f.Severity] + severity + "\x1b[0m"
	}
	width := 0
	if out, ok := o.env.Stdout.(*output); ok {
		width = out.width
	}
	if width < narrowest {
		fmt.Fprintf(o.env.Stdout, "%s %s: %s: %s%s; breaks: %s; repair: %s\n", severity, f.Kind, place, f.What, count,
			f.Breaks, f.Repair)
		return
	}
	fmt.Fprintf(o.env.Stdout, "%s %s: %s\n%s%s%s", severity, f.Kind, place, indented(f.What+count, width),
		indented("breaks: "+f.Breaks, width), indented("repair: "+f.Repair, width))
}

// narrowest is the smallest terminal width, in columns, for which findings are wrapped.
const narrowest = 40

// indented wraps text into indented lines of at most width columns. A longer word gets a line of its own.
func indented(text string, width int) string {
	const indent = "    "
	var out strings.Builder
	used := 0
	for word := range strings.FieldsSeq(text) {
		size := utf8.RuneCountInString(word)
		switch {
		case used == 0:
			out.WriteString(indent)
			used = len(indent)
		case used+1+size > width:
			out.WriteString("\n" + indent)
			used = len(indent)
		default:
			out.WriteByte(' ')
			used++
		}
		out.WriteString(word)
		used += size
	}
	return out.String() + "\n"
}
