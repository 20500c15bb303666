package logdir

import (
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logview"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// resyncFrom replaces the log with a copy of the leader's.
func (m *mover) resyncFrom(leader *mover) {
	r, err := m.BeginResync(partitionA, kafka.UUID{1}, 2)
	must.Succeed(m.t, err)
	defer r.Discard()
	for r.Log().EndOffset() < leader.acked {
		slice, err := leader.log().Read(r.Log().EndOffset(), commitlog.ReadOptions{MaxBytes: 400, UpTo: leader.acked})
		must.Succeed(m.t, err)
		data, err := slice.Bytes()
		slice.Release()
		must.Succeed(m.t, err, r.Append(data, m.epoch, 2, leader.acked))
	}
	must.Succeed(m.t, r.Install(func(replace func() (*commitlog.Log, error)) error {
		_, err := replace()
		return err
	}))
	m.acked = leader.acked
}

func TestResyncSurvivesACrashAtEveryChange(t *testing.T) {
	m, leader := newMover(t, 7), newMover(t, 12)
	must.Succeed(t, m.log().SetStartOffset(2))
	m.Checkpoint()
	var crashed []*mover
	m.fault = func(op faultfs.Op, _ string) error {
		if op.Mutates() {
			crashed = append(crashed, m.crash(0), m.crash(1))
		}
		return nil
	}
	m.resyncFrom(leader)
	m.hand.runAfter()
	m.expectIn("/d", 2)
	for _, c := range append(crashed, m.crash(0)) {
		c.expectSafeForKafka(1)
		c.replicated = true
		c.start()
		c.expectServed(2)
		if end := c.log().EndOffset(); end != 7 && end != 12 || c.log().HasHoles() {
			t.Fatalf("the log ends at %d, and is neither the original nor the copy", end)
		}
	}
}

func TestResyncRestartsAMove(t *testing.T) {
	m := newMover(t, 20)
	must.Succeed(t, m.Move(partitionA, "/e"))
	m.run(3)
	before := m.futures[partitionA]
	m.resyncFrom(newMover(t, 30))
	if before == nil || m.futures[partitionA] == before {
		t.Fatal("the future replica still has batches of the replaced log")
	}
	m.finish()
	m.expectIn("/e", 2)
}

func TestMoveCopiesReplacedSegmentsAgain(t *testing.T) {
	m := newMover(t, 20)
	must.Succeed(t, m.Move(partitionA, "/e"))
	m.run(4)
	held, err := m.log().Snapshot(logview.All)
	must.Succeed(t, err)
	w, second := &logview.ReplacementWriter{Log: m.log(), BufferBytes: 1}, held.Segments[1].BaseOffset()
	must.Succeed(t, w.Open(0), w.Finish())
	must.Succeed(t, m.log().Commit(logview.Edit{Old: held.Segments[:1], New: w.Done}))
	held.Release()
	m.finish()
	slice, err := m.log().Read(0, commitlog.ReadOptions{MinOneBatch: true, UpTo: m.acked})
	if slice.Release(); err != nil || slice.SegmentBase != second || m.log().Dir() != "/e/a-0" {
		t.Errorf("the first batch of %s is in segment %d, want %d: %v", m.log().Dir(), slice.SegmentBase, second, err)
	}
}
