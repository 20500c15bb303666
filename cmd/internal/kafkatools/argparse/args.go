// Package argparse parses command lines and prints help as the Java library argparse4j does, which
// some of Kafka's tools use.
package argparse

import (
	"fmt"
	"slices"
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

// Option is an option of a Parser or of one of its commands.
type Option struct {
	Name                          string // begins with "--"
	Letter                        string // the short form, such as "-c"; may be empty
	Metavar, Help, Group, Default string
	Kind                          Kind
	Flag                          bool // takes no value
	Repeated                      bool // keeps every value, for [Values.List]
	// Exclusive options of a command cannot be combined. If they are Required, one of them must be given.
	Exclusive, Required bool
}

// label returns the name that errors use for the option.
func (o *Option) label() string {
	if o.Letter == "" {
		return o.Name
	}
	return o.Name + "/" + o.Letter
}

// Placeholder returns the word for the value in help texts.
func (o *Option) Placeholder() string {
	if o.Metavar != "" {
		return o.Metavar
	}
	return strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(o.Name, "--"), "-", "_"))
}

// syntax returns one of the option's names, followed by the placeholder of its value.
func (o *Option) syntax(name string) string {
	if o.Flag {
		return name
	}
	return name + " " + o.Placeholder()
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
	return fmt.Sprintf("argument %s: could not convert '%s' to %s (%s)", o.label(), value, o.Kind, why)
}

// Values has the values given, by the option's name.
type Values map[string]string

// Text returns the value of an option and whether it was given.
func (v Values) Text(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

// listSeparator joins the values of a repeated option. No argument of a process can contain it.
const listSeparator = "\x00"

// List returns the values of a repeated option.
func (v Values) List(name string) []string {
	if !v.Has(name) {
		return nil
	}
	return strings.Split(v[name], listSeparator)
}

// Has reports whether an option was given.
func (v Values) Has(name string) bool {
	_, ok := v[name]
	return ok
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
	Version        bool   // accept -v and --version
	Metavar        string // stands for the command in the usage; if empty, the commands are listed
	HelpStatus     int    // exit status after --help, which differs among Kafka's tools
}

// Stop ends the reading of a command line: text follows the usage on the error output, or help and version are
// printed on standard output.
type Stop struct {
	text          string
	unknown       string // the option that was not recognized
	help, version bool
}

// Parse reads a command line. If command is nil, Parse has printed help or an error, and the tool must exit with
// status.
func (p *Parser) Parse(env *cli.Env, args []string) (command *Command, values Values, status int) {
	values = Values{}
	rest, stop := p.take(p.Args, args, values, p.Version)
	if stop == nil && len(rest) == 0 {
		stop = &Stop{text: "too few arguments"}
	}
	if stop == nil {
		if command, stop = p.command(rest[0]); command != nil {
			if command.Unsupported != "" {
				fmt.Fprintf(env.Stderr, "%s is not supported: %s\n", command.Name, command.Unsupported)
				return nil, nil, 1
			}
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
	var oneOf []string
	for _, o := range options {
		switch {
		case o.Required && o.Exclusive:
			oneOf = append(oneOf, o.label())
		case o.Required && !values.Has(o.Name):
			return "argument " + o.label() + " is required"
		}
	}
	if len(oneOf) > 0 && givenExclusive(options, values) == nil {
		return "one of the arguments " + strings.Join(oneOf, " ") + " is required"
	}
	return ""
}

// givenExclusive returns the exclusive option that was given, or nil.
func givenExclusive(options []Option, values Values) *Option {
	for i, o := range options {
		if o.Exclusive && values.Has(o.Name) {
			return &options[i]
		}
	}
	return nil
}

// take reads options into values and returns the words from the first one that is not an option.
func (p *Parser) take(options []Option, args []string, values Values, version bool) ([]string, *Stop) {
	for len(args) > 0 && IsFlag(args[0]) {
		word := longForm(options, args[0])
		o, stop := lookUp(options, word, version)
		if stop != nil {
			return nil, stop
		}
		args = args[1:]
		if other := givenExclusive(options, values); o.Exclusive && other != nil && other != o {
			return nil, &Stop{text: "argument " + o.label() + ": not allowed with argument " + other.label()}
		}
		_, value, hasValue := strings.Cut(word, "=")
		switch {
		case o.Flag && hasValue:
			return nil, &Stop{text: "argument " + o.label() + ": ignore implicit argument '" + value + "'"}
		case o.Flag || hasValue:
		case len(args) == 0 || IsFlag(args[0]):
			return nil, &Stop{text: "argument " + o.label() + ": expected one argument"}
		default:
			value, args = args[0], args[1:]
		}
		if why := o.Check(value); why != "" {
			return nil, &Stop{text: why}
		}
		if o.Repeated && values.Has(o.Name) {
			value = values[o.Name] + listSeparator + value
		}
		values[o.Name] = value
	}
	return args, nil
}

// longForm turns "-c" into "--config", and "-cFILE" or "-c=FILE" into "--config=FILE".
func longForm(options []Option, word string) string {
	for _, o := range options {
		switch o.Letter {
		case word:
			return o.Name
		case word[:2]:
			return o.Name + "=" + strings.TrimPrefix(word[2:], "=")
		}
	}
	return word
}

// lookUp returns the option that a word names or abbreviates.
func lookUp(options []Option, word string, version bool) (*Option, *Stop) {
	name, _, _ := strings.Cut(word, "=")
	found := OptionsNamed(options, name, version)
	switch {
	case len(found) > 1:
		return nil, &Stop{text: fmt.Sprintf("ambiguous option: %s could match %s", name, strings.Join(found, ", "))}
	case name == "-h" || slices.Contains(found, "--help"):
		return nil, &Stop{help: true}
	case version && name == "-v" || slices.Contains(found, "--version"):
		return nil, &Stop{version: true}
	case len(found) == 0:
		return nil, &Stop{text: "unrecognized arguments: '" + word + "'", unknown: strings.TrimLeft(name, "-")}
	}
	return &options[slices.IndexFunc(options, func(o Option) bool { return o.Name == found[0] })], nil
}

// IsFlag reports whether a word of the command line is an option and not a value.
func IsFlag(word string) bool {
	if len(word) < 2 || word[0] != '-' {
		return false
	}
	_, err := strconv.ParseFloat(word, 64)
	return err != nil // a negative number is a value
}

// OptionsNamed returns the option with exactly this name, or else all options that start with it.
func OptionsNamed(options []Option, name string, version bool) (found []string) {
	names := []string{"--help"}
	if version {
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

// Options returns the options of the parser and of all its commands, for shell completion and man pages.
func (p *Parser) Options() *cli.Parser {
	all := slices.Clone(p.Args)
	for _, c := range p.Commands {
		all = append(all, c.Args...)
	}
	flat, seen := &cli.Parser{}, map[string]bool{}
	for _, o := range all {
		switch name := strings.TrimPrefix(o.Name, "--"); {
		case seen[o.Name]:
		case o.Flag:
			flat.Flag(name, o.Help)
		default:
			flat.Text(name, o.Placeholder(), o.Help)
		}
		seen[o.Name] = true
	}
	return flat
}
