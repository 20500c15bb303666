package commitlog

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// TestEpochsAreRestored writes several segments under changing leaders, some without batches, and corrupts
// leader-epoch-checkpoint. The restored epochs must match the batches.
func TestEpochsAreRestored(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 1))
	for round := range 30 {
		w := newTestLog(t, smallConfig())
		must.Succeed(t, w.open())
		epoch := int32(random.IntN(3))
		must.Succeed(t, w.log.AssignEpoch(epoch))
		for range 40 {
			if random.IntN(6) == 0 {
				epoch += 1 + int32(random.IntN(2))
				must.Succeed(t, w.log.AssignEpoch(epoch))
			}
			o := record.DefaultBuilderOptions()
			b := record.NewBuilder(o)
			must.Succeed(t, b.Append(1000, nil, make([]byte, 40+random.IntN(100)), nil))
			_, err := w.log.AppendAsLeader(b.Bytes(), AppendOptions{LeaderEpoch: epoch})
			must.Succeed(t, err)
		}
		want := slices.Clone(w.log.epochs.Entries())
		must.Succeed(t, w.log.AssignEpoch(epoch+1)) // nothing is appended in it: a start forgets it
		whole := slices.Clone(w.log.epochs.Entries())
		must.Succeed(t, w.close())
		name := w.log.path(checkpoint.LeaderEpochFile)
		old, err := vfs.ReadFile(w.mem, name)
		must.Succeed(t, err)
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, append([]byte("?\n"), old...)))
		if got, err := leaderepoch.Restore(w.mem, w.log.Dir(), old); err != nil || !slices.Equal(got, whole) {
			t.Errorf("round %d: restored %v, want %v: %v", round, got, whole, err)
		}
		must.Succeed(t, w.open())
		if got := w.log.epochs.Entries(); !slices.Equal(got, want) {
			t.Errorf("round %d: got %v, want %v", round, got, want)
		}
		must.Succeed(t, w.close())
		if again, err := checkpoint.OpenLeaderEpochs(w.mem, name); err != nil || !slices.Equal(again.Entries(), want) {
			t.Errorf("round %d: the file has %v: %v", round, again.Entries(), err)
		}
	}
}

// TestOnlyLostEpochsCauseAWarning restarts a log whose records are all deleted, which leaves a checkpoint without
// entries. Then it truncates that file.
func TestOnlyLostEpochsCauseAWarning(t *testing.T) {
	var out strings.Builder
	w := newTestLog(t, smallConfig())
	w.logger = slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	must.Succeed(t, w.open())
	must.Succeed(t, w.log.AssignEpoch(1))
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(1000, nil, []byte("value"), nil))
	must.Value(w.log.AppendAsLeader(b.Bytes(), AppendOptions{LeaderEpoch: 1}))
	w.log.UpdateHighWatermark(1)
	must.Succeed(t, w.log.SetStartOffset(1))
	for range 3 {
		must.Succeed(t, w.close())
		must.Succeed(t, w.open())
	}
	must.Succeed(t, w.close())
	if out.Len() > 0 {
		t.Fatalf("an intact log logged %s", out.String())
	}

	must.Succeed(t, vfs.WriteFileAtomic(w.mem, w.log.path(checkpoint.LeaderEpochFile), nil))
	must.Succeed(t, w.open())
	must.Succeed(t, w.close())
	if !strings.Contains(out.String(), "the leader epoch checkpoint is unusable") {
		t.Errorf("a truncated checkpoint logged %q", out.String())
	}
}
