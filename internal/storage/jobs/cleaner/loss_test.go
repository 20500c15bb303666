package cleaner

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// lossSource is like source, but says where it has no copy.
func (w *testLog) lossSource() selfheal.Source {
	s := w.source()
	s.Fetch = func(ctx context.Context, offset int64) ([]byte, error) {
		data, err := w.source().Fetch(ctx, offset)
		if len(data) == 0 {
			return nil, &selfheal.NoCopyError{Until: offset + 1, Reason: fmt.Sprint(err)}
		}
		return data, nil
	}
	return s
}

// consent agrees to a preview and its suggestions.
func (w *testLog) consent(sources ...selfheal.Source) selfheal.LossConsent {
	w.t.Helper()
	c, err := w.answer(func(_ selfheal.OffsetSpan, t *selfheal.InterruptedTxn) selfheal.Outcome {
		return t.Outcome
	}, sources...)
	must.Succeed(w.t, err)
	return c
}

// answer agrees to a preview, and chooses the unknown outcomes. A choice can change the questions about later ranges,
// so it previews again after each range.
func (w *testLog) answer(choose func(selfheal.OffsetSpan, *selfheal.InterruptedTxn) selfheal.Outcome,
	sources ...selfheal.Source) (selfheal.LossConsent, error) {
	c := selfheal.LossConsent{Outcomes: map[selfheal.TxnKey]selfheal.Outcome{}}
	for i := 0; ; i++ {
		report, err := w.log.Restorer().PreviewLoss(w.t.Context(), sources, c)
		if err != nil || i >= len(report.Lost) {
			return c, err
		}
		c.Offsets = report.Spans()
		for _, t := range report.Lost[i].Transactions {
			if !t.Known {
				c.Outcomes[t.Key()] = choose(report.Lost[i].OffsetSpan, t)
			}
		}
	}
}

func (w *testLog) accept(c selfheal.LossConsent, sources ...selfheal.Source) error {
	_, err := w.c.AcceptLoss(w.t.Context(), testName, w.log, sources, c)
	return err
}

// committed returns the base offsets of the batches that a read_committed consumer gets. It must reach the log end.
func (w *testLog) committed() (offsets []int64) {
	w.t.Helper()
	if end := w.log.EndOffset(); w.log.LastStableOffset(end) != end || len(w.log.CorruptRanges()) > 0 {
		w.t.Fatalf("stable up to %d of %d, corrupt at %v", w.log.LastStableOffset(end), end, w.log.CorruptRanges())
	}
	must.Succeed(w.t, readable(w.log, func(b record.Batch, aborted func(int64) bool) error {
		if !b.IsControl() && b.Count() > 0 && !aborted(b.BaseOffset()) {
			offsets = append(offsets, b.BaseOffset())
		}
		return nil
	}))
	return offsets
}

func TestAcceptLossKeepsEverythingElse(t *testing.T) {
	for i := range uint64(trial.Count(200, 30)) {
		seed := trial.Seed(t)*1000 + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			w, peer := newReplica(t, uncompacted(), seed, rng), newReplica(t, uncompacted(), seed, rng)
			before, all, lost := w.committed(), batches(t, w.log), map[int64]bool{}
			for range 1 + rng.IntN(4) {
				lost[all[rng.IntN(len(all)-2)].BaseOffset()] = true
			}
			w.corruptBatches(func(h record.Header) bool { return lost[h.BaseOffset] || rng.IntN(15) == 0 })
			peer.corruptBatches(func(h record.Header) bool { return lost[h.BaseOffset] })
			c := w.consent(peer.lossSource())
			must.Succeed(t, w.accept(c, peer.lossSource()))
			must.Succeed(t, w.repair(peer.source()))
			must.Succeed(t, peer.repair(w.source()))
			after, left := w.committed(), batches(t, w.log)
			for _, b := range all {
				offset := b.BaseOffset()
				was, is := slices.Contains(before, offset), slices.Contains(after, offset)
				switch {
				case lost[offset]:
				case !slices.ContainsFunc(left, func(l record.Batch) bool { return slices.Equal(l, b) }):
					t.Errorf("batch %d is gone after %+v", offset, c)
				case is && !was, was && !is && len(c.Outcomes) == 0:
					t.Errorf("batch %d: visible before %t, now %t, after %+v", offset, was, is, c)
				}
			}
			must.Succeed(t, w.reopen(false))
			if !slices.Equal(after, peer.committed()) || !slices.Equal(after, w.committed()) {
				t.Errorf("committed %v, on the peer %v, after a restart %v", after, peer.committed(), w.committed())
			}
		})
	}
}

