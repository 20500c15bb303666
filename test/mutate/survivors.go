package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

//go:embed survivors.txt
var acceptedSurvivors string

// parseSurvivors returns the names in survivors.txt. Each run of names must be followed by an indented reason.
func parseSurvivors(text string) (names []string, err error) {
	explained := 0
	for line := range strings.SplitSeq(text+"\n", "\n") {
		switch {
		case strings.HasPrefix(line, "#"):
		case strings.TrimSpace(line) == "":
			if explained < len(names) {
				return nil, fmt.Errorf("survivors.txt gives no reason for %s", names[explained])
			}
		case strings.HasPrefix(line, " "):
			explained = len(names)
		default:
			names = append(names, line)
		}
	}
	return names, nil
}

// checkNames fails for each accepted survivor that is not a mutant.
func checkNames(accepted []string, all []*mutant) (err error) {
	for _, name := range accepted {
		if !slices.ContainsFunc(all, func(m *mutant) bool { return m.name == name }) {
			err = errors.Join(err, fmt.Errorf("%s: no such mutant; update survivors.txt", name))
		}
	}
	return err
}

// checkSurvivors fails unless exactly the accepted mutants have survived.
func checkSurvivors(accepted []string, tried []*mutant, out io.Writer) (err error) {
	killed := 0
	for _, m := range tried {
		if m.killedBy != "" {
			killed++
		}
		switch isAccepted := slices.Contains(accepted, m.name); {
		case isAccepted && m.killedBy != "":
			err = errors.Join(err, fmt.Errorf("%s: killed by %s; remove it from survivors.txt", m.name, m.killedBy))
		case isAccepted || m.killedBy != "":
		case m.reached:
			err = errors.Join(err, fmt.Errorf("%s: survived", m.name))
		default:
			err = errors.Join(err, fmt.Errorf("%s: no test reaches it", m.name))
		}
	}
	fmt.Fprintf(out, "%d mutants were killed, and %d survived\n", killed, len(tried)-killed)
	return err
}
