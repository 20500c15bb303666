package commitlog

import (
	"bytes"
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// TestReadWhileCrowded reads while nearly as many files are in use as may be open: the reader gets the same first
// bytes, and keeps no file open.
func TestReadWhileCrowded(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	for i := range int64(4) {
		_, err := w.append(record.None, -1, []row{{ts: i, value: strings.Repeat("v", 200)}})
		must.Succeed(t, err)
	}
	o := ReadOptions{MaxBytes: 1 << 20, UpTo: w.log.EndOffset()}
	whole, err := w.log.Read(0, o)
	must.Succeed(t, err)
	want, err := whole.Bytes()
	must.Succeed(t, err)
	whole.Release()

	var held []*filecache.File
	for !w.log.o.Files.Crowded() {
		f := w.log.o.Files.File(w.log.path("cut-test"+strings.Repeat("x", len(held))), syscall.O_RDWR|syscall.O_CREAT)
		_, err := f.Acquire()
		must.Succeed(t, err)
		held = append(held, f)
	}
	inUse := w.log.o.Files.Stats().InUse
	s, err := w.log.Read(0, o)
	must.Succeed(t, err)
	got, err := s.Bytes()
	must.Succeed(t, err)
	if len(got) == 0 || !bytes.HasPrefix(want, got) || w.log.o.Files.Stats().InUse != inUse {
		t.Errorf("%d of %d bytes, %d files in use after %d", len(got), len(want), w.log.o.Files.Stats().InUse, inUse)
	}
	s.Release()
	for _, f := range held {
		f.Release()
		must.Succeed(t, f.Close())
	}
	must.Succeed(t, w.log.Abandon())
}

// TestNoDescriptorIsNoFailure: an append for which no file can be opened is rejected, and the next one is taken.
func TestNoDescriptorIsNoFailure(t *testing.T) {
	w := newTestLog(t, smallConfig())
	none := false
	w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if none && op == faultfs.Open {
			return &fs.PathError{Op: string(op), Path: name, Err: syscall.EMFILE}
		}
		return nil
	}))
	must.Succeed(t, w.open())
	rejected := 0
	for i := range int64(60) {
		none = i%3 == 1
		_, err := w.append(record.None, -1, []row{{ts: i, value: strings.Repeat("v", 300)}})
		if !none && err != nil {
			t.Fatalf("append %d: %v", i, err)
		}
		if err != nil {
			rejected++
			if !errors.Is(err, ErrDiskFull) || strings.Contains(err.Error(), "disk is full") {
				t.Fatalf("append %d without descriptors: %v", i, err)
			}
		}
	}
	if rejected == 0 {
		t.Error("no append needed a file")
	}
	must.Succeed(t, w.check())
	must.Succeed(t, w.close())
}
