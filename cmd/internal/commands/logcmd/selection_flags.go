package logcmd

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/inspect"
)

const (
	readCommitted   = "read_committed"
	readUncommitted = "read_uncommitted"
)

// selectionHelp is part of the help of each command that calls addSelectionFlags.
const selectionHelp = `The commands cat, top, histogram, groups, export and replay select the same records for the
same flags. Each of --from and --to is an offset, earliest, latest, or a time as in "tidemark
log find". A time range selects exactly the records whose timestamps are in it, wherever they
are in the log. A record must match all filters; --invert selects the other records of the
range. Records of aborted transactions are left out, unless you pass --isolation
read_uncommitted. If the result may lack selected records, the command says why and exits with 1.`

// selectionFlags say which records a subcommand reads.
type selectionFlags struct {
	from, to             string
	keyEquals, keyHex    *string // nil if not given; a key may be empty
	keys, greps, headers []string
	producers            []int64
	invert               bool
	isolation            string
	isolationGiven       bool
	explain              bool
	decodeFlags
}

// addSelectionFlags also adds the flags for a running cluster, so that every source can be selected from.
func (o *options) addSelectionFlags(c *cobra.Command, s *selectionFlags) {
	f := c.Flags()
	f.StringVar(&s.from, "from", "", "first OFFSET or TIME")
	f.StringVar(&s.to, "to", "", "OFFSET or TIME to stop before")
	f.Func("key-equals", "only records with exactly this `KEY`", setKeyOnce(&s.keyEquals))
	f.Func("key-hex", "only records whose key has exactly these `BYTES`, such as 00c8", setKeyOnce(&s.keyHex))
	f.StringArrayVar(&s.keys, "key", nil, "only records whose key matches this `REGEXP`")
	f.StringArrayVar(&s.greps, "grep", nil, "only records whose key, value or headers match this `REGEXP`")
	f.StringArrayVar(&s.headers, "header", nil,
		"only records with exactly this header: `NAME=VALUE`, or NAME for any value")
	f.Func("producer", "only records with one of these producer `IDS`; -1 stands for none", s.setProducers)
	f.BoolVar(&s.invert, "invert", false, "select the records of the range that do not match the filters")
	f.StringVar(&s.isolation, "isolation", readCommitted, readCommitted+" or "+readUncommitted)
	f.BoolVar(&s.explain, "explain", false, "show the indexes used and the bytes read for each partition")
	s.addTo(c)
	c.PreRunE = func(*cobra.Command, []string) error {
		s.isolationGiven = f.Changed("isolation")
		return s.check()
	}
	cmdflags.NoFiles(c, "from", "to", "key", "key-equals", "key-hex", "grep", "header", "producer")
	_ = c.RegisterFlagCompletionFunc("isolation",
		cobra.FixedCompletions([]string{readCommitted, readUncommitted}, cobra.ShellCompDirectiveNoFileComp))
	c.Long += "\n\n" + selectionHelp + "\n\n" + metadataHelp
	o.addClusterFlags(c)
}

// setKeyOnce rejects a repeated flag, because no record could match both.
func setKeyOnce(key **string) func(string) error {
	return func(text string) error {
		if *key != nil {
			return errors.New("specify one key; for several, pass a regular expression such as --key '^(a|b)$'")
		}
		*key = &text
		return nil
	}
}

func (s *selectionFlags) setProducers(text string) (err error) {
	if s.producers != nil {
		return errors.New("a record has only one producer; to select several, pass a list such as --producer 5,7")
	}
	s.producers, err = inspect.ParseProducers(text)
	return err
}

func (s *selectionFlags) committed() bool { return s.isolation == readCommitted }

// filtersContent reports whether a flag selects records by anything but their offsets, times and transactions.
func (s *selectionFlags) filtersContent() bool {
	c, err := s.conditions(func(string) {}) // the selection reports warnings and errors when it is opened
	return err != nil || !c.Empty()
}

func (s *selectionFlags) check() error {
	switch {
	case s.isolation != readCommitted && s.isolation != readUncommitted:
		return fmt.Errorf("--isolation must be %s or %s", readCommitted, readUncommitted)
	case s.keyEquals != nil && s.keyHex != nil:
		return errors.New("pass only one of --key-equals and --key-hex")
	case s.invert && !s.filtersContent():
		return errors.New("--invert needs a filter such as --header or --grep; it does not negate --from and --to")
	case slices.Contains(s.headers, ""):
		return errors.New("--header is empty: specify NAME=VALUE or NAME")
	}
	return nil
}

func (s *selectionFlags) conditions(warn func(string)) (c inspect.Conditions, err error) {
	c.Producers, c.Invert = s.producers, s.invert
	if s.keyEquals != nil {
		c.WholeKey = inspect.NewKeyTerm(*s.keyEquals, warn)
	}
	if s.keyHex != nil {
		key, err := inspect.ParseHexKey(*s.keyHex)
		if err != nil {
			return c, fmt.Errorf("--key-hex: %w", err)
		}
		c.WholeKey = inspect.NewStoredKeyTerm(key)
	}
	for _, text := range s.keys {
		term, err := inspect.NewPatternTerm(text, regexp.Compile, warn)
		if err != nil {
			return c, fmt.Errorf("--key: %w; for a literal key, pass --key-equals %s", err, shell.Quote(text))
		}
		c.Keys = append(c.Keys, term)
	}
	for _, text := range s.greps {
		term, err := inspect.NewPatternTerm(text, regexp.Compile, warn)
		if err != nil {
			return c, fmt.Errorf("--grep: %w; for literal text, pass --grep %s", err, shell.Quote(regexp.QuoteMeta(text)))
		}
		c.Greps = append(c.Greps, term)
	}
	for _, text := range s.headers {
		if name, value, found := strings.Cut(text, ": "); found && !strings.Contains(name, "=") {
			return c, fmt.Errorf("--header %s: separate the name and the value with =, as in --header %s", shell.Quote(text),
				shell.Quote(name+"="+value))
		}
		c.Headers = append(c.Headers, inspect.ParseHeader(text))
	}
	return c, nil
}
