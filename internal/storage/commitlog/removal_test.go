package commitlog

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

func TestDirectorySyncFailsBeforeADeletion(t *testing.T) {
	for _, c := range []struct {
		cause, want, wantNext error
	}{
		{syscall.ENOSPC, nil, nil},
		{syscall.EMFILE, ErrDiskFull, nil},
		{syscall.EIO, ErrFailed, ErrFailed},
	} {
		w, failing := newTestLog(t, smallConfig()), false
		w.replicated = true
		w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
			if failing && op == faultfs.SyncDir {
				return &fs.PathError{Op: string(op), Path: name, Err: c.cause}
			}
			return nil
		}))
		must.Succeed(t, w.open())
		must.Value(w.append(record.None, -1, []row{{ts: 1}}))
		must.Succeed(t, errors.Join(w.log.Roll(), w.log.SetStartOffset(1)))
		failing = true
		for _, want := range []error{c.want, c.wantNext} {
			_, err := w.log.DeleteOldSegments(w.clock())
			_, gone := w.mem.Stat(w.log.path(layout.FileName(0, layout.Log)))
			if !errors.Is(err, want) || (gone != nil) != (want == nil) {
				t.Errorf("%v: error %v, want %v; the segment: %v", c.cause, err, want, gone)
			}
			failing = false
			if w.log.FlushStart() == nil {
				if _, needsEntry := w.log.FlushedStart(); needsEntry != (gone == nil) {
					t.Errorf("%v: needs a checkpoint entry: %t; the segment: %v", c.cause, needsEntry, gone)
				}
			}
		}
	}
}
