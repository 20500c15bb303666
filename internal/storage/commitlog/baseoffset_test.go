package commitlog

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// No checksum covers a base offset, so the batches after a wrong one may look like the corrupt ones. Only the batch
// itself may be lost, wherever the scans of a start begin.
func TestWrongBaseOffsetCostsOneBatch(t *testing.T) {
	const batches = 10
	for _, interval := range []int32{150, 4096} {
		w := newTestLog(t, smallConfig())
		w.cfg.IndexIntervalBytes = interval
		must.Succeed(t, w.open())
		for range batches {
			appendOne(t, w, "v")
		}
		must.Succeed(t, w.close())
		for hurt := range int64(batches - 1) { // nothing contradicts the last batch
			for _, by := range []int64{-2, -1, 1, 2, 4, 1 << 20, 1 << 40} {
				for _, clean := range []bool{true, false} {
					if err := w.withBaseOffset(t, hurt, hurt+by, clean); err != nil {
						t.Errorf("interval %d, offset %d as %d, clean %v: %v", interval, hurt, hurt+by, clean, err)
					}
				}
			}
		}
	}
}

// withBaseOffset checks a copy of the log in which one batch of its only segment has another base offset.
func (w *testLog) withBaseOffset(t *testing.T, hurt, as int64, clean bool) error {
	after := w.crash(rand.New(rand.NewPCG(1, 1)), 1)
	after.clean, after.point = clean, 0
	name := filepath.Join(testDir, layout.FileName(0, layout.Log))
	data, err := vfs.ReadFile(after.mem, name)
	must.Succeed(t, err)
	binary.BigEndian.PutUint64(data[positionOf(data, hurt):], uint64(as))
	must.Succeed(t, vfs.WriteFileAtomic(after.mem, name, data))
	must.Succeed(t, after.open())
	defer func() { must.Succeed(t, after.log.Abandon()) }()
	if end := after.log.EndOffset(); end != int64(len(w.acked)) {
		return fmt.Errorf("the log ends at %d", end)
	}
	return after.checkBut(hurt)
}
