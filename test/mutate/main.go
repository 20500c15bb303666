// Command mutate measures which small bugs (mutants) the -short tests of a package detect (kill). It prints the
// survivors and the score. It needs Linux, runs in the root of the repository, and changes no file there:
//
//	go run ./test/mutate -operators sync,guard -report before.json ./internal/storage/segment
//	go run ./test/mutate -survivors before.json -run TestNew ./internal/storage/segment
//
// The operators are:
//
//	sync       removes a call whose name begins with Sync or Flush
//	guard      disables an if statement that ends with return, break or continue
//	operand    removes an operand of && or ||
//	error      ignores an error that is checked or returned
//	boundary   exchanges < with <=, and > with >=
//	condition  makes the condition of any other if statement true
//	assign     removes an assignment to a field or an element
//	call       removes a call statement, but not a defer or go statement
//
// Compiling and testing a package for each mutant would take days. So all mutants are compiled into one binary, where
// an environment variable activates them. Each test first runs without any, to find those that would change a value
// that it computes. Then the tests run against only these, the cheapest test first.
//
// Several mutants share a run until it fails. One can mask another, which then wrongly survives. Confirm survivors
// with -survivors and -group 1, which is exact but slower. A mutant that makes a test about four times slower counts as
// killed, because it cannot be told from a hang. The report gives the reason of each kill.
//
// Some mutants do not change the behavior at all, so no package reaches 100 %.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	packages, operators, also []string
	files, tests, skip        regexp.Regexp
	sample, seed              uint64
	earlier                   map[identity]*mutant
	report                    string
	group, workers            int
	minScore                  float64
	list, verbose, planted    bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, parseFlags(os.Args[1:]), os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) *options {
	o := &options{operators: operators}
	flags := flag.NewFlagSet("mutate", flag.ExitOnError)
	flags.Func("operators", "use only this `list` out of "+strings.Join(operators, ","), func(list string) error {
		o.operators = strings.Split(list, ",")
		for _, name := range o.operators {
			if !slices.Contains(operators, name) {
				return fmt.Errorf("unknown operator %q", name)
			}
		}
		return nil
	})
	flags.TextVar(&o.files, "files", regexp.MustCompile(""), "mutate only files whose path matches this `regexp`")
	flags.Uint64Var(&o.sample, "sample", 100, "use all sync mutants, and this `percentage` of the others")
	flags.Uint64Var(&o.seed, "seed", 1, "selects the sample")
	flags.Func("survivors", "try only the survivors of this `report`, and keep its kills", func(name string) (err error) {
		o.earlier, err = readReport(name)
		return err
	})
	flags.TextVar(&o.tests, "run", regexp.MustCompile(""), "run only tests that match this `regexp`")
	flags.TextVar(&o.skip, "skip", regexp.MustCompile("^$"), "leave out tests that match this `regexp`")
	flags.Func("also", "also run the tests of the package in this `directory`; repeatable", func(dir string) error {
		o.also = append(o.also, filepath.Clean(dir))
		return nil
	})
	flags.StringVar(&o.report, "report", "", "write the result of every mutant to this JSON `file`")
	flags.IntVar(&o.group, "group", 16, "the most mutants that share a run")
	flags.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "the number of tests that run at a time")
	flags.Float64Var(&o.minScore, "min", 0, "fail if the score is below this `percentage`")
	flags.BoolVar(&o.list, "list", false, "print the selected mutants without running tests")
	flags.BoolVar(&o.planted, "planted", false, "try the bugs of planted.go instead, and fail if one survives")
	flags.BoolVar(&o.verbose, "v", false, "print the cost and the kills of each test")
	_ = flags.Parse(args) // exits on an error
	o.packages = flags.Args()
	return o
}

func (o *options) selects(m *mutant) bool {
	hash := sha256.Sum256(fmt.Append(nil, o.seed, m.identity))
	sampled := m.Operator == "sync" || binary.BigEndian.Uint64(hash[:])%100 < o.sample
	return sampled && slices.Contains(o.operators, m.Operator) && o.files.MatchString(m.File) &&
		(o.earlier == nil || o.earlier[m.identity] != nil)
}

func run(ctx context.Context, o *options, out io.Writer) error {
	if runtime.GOOS != "linux" {
		return errors.New("limiting the time and memory of mutants needs Linux")
	}
	if o.planted {
		return runPlanted(ctx, o, out)
	}
	if len(o.packages) == 0 || o.group < 1 || o.workers < 1 {
		return errors.New("usage: mutate [flags] packages; -group and -workers must be positive")
	}
	mutants, err := testPackages(ctx, o)
	if len(mutants) == 0 {
		return errors.Join(err, errors.New("no mutant was tested"))
	}
	// An interrupted run is reported too, so that -survivors can continue it.
	if o.report != "" {
		err = errors.Join(err, writeJSON(o.report, mutants))
	}
	printSurvivors(out, mutants)
	if err := errors.Join(err, printScores(out, mutants)); err != nil {
		return err
	}
	if got := scoreOf(mutants, "").percent(); got < o.minScore {
		return fmt.Errorf("the score is %.1f %%; want at least %.1f %%", got, o.minScore)
	}
	return nil
}

// testPackages returns the selected mutants with their results. It selects the mutants of all packages before it runs
// a test, so that the report of an interrupted run lists those that are left.
func testPackages(ctx context.Context, o *options) (selected []*mutant, err error) {
	packages, imports, err := listPackages(o.packages)
	if err != nil {
		return nil, err
	}
	for _, p := range packages {
		mutants, err := findMutants(p, imports)
		if err != nil {
			return nil, err
		}
		for _, m := range mutants {
			if !o.selects(m) {
				continue
			}
			selected = append(selected, m)
			if earlier := o.earlier[m.identity]; earlier != nil {
				m.Reached, m.KilledBy = earlier.Reached, earlier.KilledBy
			}
		}
	}
	if n := len(o.earlier) - len(selected); n > 0 {
		fmt.Fprintf(os.Stderr, "mutate: %d mutants of the report are not selected or no longer exist\n", n)
	}
	if o.list {
		return selected, nil
	}
	return selected, runTests(ctx, o, packages, selected)
}

// runTests runs the tests of each package against its own mutants. The tests of -also then run once, against the
// survivors of all packages.
func runTests(ctx context.Context, o *options, packages []goPackage, mutants []*mutant) error {
	tmp, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	tree := filepath.Join(tmp, "tree")
	if err := copyTree(tree); err != nil {
		return err
	}
	test := func(dir string, candidates []*mutant) error {
		alive := slices.DeleteFunc(slices.Clone(candidates), func(m *mutant) bool { return m.KilledBy != "" })
		if len(alive) == 0 {
			return nil
		}
		start := time.Now()
		r := runner{options: o, tmp: tmp, tree: tree, mutants: alive}
		if err := r.run(ctx, packages[0].Module.Path, dir); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "mutate: the tests of %s killed %v in %v\n", dir, scoreOf(alive, ""),
			time.Since(start).Round(time.Second))
		return nil
	}
	own := byPackage(mutants)
	for _, p := range packages {
		if err := test(p.path(), own[p.path()]); err != nil {
			return err
		}
	}
	for _, dir := range o.also {
		if err := test(dir, mutants); err != nil {
			return err
		}
	}
	return nil
}
