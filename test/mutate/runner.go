package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// A runner runs the tests in a mutated copy of the repository.
type runner struct {
	*options
	tree, binaries string // directories

	outMu sync.Mutex
	out   io.Writer

	suites map[string][]*test // by directory
}

// run tries each mutant against its first test directory, the survivors against their second one, and so on.
func (r *runner) run(ctx context.Context, mutants []*mutant) error {
	r.suites = map[string][]*test{}
	for round := 0; len(mutants) > 0; round++ {
		for _, m := range mutants {
			if err := r.build(m.testDirs[round]); err != nil {
				return err
			}
		}
		err := forEach(ctx, r.workers, mutants, func(ctx context.Context, m *mutant) error {
			return r.try(ctx, m, m.testDirs[round])
		})
		if err != nil {
			return err
		}
		mutants = slices.DeleteFunc(slices.Clone(mutants), func(m *mutant) bool {
			return m.killedBy != "" || len(m.testDirs) == round+1
		})
	}
	return nil
}

// build compiles the tests of the package in dir, unless it has done so before.
func (r *runner) build(dir string) error {
	if _, built := r.suites[dir]; built {
		return nil
	}
	r.suites[dir] = nil
	binary := filepath.Join(r.binaries, strings.ReplaceAll(dir, "/", "_")+".test")
	tags := "long"
	if strings.HasPrefix(dir, "test/sim") {
		tags = "synctests"
	}
	// With -trimpath, the copy shares the build cache with the repository.
	_, err := output("go", "-C", r.tree, "test", "-c", "-trimpath", "-vet=off", "-tags="+tags, "-ldflags=-s",
		"-o", binary, "./"+dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(binary); os.IsNotExist(err) {
		return nil // the package has no tests
	}
	names, err := output(binary, "-test.list=^(Test|Fuzz|Example)")
	for name := range strings.FieldsSeq(string(names)) {
		if r.tests.MatchString(name) {
			r.suites[dir] = append(r.suites[dir], &test{name: name, binary: binary, dir: filepath.Join(r.tree, dir)})
		}
	}
	return err
}

// try runs the tests of a directory that reach a mutant, until one kills it.
func (r *runner) try(ctx context.Context, m *mutant, dir string) error {
	var tests []*test
	for _, t := range r.suites[dir] {
		if m.test != "" && t.name != m.test {
			continue
		}
		if err := t.measureBaseline(ctx); err != nil {
			return err
		}
		if t.baseline.reached[m.name] {
			tests = append(tests, t)
		}
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(a.baseline.total(), b.baseline.total()) })
	for _, t := range tests {
		m.reached = true
		failure, err := t.failsWith(ctx, m)
		if err != nil {
			return err
		}
		if failure != "" {
			m.killedBy = fmt.Sprintf("%s (%s)", t, failure)
			r.printf("%s: killed by %s\n", m.name, m.killedBy)
			return nil
		}
	}
	r.printf("%s: passes the %d tests of %s that reach it\n", m.name, len(tests), filepath.Base(dir))
	return nil
}

func (r *runner) printf(format string, args ...any) {
	r.outMu.Lock()
	defer r.outMu.Unlock()
	fmt.Fprintf(r.out, format, args...)
}

func forEach(ctx context.Context, limit int, mutants []*mutant, f func(context.Context, *mutant) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(limit)
	for _, m := range mutants {
		workers.Go(func() error { return f(ctx, m) })
	}
	return workers.Wait()
}
