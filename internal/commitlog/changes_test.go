package commitlog

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"tidemark/record"
)

// The broker skips its periodic checkpoints while Options.Changes stands still, so no change may go uncounted.
func TestChangesAreCounted(t *testing.T) {
	w := newWorld(smallConfig())
	must(t, w.open())
	l, rng := w.log, rand.New(rand.NewPCG(1, 2))
	var changes atomic.Uint64
	l.o.Changes = &changes
	inside := func() int64 { return l.StartOffset() + rng.Int64N(l.EndOffset()-l.StartOffset()+1) }
	steps := []struct {
		name string
		run  func() error
	}{
		{"append", func() error {
			_, err := w.append(record.None, -1, []row{{ts: w.nowMs, value: "value"}})
			return err
		}},
		{"roll", l.Roll},
		{"flush", l.Flush},
		{"move the start", func() error { return l.SetStartOffset(inside()) }},
		{"retention", func() error {
			_, err := l.DeleteOldSegments(w.clock())
			return err
		}},
		{"truncate", func() error { return l.TruncateTo(inside()) }},
		{"restart", func() error { return l.TruncateFully(l.EndOffset() + 5) }},
		{"configure", func() error {
			c := l.Config()
			c.FlushMs--
			l.UpdateConfig(c)
			return nil
		}},
	}
	watched := func() [4]int64 {
		return [4]int64{l.RecoveryPoint(), l.StartOffset(), l.FirstBaseOffset(), l.Config().FlushMs}
	}
	changed := map[string]bool{}
	for range 2000 {
		step := steps[max(rng.IntN(2*len(steps))-len(steps), 0)] // half of the steps append
		before, count, active := watched(), changes.Load(), l.ActiveBaseOffset()
		must(t, step.run())
		l.UpdateHighWatermark(l.EndOffset())
		counted := changes.Load() != count
		if watched() != before {
			if changed[step.name] = true; !counted {
				t.Fatalf("%s: %v became %v, and the count did not rise", step.name, before, watched())
			}
		}
		if step.name == "append" && l.ActiveBaseOffset() == active && counted {
			t.Fatal("an append without a roll raised the count")
		}
	}
	for _, step := range steps[1:] {
		if !changed[step.name] {
			t.Errorf("the step %q never changed anything", step.name)
		}
	}
}
