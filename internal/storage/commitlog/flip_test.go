package commitlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// TestEveryByteFlipped corrupts every byte of every file in turn, and opens the log as after a clean shutdown and as
// after a crash. Whatever the byte, each record of the other batches is served and found by its time; those of the
// corrupted batch are right or missing. A short run corrupts every fifth byte.
func TestEveryByteFlipped(t *testing.T) {
	step := trial.Count(1, 5)
	w := unsealedLog(t)
	must.Succeed(t, w.close())
	for name, content := range files(t, w.mem, testDir) {
		kind := filepath.Ext(name)
		if !slices.Contains([]string{".log", ".index", ".timeindex"}, kind) {
			continue
		}
		for at := 0; at < len(content); at += step {
			for _, clean := range []bool{true, false} {
				for _, bit := range []byte{1, 0x40} {
					if err := w.withFlip(t, name, at, bit, clean); err != nil {
						t.Fatalf("%s byte %d xor %d, clean %v: %v", name, at, bit, clean, err)
					}
				}
			}
		}
	}
}

// withFlip checks a copy of the log in which one byte is corrupted.
func (w *testLog) withFlip(t *testing.T, name string, at int, bit byte, clean bool) error {
	after := w.crash(rand.New(rand.NewPCG(1, 1)), 1)
	after.clean, after.point = clean, 0
	data, err := vfs.ReadFile(after.mem, testDir+"/"+name)
	if err != nil {
		return err
	}
	data[at] ^= bit
	if err := vfs.WriteFileAtomic(after.mem, testDir+"/"+name, data); err != nil {
		return err
	}
	base, kind, _ := layout.ParseFile(name)
	hurt := int64(-1)
	if kind == layout.Log { // all batches have the same size
		hurt = base + int64(at/(len(data)/3))
		if hurt == 8 && at%(len(data)/3) < 8 {
			return nil // the base offset of the last batch, which no later batch can contradict
		}
	}
	if err := after.open(); err != nil {
		return err
	}
	defer func() { must.Succeed(t, after.log.Abandon()) }()
	return after.checkBut(hurt)
}

// checkBut checks that all records but perhaps one are served and found.
func (w *testLog) checkBut(hurt int64) error {
	got, err := w.readAround()
	if err != nil {
		return err
	}
	without := slices.DeleteFunc(slices.Clone(w.acked), func(r row) bool { return r.offset == hurt })
	if !slices.Equal(got, w.acked) && !slices.Equal(got, without) {
		return fmt.Errorf("records:\n got  %v\n want %v", got, w.acked)
	}
	if err := w.checkTimes(got); err != nil {
		return err
	}
	f, ok, err := w.log.MaxTimestamp(w.log.EndOffset())
	if last := got[len(got)-1]; err != nil || !ok || f.Offset != last.offset || f.Timestamp != last.ts {
		return fmt.Errorf("largest timestamp: %v %+v %v, want that of %+v", ok, f, err, last)
	}
	return nil
}

