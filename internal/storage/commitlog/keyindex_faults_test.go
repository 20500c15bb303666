package commitlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// indexCorrupt builds the key indexes while the first segment is corrupt, and returns its intact content.
func (w *keyedLog) indexCorrupt(corrupt func(log []byte, batchBytes int)) (intact []byte) {
	must.Succeed(w.t, w.close())
	name := layout.FileName(0, layout.Log)
	intact = w.read(name)
	log := bytes.Clone(intact)
	corrupt(log, len(log)/100)
	w.write(name, log)
	must.Succeed(w.t, w.open())
	w.build()
	return intact
}

// A segment from a backup has the same size and modification time, so the index of the corrupt one stays in use.
func TestKeyIndexOfACorruptSegmentCoversItsBackup(t *testing.T) {
	for bad := 20; bad < 24; bad++ { // each position in a block
		w := newKeyedLog(t)
		intact := w.indexCorrupt(func(log []byte, batchBytes int) {
			log[(bad+1)*batchBytes-1] ^= 1
			binary.BigEndian.PutUint64(log[(bad+1)*batchBytes:], uint64(bad)) // lowers the next base offset
		})
		must.Succeed(t, w.close())
		w.write(layout.FileName(0, layout.Log), intact)
		must.Succeed(t, w.open())
		for offset := range int64(50) {
			w.wantFound(&w.log.Reader, fmt.Sprintf("a%02d", offset), 3, offset)
		}
	}
}

func TestKeyIndexFollowsARepair(t *testing.T) {
	w := newKeyedLog(t)
	w.indexCorrupt(func(log []byte, batchBytes int) { log[21*batchBytes+100] ^= 1 })
	w.log.UpdateHighWatermark(310)
	fetch := func(_ context.Context, offset int64) ([]byte, error) { return keyedBatch(offset, "a", 4096), nil }
	must.Value(w.log.Restorer().Repair(t.Context(), oneSource(310, fetch), nil))
	w.wantFiles(100, 200)
	w.build().tick()
	w.wantFound(&w.log.Reader, "a21", 3, 21, 71)
}

func TestKeyIndexBuildStopsAtAFullDisk(t *testing.T) {
	w, full := newKeyedLog(t), true
	must.Succeed(t, w.close())
	w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if full && op == faultfs.WriteAt && strings.HasSuffix(name, layout.KeyIndex) {
			return syscall.ENOSPC
		}
		return nil
	}))
	must.Succeed(t, w.open())
	expectFailure := func() {
		t.Helper()
		segmentsRead := 0
		if err := w.keys.Build(t.Context(), w.log, func(int64) { segmentsRead++ }); !IsFull(err) || segmentsRead > 1 {
			t.Errorf("read %d segments: %v", segmentsRead, err)
		}
		must.Value(w.preparer.Next(t.Context(), w.log, w.keys, 0, 310)).Release()
		w.wantFiles()
	}
	expectFailure()
	full = false
	w.log.o.ShortOfSpace = func(int64) bool { return true }
	expectFailure()
	w.log.o.ShortOfSpace = nil
	w.build().wantFound(&w.log.Reader, "a21", 3, 21, 71)
}
