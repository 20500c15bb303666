// Package argparse parses command lines and prints help as the Java library argparse4j does, which
// some of Kafka's tools use.
package argparse

import (
	"fmt"
	"strconv"
	"strings"

	"tidemark/cmd/internal/cli"
)

// Kind is the type of an option's value, by its Java name.
type Kind string

// Types that argparse4j checks and names in errors.
const (
	argString Kind = ""
	Long      Kind = "Long"
	Integer   Kind = "Integer"
	Short     Kind = "Short"
)

// Option is an option of a parser that takes commands. Its name begins with "--".
type Option struct {
	Name, Metavar, Help, Group, Default string
	Kind                                Kind
	Required                            bool
}

// Placeholder returns the word for the value in help texts.
func (o *Option) Placeholder() string {
	if o.Metavar != "" {
		return o.Metavar
	}
	return strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(o.Name, "--"), "-", "_"))
}

func (o *Option) usage() string {
	if o.Required {
		return o.Name + " " + o.Placeholder()
	}
	return "[" + o.Name + " " + o.Placeholder() + "]"
}

// Check returns why a value is not of the option's type, or "".
func (o *Option) Check(value string) string {
	bits := map[Kind]int{Long: 64, Integer: 32, Short: 16}[o.Kind]
	if bits == 0 {
		return ""
	}
	if _, err := strconv.ParseInt(value, 10, bits); err == nil {
		return ""
	}
	why := fmt.Sprintf("For input string: %q", value)
	if _, err := strconv.ParseInt(value, 10, 32); err == nil {
		why = fmt.Sprintf("Value out of range. Value:%q Radix:10", value)
	}
	return fmt.Sprintf("argument %s: could not convert '%s' to %s (%s)", o.Name, value, o.Kind, why)
}

// Values has the values given, by the option's name.
type Values map[string]string

// Text returns the value of an option and whether it was given.
func (v Values) Text(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

// Number returns the value of an option whose text was checked.
func (v Values) Number(name string) (int64, bool) {
	value, ok := v[name]
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseInt(value, 10, 64)
	return n, err == nil
}

// Parser reads a command line of options, a command, and the command's options, as argparse4j does.
type Parser struct {
	Program, About string
	Args           []Option
	Commands       []Command
}

// Stop ends the reading of a command line: text follows the usage on the error output, or help and version are
// printed on standard output.
type Stop struct {
	text, more    string
	help, version bool
}

// Parse reads a command line. Without a command there is nothing more to do than to end with the status.
func (p *Parser) Parse(env *cli.Env, args []string) (command *Command, values Values, status int) {
	values = Values{}
	rest, stop := p.take(p.Args, args, values, true)
	if stop == nil && len(rest) == 0 {
		stop = &Stop{text: "too few arguments"}
	}
	if stop == nil {
		if command, stop = p.command(rest[0]); command != nil {
			stop = p.readCommand(command, rest[1:], values)
		}
	}
	shown := command
	if stop == nil {
		if missing := missingOption(p.Args, values); missing != "" {
			stop, shown = &Stop{text: missing}, nil
		}
	}
	if stop == nil {
		return command, values, 0
	}
	return nil, nil, p.end(env, shown, stop)
}

func (p *Parser) readCommand(command *Command, args []string, values Values) *Stop {
	for _, o := range command.Args {
		if o.Default != "" {
			values[o.Name] = o.Default
		}
	}
	rest, stop := p.take(command.Args, args, values, false)
	if stop == nil && len(rest) > 0 {
		stop = &Stop{text: "unrecognized arguments: '" + rest[0] + "'"}
	}
	if stop == nil {
		if missing := missingOption(command.Args, values); missing != "" {
			stop = &Stop{text: missing}
		}
	}
	return stop
}

func missingOption(options []Option, values Values) string {
	for _, o := range options {
		if _, ok := values[o.Name]; o.Required && !ok {
			return "argument " + o.Name + " is required"
		}
	}
	return ""
}

// take reads options into values, up to the first word that is none.
func (p *Parser) take(options []Option, args []string, values Values, main bool) ([]string, *Stop) {
	for len(args) > 0 && IsFlag(args[0]) {
		name, value, hasValue := strings.Cut(args[0], "=")
		switch {
		case name == "-h" || name == "--help":
			return nil, &Stop{help: true}
		case main && (name == "-v" || name == "--version"):
			return nil, &Stop{version: true}
		}
		found := OptionsNamed(options, name, main)
		if len(found) > 1 {
			return nil, &Stop{text: fmt.Sprintf("ambiguous option: %s could match %s", name, strings.Join(found, ", "))}
		}
		if len(found) == 0 {
			return nil, &Stop{text: "unrecognized arguments: '" + args[0] + "'"}
		}
		switch found[0] {
		case "--help":
			return nil, &Stop{help: true}
		case "--version":
			return nil, &Stop{version: true}
		}
		args = args[1:]
		if !hasValue {
			if len(args) == 0 || IsFlag(args[0]) {
				return nil, &Stop{text: "argument " + found[0] + ": expected one argument"}
			}
			value, args = args[0], args[1:]
		}
		for i := range options {
			if why := options[i].Check(value); options[i].Name == found[0] && why != "" {
				return nil, &Stop{text: why}
			}
		}
		values[found[0]] = value
	}
	return args, nil
}

// IsFlag reports whether a word of the command line is an option and not a value.
func IsFlag(word string) bool {
	if len(word) < 2 || word[0] != '-' {
		return false
	}
	_, err := strconv.ParseFloat(word, 64)
	return err != nil // a negative number is a value
}

// OptionsNamed are the options of a name, or, when there is none, those that begin with it.
func OptionsNamed(options []Option, name string, main bool) (found []string) {
	names := []string{"--help"}
	if main {
		names = append(names, "--version")
	}
	for _, o := range options {
		names = append(names, o.Name)
	}
	for _, n := range names {
		if n == name {
			return []string{n}
		}
		if strings.HasPrefix(name, "--") && strings.HasPrefix(n, name) {
			found = append(found, n)
		}
	}
	return found
}

// command finds a command by its name or the beginning of it.
func (p *Parser) command(word string) (*Command, *Stop) {
	var found []*Command
	var names []string
	for i := range p.Commands {
		c := &p.Commands[i]
		names = append(names, "'"+c.Name+"'")
		if c.Name == word {
			return c, nil
		}
		if strings.HasPrefix(c.Name, word) {
			found = append(found, c)
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		var could []string
		for _, c := range found {
			could = append(could, c.Name)
		}
		return nil, &Stop{text: fmt.Sprintf("ambiguous command: %s could match %s", word, strings.Join(could, ", "))}
	}
	stop := &Stop{text: fmt.Sprintf("invalid choice: '%s' (choose from %s)", word, strings.Join(names, ", "))}
	return nil, stop
}