func (w *testLog) wantRefusal(text string, c selfheal.LossConsent, sources ...selfheal.Source) {
	w.t.Helper()
	before := w.names()
	err := w.accept(c, sources...)
	if !errors.As(err, new(*selfheal.LossRefusedError)) || !strings.Contains(err.Error(), text) ||
		!slices.Equal(before, w.names()) {
		w.t.Fatalf("got %v and the files %v, want a refusal with %q", err, w.names(), text)
	}
}

func TestAcceptLossNeedsExactConsent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	w, intact := newReplica(t, uncompacted(), 1, rng), newReplica(t, uncompacted(), 1, rng)
	w.corruptBatches(between(20, 26))
	c := w.consent()
	w.wantRefusal("has an intact copy", c, intact.lossSource())
	down := selfheal.Source{Fetch: func(context.Context, int64) ([]byte, error) { return nil, errors.New("down") }}
	w.wantRefusal("--ignore-unavailable", c, down)
	w.corruptBatches(between(26, 29))
	w.wantRefusal("the lost offsets are", c)
	c = w.consent()
	c.IgnoreUnavailable = true
	must.Succeed(t, w.accept(c, down))
	w.wantRefusal("no offsets are lost", c)
}

// Without its transaction index and snapshots, the log no longer shows whether the lost marker was an abort.
func TestLostMarkerNeedsADecision(t *testing.T) {
	for outcome, want := range map[selfheal.Outcome][]int64{selfheal.Abort: {2}, selfheal.Commit: {0, 2}} {
		w := newTestLog(t, uncompacted())
		must.Succeed(t, w.open())
		for _, commit := range []bool{false, true} {
			must.Value(w.append(w.batchOptions(0, record.None, true), kv{"k", value("v")}))
			must.Succeed(t, w.end(0, commit))
		}
		must.Succeed(t, w.log.Roll())
		w.corruptBatches(between(1, 2))
		for _, name := range w.names() {
			if strings.HasSuffix(name, layout.Snapshot) || strings.HasSuffix(name, layout.TxnIndex) {
				must.Succeed(t, w.mem.Remove(testDir+"/"+name))
			}
		}
		must.Succeed(t, w.reopen(false))
		w.corruptBatches(between(0, 0))
		c := selfheal.LossConsent{Offsets: []selfheal.OffsetSpan{{First: 1, Last: 1}}}
		w.wantRefusal("--transaction 0=abort", c)
		c.Outcomes = map[selfheal.TxnKey]selfheal.Outcome{{FirstOffset: 0}: outcome}
		must.Succeed(t, w.accept(c))
		if got := w.committed(); !slices.Equal(got, want) {
			t.Errorf("%s: committed %v, want %v", outcome, got, want)
		}
	}
}

func TestAcceptLossSurvivesPowerLoss(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w := newReplica(t, []commitlog.Config{smallLog(), uncompacted()}[seed%2], seed, rng)
		hook := &beforeSyncDir{w.mem, func() {}}
		w.fs = hook
		must.Succeed(t, w.reopen(true))
		before := w.committed()
		w.corruptBatches(between(45, 65))
		var disks []*vfs.Mem
		hook.call = func() { disks = append(disks, w.mem.CrashClone(rng, 0.5)) }
		must.Succeed(t, w.accept(w.consent()))
		records := func(w *testLog) []row {
			return slices.DeleteFunc(rows(t, w.log), func(r row) bool { return r.control })
		}
		for i, disk := range disks {
			after := &testLog{t: t, mem: disk, fs: disk, cfg: w.cfg, nowMs: w.nowMs, clean: true}
			must.Succeed(t, after.open())
			after.corruptBatches(between(0, 0))
			if c := after.consent(); len(c.Offsets) > 0 {
				must.Succeed(t, after.accept(c))
			}
			if !reflect.DeepEqual(records(after), records(w)) ||
				slices.ContainsFunc(after.committed(), func(offset int64) bool { return !slices.Contains(before, offset) }) {
				t.Fatalf("seed %d, power loss %d: committed %v, want %v", seed, i, after.committed(), w.committed())
			}
		}
	}
}
