package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

// identity names a mutant in a way that changes to other functions do not affect.
type identity struct {
	File, Function, Operator, Change string
	Occurrence                       int `json:",omitempty"` // among equal changes in the function
}

// A mutant is one small change to the source. A report is a JSON array of them.
type mutant struct {
	identity
	Line     int
	Reached  bool   // some test sees a different value
	KilledBy string `json:",omitempty"`

	id             int
	file           *sourceFile
	node           ast.Node
	prefix, suffix string          // inserted around the node; the prefix is a format for the id
	comparison     *ast.BinaryExpr // if set, its operator becomes a comma
}

func writeJSON(name string, value any) error {
	data, err := json.MarshalIndent(value, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(name, data, 0o644)
}

func readReport(name string) (map[identity]*mutant, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var mutants []*mutant
	if err := json.Unmarshal(data, &mutants); err != nil {
		return nil, err
	}
	report := make(map[identity]*mutant)
	for _, m := range mutants {
		report[m.identity] = m
	}
	return report, nil
}

type score struct{ killed, total int }

func (s score) String() string { return fmt.Sprintf("%d/%d", s.killed, s.total) }

func (s score) percent() float64 { return 100 * float64(s.killed) / float64(max(s.total, 1)) }

// scoreOf counts the mutants of an operator, or all if it is empty.
func scoreOf(mutants []*mutant, operator string) (s score) {
	for _, m := range mutants {
		if operator == "" || m.Operator == operator {
			s.total++
			if m.KilledBy != "" {
				s.killed++
			}
		}
	}
	return s
}

// byPackage groups mutants by the directory of their package.
func byPackage(mutants []*mutant) map[string][]*mutant {
	packages := make(map[string][]*mutant)
	for _, m := range mutants {
		dir := filepath.Dir(m.File)
		packages[dir] = append(packages[dir], m)
	}
	return packages
}

func printSurvivors(w io.Writer, mutants []*mutant) {
	for _, m := range mutants {
		if m.KilledBy != "" {
			continue
		}
		note := ""
		if !m.Reached {
			note = " (not reached)"
		}
		fmt.Fprintf(w, "%s:%d: %s: %s%s\n", m.File, m.Line, m.Operator, m.Change, note)
	}
}

func printScores(w io.Writer, mutants []*mutant) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nkilled\t%s\tall\n", strings.Join(operators, "\t"))
	printRow := func(name string, mutants []*mutant) {
		fmt.Fprint(table, name)
		for _, operator := range operators {
			fmt.Fprintf(table, "\t%v", scoreOf(mutants, operator))
		}
		all := scoreOf(mutants, "")
		fmt.Fprintf(table, "\t%v\t%.1f %%\n", all, all.percent())
	}
	packages := byPackage(mutants)
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		printRow(name, packages[name])
	}
	printRow("all", mutants)
	return table.Flush()
}
