package argparse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"tidemark/cmd/internal/cli"
)

// Command is a command of a Parser.
type Command struct {
	Name, Help, About string
	Args              []Option
	Unsupported       string // if not empty, the command is refused for this reason
}

const (
	Width     = 75 // of a line of help
	argColumn = 25 // where descriptions begin

	kafkaCommit = "26b251a451ce941d" // of the release whose tool is copied
)

// end prints help, the version or an error, and returns the exit status.
func (p *Parser) end(env *cli.Env, command *Command, stop *Stop) int {
	switch {
	case stop.version:
		fmt.Fprintln(env.Stdout, cli.Version+" (Commit:"+kafkaCommit+")")
		return 0
	case stop.help:
		fmt.Fprint(env.Stdout, p.usage(command)+p.help(command))
		return p.HelpStatus
	}
	fmt.Fprint(env.Stderr, p.usage(command)+Justify(p.Program+": error: "+stop.text+"\n", 0, ""))
	p.Options().SuggestReplacement(env, stop.unknown)
	return 1
}

// usage is the form of the command line of a command, or of the program when command is nil.
func (p *Parser) usage(command *Command) string {
	parts := []string{"[-h]"}
	if p.Version {
		parts = append(parts, "[-v]")
	}
	parts = slices.Concat(parts, usageParts(p.Args), []string{p.commandPlaceholder(), "..."})
	if command != nil {
		required := slices.DeleteFunc(slices.Clone(p.Args), func(o Option) bool { return !o.Required })
		parts = slices.Concat(usageParts(required), []string{command.Name, "[-h]"}, usageParts(command.Args))
	}
	line := "usage: " + p.Program
	indent := strings.Repeat(" ", len(line)+1)
	var text strings.Builder
	for i, part := range parts {
		if i > 0 && len(line)+1+len(part) > Width {
			text.WriteString(line + "\n")
			line = indent + part
			continue
		}
		line += " " + part
	}
	return text.String() + line + "\n"
}

// usageParts returns the pieces of a usage line for the options. The exclusive options come last, as one group.
func usageParts(options []Option) []string {
	var parts, group []string
	open, end := "[", "]"
	for _, o := range options {
		switch {
		case o.Exclusive:
			group = append(group, o.syntax(o.Name)+" |")
			if o.Required {
				open, end = "(", ")"
			}
		case o.Required:
			parts = append(parts, o.syntax(o.Name))
		default:
			parts = append(parts, "["+o.syntax(o.Name)+"]")
		}
	}
	if last := len(group) - 1; last >= 0 {
		group[0] = open + group[0]
		group[last] = strings.TrimSuffix(group[last], " |") + end
	}
	return append(parts, group...)
}

func (p *Parser) commandPlaceholder() string {
	if p.Metavar != "" {
		return p.Metavar
	}
	var names []string
	for _, c := range p.Commands {
		names = append(names, c.Name)
	}
	return "{" + strings.Join(names, ",") + "}"
}

func (p *Parser) help(command *Command) string {
	var text strings.Builder
	about, options := p.About, p.Args
	if command != nil {
		about, options = command.About, command.Args
	}
	if about != "" {
		text.WriteString("\n" + Justify(about, 0, "") + "\n")
	}
	text.WriteString("\noptional arguments:\n" + HelpRow("-h, --help", "Print this help."))
	if command == nil && p.Version {
		text.WriteString(HelpRow("-v, --version", "Print the version."))
	}
	group := ""
	for _, o := range options {
		if o.Group != group {
			group = o.Group
			text.WriteString("\n" + group + ":\n")
		}
		names := o.syntax(o.Name)
		if o.Letter != "" {
			names += ", " + o.syntax(o.Letter)
		}
		text.WriteString(HelpRow(names, o.Help))
	}
	if command == nil {
		text.WriteString("\ncommands:\n  " + p.commandPlaceholder() + "\n")
		for _, c := range p.Commands {
			text.WriteString(HelpRow("  "+c.Name, cmp.Or(c.Help, "Not built: "+c.Unsupported+".")))
		}
	}
	return text.String()
}

// HelpRow returns an option with its description, in columns.
func HelpRow(name, help string) string {
	indent := strings.Repeat(" ", argColumn)
	row := "  " + name
	if len(row)+2 > argColumn {
		row += "\n" + indent
	} else {
		row += indent[len(row):]
	}
	return row + Justify(help, argColumn, indent) + "\n"
}

// Justify wraps text and pads its spaces so that lines end at Width. The first line starts at column.
func Justify(text string, column int, indent string) string {
	var out, line strings.Builder
	width := column
	for _, piece := range breakPieces(text) {
		if n := len([]rune(piece)); width+n > Width {
			out.WriteString(spread(line.String(), Width, width) + "\n" + indent)
			line.Reset()
			width = len(indent) + n
		} else {
			width += n
		}
		line.WriteString(piece)
	}
	return out.String() + line.String()
}

// breakPieces splits text where a line may end: after spaces, and between a hyphen and a letter.
func breakPieces(text string) (pieces []string) {
	start, runes := 0, []rune(text)
	for i := 1; i < len(runes); i++ {
		before, at := runes[i-1], runes[i]
		if before == ' ' && at != ' ' || before == '-' && unicode.IsLetter(at) {
			pieces = append(pieces, string(runes[start:i]))
			start = i
		}
	}
	return append(pieces, string(runes[start:]))
}

// spread pads the spaces of a line evenly so that it ends at edge instead of width. The middle gaps take the remainder.
func spread(line string, edge, width int) string {
	trimmed := strings.Trim(line, " ")
	width -= len([]rune(line)) - len([]rune(trimmed))
	words := strings.FieldsFunc(trimmed, func(r rune) bool { return r == ' ' })
	gaps := len(words) - 1
	if gaps < 1 {
		return trimmed
	}
	each, over := (edge-width)/gaps, (edge-width)%gaps
	first := (gaps - over + 1) / 2
	var out strings.Builder
	gap := 0
	for i, r := range trimmed {
		out.WriteRune(r)
		if r == ' ' && trimmed[i+1] != ' ' {
			n := each
			if first <= gap && gap < first+over {
				n++
			}
			out.WriteString(strings.Repeat(" ", n))
			gap++
		}
	}
	return out.String()
}
