package commitlog

import (
	"strings"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

type heldBytes int64

func (h *heldBytes) Acquire(n int64) { *h += heldBytes(n) }
func (h *heldBytes) Release(n int64) { *h -= heldBytes(n) }

func TestRecordsOfALargeBatchHoldBatchMemory(t *testing.T) {
	w := newTestLog(t, DefaultConfig())
	must.Succeed(t, w.open())
	values := []string{"small", strings.Repeat("large", 50_000)}
	for _, value := range values {
		must.Value(w.append(record.None, -1, []row{{ts: t0, value: value}}))
	}
	must.Succeed(t, w.close())
	var held heldBytes
	r := must.Value(OpenReader(Options{FS: w.mem, Dir: testDir, Topic: "t", Config: w.cfg, BatchMemory: &held}))
	defer r.Close()
	var got []heldBytes
	for b, err := range r.Batches(t.Context(), Span{To: 2}) {
		must.Succeed(t, err)
		for rec, err := range b.Records(record.IterOptions{}) {
			if err != nil || string(rec.Value) != values[rec.Offset] {
				t.Fatalf("the batch at offset %d has another record, or the error %v", b.BaseOffset, err)
			}
			got = append(got, held)
		}
	}
	if len(got) != 2 || got[0] != 0 || int(got[1]) < len(values[1]) || held != 0 {
		t.Errorf("%v bytes were held during the batches, and %d afterwards", got, held)
	}
}
