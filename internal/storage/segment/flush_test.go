package segment

import (
	"errors"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// If FlushTogether stops at an earlier failure of one segment, the other segments stay dirty.
func TestFlushTogetherKeepsDirt(t *testing.T) {
	good, bad := unsealed(t, 1), unsealed(t, 1)
	good.flush.dirty.Store(true)
	failed := errors.New("disk")
	bad.flush.err = failed
	syncs := 0
	sync := func() error { syncs++; return nil }
	if err := FlushTogether([]*Segment{good, bad}, sync); !errors.Is(err, failed) || syncs != 0 {
		t.Errorf("error %v, %d syncs", err, syncs)
	}
	if !good.flush.dirty.Load() {
		t.Error("what was not made durable counts as clean")
	}
	if err := FlushTogether([]*Segment{good}, sync); err != nil || syncs != 1 || good.flush.dirty.Load() {
		t.Errorf("alone: error %v, %d syncs, dirty %v", err, syncs, good.flush.dirty.Load())
	}
}

func TestFlushMakesEveryChangeDurable(t *testing.T) {
	for name, c := range changes(t) {
		t.Run(name, func(t *testing.T) {
			d, s := c.start(t)
			s, err := c.apply(s)
			must.Succeed(t, errors.Join(err, s.Flush()))
			d.wantDurable(t)
		})
	}
}

func TestFlushMakesANewSegmentDurable(t *testing.T) {
	d := newDisk(t)
	s := d.create(t)
	for i := range int64(5) {
		must.Succeed(t, s.Flush())
		d.wantDurable(t)
		add(t, s, nth(t, i))
	}
}

func TestRewrittenTransactionIndexIsDurable(t *testing.T) {
	d := storedSegment(t, 200)
	s := d.open()
	txns := must.Value(s.StoredAborted())
	txns[0].FirstOffset++
	must.Succeed(t, s.RewriteAborted(txns))
	if got := must.Value(d.afterPowerLoss().open().StoredAborted()); !slices.Equal(got, txns) {
		t.Errorf("after a power loss, the index has %v, want %v", got, txns)
	}
}

// Appends continue during a flush, so one can run between any two steps of an append.
func TestFlushCoversWhatAnOverlappingFlushMissed(t *testing.T) {
	d := newDisk(t)
	s := d.create(t)
	d.inject = func(op faultfs.Op, name string) error {
		if op == faultfs.WriteAt && name == s.LogName() {
			return s.Flush()
		}
		return nil
	}
	for i := range int64(10) {
		marker := abortMarker(t, 100+i, i)
		must.Succeed(t, errors.Join(appendBatch(s, marker), s.Flush()))
		d.wantDurable(t)
		must.Succeed(t, errors.Join(s.AppendAborted(abortEntry(marker.Header())), s.Flush()))
		d.wantDurable(t)
	}
}

// The kernel may drop the pages that it failed to write, so a second sync would succeed without them.
func TestFailedSyncFailsEveryLaterFlush(t *testing.T) {
	for _, kind := range append(fileKinds[:], "file system") {
		d := newDisk(t)
		s := d.create(t)
		must.Succeed(t, appendAbort(s, abortMarker(t, 100, 1)))
		together := func(err error) error { return FlushTogether([]*Segment{s}, func() error { return err }) }
		var first error
		d.inject = failing(faultfs.Sync, kind, faultfs.ErrInjected)
		if kind == "file system" {
			first = together(faultfs.ErrInjected)
		} else {
			first = s.Flush()
		}
		d.inject = nil
		unchanged := s.Flush()
		add(t, s, nth(t, 1))
		for i, err := range []error{first, unchanged, s.Flush(), together(nil)} {
			if !errors.Is(err, faultfs.ErrInjected) {
				t.Errorf("failed sync of %s, flush %d: %v", kind, i, err)
			}
		}
	}
}

// A copy must be durable before it gets its final name, because the original may be gone from then on.
func TestCopiesAreDurableWithoutAFlush(t *testing.T) {
	d := storedSegment(t, 200)
	s := d.open()
	log := string(content(t, s, layout.Log))
	wantKept := func(name, want string) {
		t.Helper()
		if got := d.afterPowerLoss().files(t)[name]; got != want {
			t.Errorf("%s has %d bytes after a power loss, want %d", name, len(got), len(want))
		}
	}
	_, err := SaveCutFile(d.Mem, s.Log(), "/d/cut", 200, 600)
	must.Succeed(t, err)
	wantKept("cut", log[200:600])
	must.Succeed(t, vfs.ReplaceFile(d.Mem, "/d/unsynced", []byte(log[:200]))) // as an interrupted attempt leaves it
	must.Value(SaveCutFile(d.Mem, s.Log(), "/d/unsynced", 0, 200))
	wantKept("unsynced", log[:200])
	must.Succeed(t, errors.Join((Recovering{s}).CopyPart(Part{Base: 102, Pos: 200, End: 400}), d.SyncDir("/d")))
	wantKept(layout.FileName(102, layout.Log+CleanedSuffix), log[200:400])
}
