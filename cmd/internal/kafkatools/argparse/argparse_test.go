package argparse

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
)

func TestParse(t *testing.T) {
	p := Parser{Program: "p", Commands: []Command{{Name: "run", Args: []Option{
		{Name: "--all", Flag: true, Exclusive: true, Required: true},
		{Name: "--id", Letter: "-i", Kind: Integer, Exclusive: true, Required: true},
	}}}}
	for line, want := range map[string]string{
		"run --all":      "0 map[--all:]",
		"run -i7":        "0 map[--id:7]",
		"r --i -7":       "0 map[--id:-7]",
		"run -h":         "usage: p run [-h] (--all | --id ID)",
		"run":            "one of the arguments --all --id/-i is required 1",
		"run -i":         "expected one argument 1",
		"run --id=x":     "could not convert 'x' to Integer",
		"run --all -i 1": "not allowed with argument --all 1",
		"--version":      "unrecognized arguments: '--version' 1",
	} {
		var out strings.Builder
		_, values, status := p.Parse(&cli.Env{Stdout: &out, Stderr: &out}, strings.Fields(line))
		fmt.Fprintln(&out, status, values)
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, want) {
			t.Errorf("%s: no %q in %q", line, want, got)
		}
	}
}
