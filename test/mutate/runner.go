package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// A runner runs the tests of one package against mutants.
type runner struct {
	*options
	tmp, tree string

	mu      sync.Mutex // guards the results in mutants
	mutants []*mutant
}

func (r *runner) run(ctx context.Context, module, dir string) error {
	overlay, err := writeOverlay(r.tmp, module, r.mutants)
	if err != nil {
		return err
	}
	tests, err := r.build(dir, overlay)
	if err != nil {
		return err
	}
	if err := r.forEach(ctx, tests, measureBaseline); err != nil {
		return err
	}
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(a.baseline.total(), b.baseline.total()) })
	return r.forEach(ctx, tests, r.tryMutants)
}

// build compiles the tests of the package in dir, and returns the selected ones.
func (r *runner) build(dir, overlay string) ([]*test, error) {
	binary := filepath.Join(r.tmp, strings.ReplaceAll(dir, "/", "_")+".test")
	_, err := output("go", "test", "-c", "-vet=off", "-tags=long", "-ldflags=-s", "-overlay", overlay, "-o", binary,
		"./"+dir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(binary); os.IsNotExist(err) {
		return nil, nil // the package has no tests
	}
	names, err := output(binary, "-test.list=^(Test|Fuzz|Example)")
	var tests []*test
	for name := range strings.FieldsSeq(string(names)) {
		if r.tests.MatchString(name) && !r.skip.MatchString(name) {
			tests = append(tests, &test{name: name, binary: binary, dir: filepath.Join(r.tree, dir)})
		}
	}
	return tests, err
}

func (r *runner) forEach(ctx context.Context, tests []*test, f func(context.Context, *test) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(r.workers)
	for _, t := range tests {
		workers.Go(func() error { return f(ctx, t) })
	}
	return workers.Wait()
}

func measureBaseline(ctx context.Context, t *test) (err error) {
	if t.baseline, err = t.run(ctx, nil); err == nil && t.baseline.failure != "" {
		return fmt.Errorf("%s without a mutant: %s", t, t.baseline.failure)
	}
	return err
}

// tryMutants runs a test against the surviving mutants that it reaches.
func (r *runner) tryMutants(ctx context.Context, t *test) error {
	s := search{test: t, killed: make(map[*mutant]string)}
	r.mu.Lock()
	for _, m := range r.mutants {
		if m.KilledBy == "" && t.baseline.reached[m.id] > 0 {
			m.Reached = true
			s.pending = append(s.pending, m)
		}
	}
	r.mu.Unlock()
	tried := len(s.pending)
	for len(s.pending) > 0 {
		if err := s.try(ctx, s.nextGroup(r.group), false); err != nil {
			return err
		}
	}
	if len(s.killed) > 0 {
		// The failures prove nothing if the test is flaky, or if a mutant has changed its data.
		if err := measureBaseline(ctx, t); err != nil {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for m, failure := range s.killed {
		m.KilledBy = fmt.Sprintf("%s (%s)", t, failure)
	}
	if r.verbose {
		fmt.Fprintf(os.Stderr, "%s (%v): killed %d of %d in %.1f s of CPU\n",
			t, t.baseline.total().Round(time.Millisecond), len(s.killed), tried, s.cpu.Seconds())
	}
	return nil
}

// A search finds the mutants that one test kills. Most pass it, so they run in groups, which are split if they fail.
type search struct {
	test    *test
	pending []*mutant
	killed  map[*mutant]string // the kind of failure
	cpu     time.Duration
}

// nextGroup takes pending mutants from different functions, which are unlikely to mask each other.
func (s *search) nextGroup(size int) (group []*mutant) {
	s.pending = slices.DeleteFunc(s.pending, func(m *mutant) bool {
		if len(group) == size || slices.ContainsFunc(group, func(g *mutant) bool { return g.Function == m.Function }) {
			return false
		}
		group = append(group, m)
		return true
	})
	return group
}

// try runs the test with a group of mutants. A kill takes two failures, the second with no other mutant active.
func (s *search) try(ctx context.Context, group []*mutant, failedBefore bool) error {
	r, err := s.test.run(ctx, group)
	if err != nil {
		return err
	}
	s.cpu += r.cpu
	var reached, missed []*mutant
	for _, m := range group {
		if r.reached[m.id] > 0 {
			reached = append(reached, m)
		} else {
			missed = append(missed, m)
		}
	}
	if len(reached) == 0 {
		return nil
	}
	s.pending = append(s.pending, missed...)
	switch {
	case r.failure == "":
	case len(reached) == 1 && failedBefore:
		s.killed[reached[0]] = r.failure
	default:
		return s.split(ctx, reached, r)
	}
	return nil
}

// split tries the parts of a group that has failed, until one of them explains the failure.
func (s *search) split(ctx context.Context, group []*mutant, r result) error {
	// The mutant that was reached last is the most likely cause.
	slices.SortFunc(group, func(a, b *mutant) int { return r.reached[b.id] - r.reached[a.id] })
	size := (len(group) + 1) / 2
	if 3*r.total() > time.Duration(size)*s.test.baseline.total() {
		size = 1 // cheaper than repeating a slow failure, such as a hang
	}
	kills := len(s.killed)
	for part := range slices.Chunk(group, size) {
		if len(s.killed) > kills {
			s.pending = append(s.pending, part...)
		} else if err := s.try(ctx, part, true); err != nil {
			return err
		}
	}
	return nil
}
