package commitlog

import (
	"strings"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

func TestCatchUpAndRecoveryWriteEachIndexOnce(t *testing.T) {
	w, writes := newTestLog(smallConfig()), 0
	w.cfg.SegmentBytes, w.cfg.SegmentIndexBytes, w.cfg.IndexIntervalBytes = 1<<20, 4096, 1
	w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.WriteAt && strings.HasSuffix(name, "index") {
			writes++
		}
		return nil
	}))
	var batches []byte
	for offset := range int64(100) {
		w.acked = append(w.acked, row{offset: offset, ts: w.nowMs + offset})
		batch := record.Batch(newBatch(record.None, -1, 0, w.acked[offset:]))
		batch.SetBaseOffset(offset)
		batches = append(batches, batch...)
	}
	check := func(step string, err error) {
		must.Succeed(t, err)
		if must.Succeed(t, w.check()); writes != 2 {
			t.Errorf("%s: %d index writes, want 2", step, writes)
		}
		writes = 0
	}
	must.Succeed(t, w.open())
	check("catch-up", w.log.Replicate(batches, 0, 0))
	w.kill()
	check("recovery", w.open())
}
