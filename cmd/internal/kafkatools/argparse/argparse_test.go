package argparse

import (
	"fmt"
	"math"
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
		"run --lal":      "Did you mean: --all 1",
		"rnu":            "Did you mean: run 1",
		"run --all a b":  "unrecognized arguments: 'a b'",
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

func TestSeveralValues(t *testing.T) {
	p := Parser{Args: []Option{
		{Name: "--each", Letter: "-e", Repeated: true}, {Name: "--many", Many: true},
		{Name: "--flag", Letter: "-f", Flag: true}, {Name: "rest", Many: true},
	}}
	_, v, reply := p.ParseLine(strings.Fields("x --many a --many b c -e 1 -fe2 y -- -z"))
	got := fmt.Sprint(v.All("--each"), v.All("--many"), v.Has("--flag"), v.All("rest"))
	if want := "[1 2] [b c] true [x y -z]"; got != want {
		t.Errorf("got %s, want %s; %s", got, want, reply)
	}
}

func TestJavaDouble(t *testing.T) {
	for text, want := range map[string]float64{"1e3": 1000, " -1 ": -1, "1.5d": 1.5, "-Infinity": math.Inf(-1), "3f": 3} {
		if got, err := parseDouble(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "abc", "1_0", "inf", "nan"} {
		if got, err := parseDouble(text); err == nil {
			t.Errorf("%q is taken as %v", text, got)
		}
	}
}