// TestFirstUseFailures lets each I/O of a first use fail: of a log with corruption in the middle, an offset index that
// is missing, a time index that was truncated and a transaction index that lost an entry. Without the failure the same
// log returns correct results afterwards.
func TestFirstUseFailures(t *testing.T) {
	w := threeSegments(t)
	for i := range int32(2) {
		must.Succeed(t, abortOne(w.log, 5, i))
	}
	must.Succeed(t, w.log.Roll())
	must.Succeed(t, w.close())
	must.Succeed(t, w.mem.Remove(testDir+"/"+verification.File))
	must.Succeed(t, w.mem.Remove(testDir+"/"+layout.FileName(0, layout.OffsetIndex)))
	must.Succeed(t, w.corrupt(command{"spoil", map[string]string{
		"file": layout.FileName(3, layout.Log), "at": "130", "xor": "4",
	}}))
	must.Succeed(t, w.corrupt(command{"spoil",
		map[string]string{"file": layout.FileName(3, layout.TimeIndex), "size": "12"}}))
	for name, content := range files(t, w.mem, testDir) {
		if strings.HasSuffix(name, layout.TxnIndex) {
			must.Succeed(t, w.corrupt(command{"spoil", map[string]string{"file": name, "size": fmt.Sprint(len(content) - 34)}}))
		}
	}
	var after *testLog
	fresh := func() vfs.FS {
		after = w.crash(rand.New(rand.NewPCG(1, 1)), 1)
		after.clean = true
		return after.mem
	}
	runs := 0
	faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
		runs++
		after.fs = fsys
		err := after.open()
		if err == nil {
			err = after.useAll()
			must.Succeed(t, after.log.Abandon())
		}
		after.fs, after.clean = after.mem, true
		must.Succeed(t, after.open())
		if cerr := after.useAll(); cerr != nil {
			t.Fatalf("run %d, after %v: %v", runs, err, cerr)
		}
		must.Succeed(t, after.log.Abandon())
		return err
	})
	if runs < 50 {
		t.Errorf("only %d runs", runs)
	}
}

// useAll reads and looks up everything in both isolation levels, and scrubs.
func (w *testLog) useAll() error {
	s, err := w.log.Read(5, ReadOptions{MaxBytes: 1 << 20, UpTo: w.log.EndOffset(), Isolation: ReadCommitted})
	if err != nil {
		return err
	}
	s.Release()
	s, err = w.log.Read(9, ReadOptions{MaxBytes: 1 << 20, UpTo: w.log.EndOffset(), Isolation: ReadCommitted})
	if err != nil {
		return err
	}
	s.Release()
	if len(s.AbortedTxns) != 2 {
		return fmt.Errorf("%d aborted transactions, not 2", len(s.AbortedTxns))
	}
	if _, err := w.log.Read(4, ReadOptions{MaxBytes: 1, UpTo: 9}); !errors.Is(err, ErrCorruptMessage) {
		if err == nil {
			return errors.New("the damaged batch was served")
		}
		return err
	}
	if f, ok, err := w.log.OffsetForTime(t0+1020, w.log.EndOffset(), nil); err != nil {
		return err
	} else if !ok || f.Offset != 5 {
		return fmt.Errorf("lookup in the segment whose time index was cut: %v %+v", ok, f)
	}
	for done := false; !done; {
		if _, done, err = w.scrub(1 << 20); err != nil {
			return err
		}
	}
	return nil
}

// A change may be the first to meet corruption in the active segment. That must not fail the log, because the whole log
// directory would go offline.
func TestChangeThatMeetsCorruptionDoesNotFailTheLog(t *testing.T) {
	changes := map[string]func(r *replicaLog) error{
		"append":   func(r *replicaLog) error { return r.fetchTo(r.log.EndOffset() + 1) },
		"roll":     func(r *replicaLog) error { return r.log.Roll() },
		"truncate": func(r *replicaLog) error { return r.log.TruncateTo(r.log.EndOffset() - 1) },
		"retention": func(r *replicaLog) error {
			_, err := r.log.DeleteOldSegments(time.UnixMilli(1 << 50))
			return err
		},
	}
	const active = 4
	for end := int64(active + 1); end <= active+3; end++ {
		stopped := newReplica(t, end)
		must.Succeed(t, stopped.close())
		content := must.Value(vfs.ReadFile(stopped.mem, segmentPath(active, layout.Log)))
		for at := 0; at < len(content); at += trial.Count(1, 5) {
			for name, change := range changes {
				r := stopped.clone(t).opened()
				r.overwrite(t, segmentPath(active, layout.Log), at, []byte{content[at] ^ 8})
				if err := errors.Join(change(r), r.fetchTo(end+2), r.close()); err != nil {
					t.Errorf("%s at the log end offset %d, with byte %d corrupt: %v", name, end, at, err)
				}
			}
		}
	}
}
