package main

import (
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"tidemark/internal/inspect"
)

// printFinding prints a finding in one line, or on a terminal in as many as its width asks for.
func (o *logOptions) printFinding(f inspect.Finding) {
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

// narrowest is the width in columns below which a terminal is left to break lines by itself.
const narrowest = 40

// indented breaks a text into indented lines of at most so many columns. A longer word has a line of its own.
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

// terminalWidth is the number of columns of a terminal, 0 for anything else.
func terminalWidth(stream any) int {
	file, ok := stream.(*os.File)
	if !ok {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

// printVerdict says in a sentence whether what was looked at is whole.
func (o *logOptions) printVerdict(s *inspect.Summary) {
	verdict := "whole"
	switch {
	case s.Findings[inspect.Error] > 0:
		verdict = "not whole"
	case s.Unreadable > 0:
		verdict = "not known to be whole"
	}
	parts := []string{verdict + ": " + counted(int64(s.Partitions), "partition") + ", " + counted(s.Records, "record") +
		" checked"}
	if s.MissingPartitions > 0 {
		parts = append(parts, counted(int64(s.MissingPartitions), "partition")+" missing")
	}
	if s.MissingRecords > 0 {
		parts = append(parts, "up to "+counted(s.MissingRecords, "record")+" missing")
	}
	if s.Found() > 0 {
		var found []string
		for _, severity := range severities {
			if n := s.Findings[severity]; n > 0 {
				found = append(found, counted(n, string(severity)))
			}
		}
		parts = append(parts, strings.Join(found, ", "))
	}
	if s.Unreadable > 0 {
		parts = append(parts, counted(int64(s.Unreadable), "file or folder", "files or folders")+" could not be read")
	}
	if s.MetadataElsewhere {
		parts = append(parts, "the metadata log is not here: with the other log.dirs more can be checked")
	}
	if s.InUse {
		parts = append(parts, "a broker is at work here")
	}
	fmt.Fprintln(o.env.Stdout, strings.Join(parts, "; "))
}

// counted is a number with the word for what is counted, whose plural ends in s unless it is given.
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
