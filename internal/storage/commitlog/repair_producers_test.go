package commitlog

import (
	"context"
	"testing"

	"tidemark/internal/storage/layout"
	"tidemark/test/harness/must"
)

// A repair removes the snapshot that a restart left at the log end offset. A roll or a clean shutdown must write it
// again, even if nothing was appended in between.
func TestSnapshotAtTheLogEndAfterARepair(t *testing.T) {
	for name, next := range map[string]func(*Log) error{"roll": (*Log).Roll, "close": (*Log).Close} {
		t.Run(name, func(t *testing.T) {
			w, batches := agedLog(t, 20_000)
			appendValues(t, w, 1, 10)
			must.Succeed(t, w.close())
			must.Succeed(t, w.open())
			must.Succeed(t, w.mem.FailReads(segmentPath(0, layout.Log), 50_000, 512))
			if _, err := readAll(w.log); err == nil {
				t.Fatal("the unreadable batch was read")
			}
			fetch := func(context.Context, int64) ([]byte, error) { return batches[2], nil }
			end := w.log.EndOffset()
			if n, err := w.log.Repair(t.Context(), []RepairSource{{AgreesBelow: end, Fetch: fetch}}, nil); n != 1 {
				t.Fatalf("repaired %d segments: %v", n, err)
			}
			must.Succeed(t, next(w.log))
			if _, ok := w.log.readSnapshot(end); !ok {
				t.Errorf("there is no producer snapshot at offset %d", end)
			}
		})
	}
}
