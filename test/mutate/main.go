// Command mutate checks that the -short tests notice each planted bug, and the removal of each sync. Such a change is
// called a mutant, and a test that fails with it kills it. The command fails if a mutant survives that survivors.txt
// does not accept, or if an entry of that file is obsolete. It needs Linux, runs in the root of the repository, and
// changes no file there:
//
//	go run ./test/mutate
//	go run ./test/mutate -only logfiles/leftovers.go -run PowerLoss
//
// All mutants are compiled into the same test binaries, where an environment variable activates one at a time. Each
// test first runs without any, to find the mutants that it reaches. Each mutant then meets only those tests, the
// cheapest first, until one fails.
package main

import (
	"context"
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
	"syscall"
)

type options struct {
	only, tests regexp.Regexp
	workers     int
	list        bool
}

// A plan says what to mutate, and which survivors to accept.
type plan struct {
	packages  []string // patterns for "go list"
	planted   []plantedBug
	testDirs  func(dir string) []string // the packages that test the syncs of a package, in the order in which to try them
	survivors string                    // the text of survivors.txt
}

// A mutant is one small change to the source.
type mutant struct {
	name     string // does not depend on line numbers
	testDirs []string
	test     string // if set, no other test counts

	reached  bool
	killedBy string
}

func main() {
	var o options
	flag.TextVar(&o.only, "only", regexp.MustCompile(""), "try only the mutants whose name matches this `regexp`")
	flag.TextVar(&o.tests, "run", regexp.MustCompile(""), "run only the tests that match this `regexp`")
	flag.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "the number of tests that run at a time")
	flag.BoolVar(&o.list, "list", false, "print the selected mutants without running tests")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, &o, plan{productPackages, plantedBugs, testDirs, acceptedSurvivors}, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o *options, p plan, out io.Writer) error {
	if runtime.GOOS != "linux" {
		return errors.New("limiting the time and memory of mutants needs Linux")
	}
	if o.workers < 1 {
		return errors.New("-workers must be positive")
	}
	accepted, err := parseSurvivors(p.survivors)
	if err != nil {
		return err
	}
	mutants, files, err := mutate(p)
	if err != nil {
		return err
	}
	unknown := checkNames(accepted, mutants)
	mutants = slices.DeleteFunc(mutants, func(m *mutant) bool { return !o.only.MatchString(m.name) })
	if len(mutants) == 0 {
		return errors.New("no mutant is selected")
	}
	if o.list {
		for _, m := range mutants {
			fmt.Fprintln(out, m.name)
		}
		return unknown
	}
	tmp, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	r := runner{options: o, out: out, tree: filepath.Join(tmp, "tree"), binaries: tmp}
	if err := copyTree(r.tree, files); err != nil {
		return err
	}
	if err := r.run(ctx, mutants); err != nil {
		return err
	}
	return errors.Join(unknown, checkSurvivors(accepted, mutants, out))
}

// mutate returns all mutants, and the files that contain them.
func mutate(p plan) ([]*mutant, mutatedFiles, error) {
	files := mutatedFiles{}
	syncs, err := mutateSyncs(p, files)
	if err != nil {
		return nil, nil, err
	}
	planted, err := plant(p.planted, files)
	return append(syncs, planted...), files, err
}
