package inspect_test

import (
	"encoding/binary"
	"testing"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// sixBatches writes one open transaction: offsets 0 to 4 in the first segment and offset 100 in the second. change
// receives the batch with the offset at.
func sixBatches(t *testing.T, at int64, change func(batch []byte)) (vfs.FS, target.Target) {
	t.Helper()
	logs := map[int64][]byte{}
	for i, offset := range []int64{0, 1, 2, 3, 4, 100} {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, ProducerID: 7, BaseSequence: int32(i),
			Transactional: true})
		must.Succeed(t, b.Append(1000, nil, []byte("v"), nil))
		batch, base := b.Bytes(), offset/100*100
		if offset == at {
			change(batch)
		}
		logs[base] = append(logs[base], batch...)
	}
	fsys := vfs.NewMem()
	must.Succeed(t, fsys.MkdirAll("/a-0", 0o755))
	for base, log := range logs {
		must.Succeed(t, vfs.WriteFileAtomic(fsys, "/a-0/"+layout.FileName(base, layout.Log), log))
	}
	return fsys, offlinetest.Target(t, fsys, "/a-0")
}

// The checksum does not cover the base offset, so only the neighbors of a batch show that its offsets are impossible.
func TestSummariesSkipOnlyTheCorruptBatch(t *testing.T) {
	moveTo := func(offset uint64) func([]byte) { return func(b []byte) { binary.BigEndian.PutUint64(b, offset) } }
	for _, c := range []struct {
		name   string
		at     int64
		change func([]byte)
		want   int64
	}{
		{"no damage", -1, nil, 6},
		{"zeros", 2, func(b []byte) { clear(b) }, 5},
		{"zeros at the end of a segment", 4, func(b []byte) { clear(b) }, 5},
		{"offset goes back", 2, moveTo(0), 5},
		{"offset above the next batch", 2, moveTo(50), 5},
		{"offset in the next segment", 4, moveTo(200), 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			fsys, listing := sixBatches(t, c.at, c.change)
			for _, scan := range []bool{false, true} {
				p, err := inspect.List(fsys, listing, commitlog.DefaultConfig(), inspect.ListOptions{Scan: scan})
				must.Succeed(t, err)
				if p.Mix.Complete != (c.change == nil) || scan && p.Mix.Batches != c.want {
					t.Errorf("List, scan %v: whole %v with %d batches, want %d", scan, p.Mix.Complete, p.Mix.Batches, c.want)
				}
			}
			stats, err := inspect.ComputeStatistics(fsys, listing, offlinetest.Settings(t, fsys, nil), time.UnixMilli(2000), nil)
			must.Succeed(t, err)
			var inTransactions int64
			_, err = inspect.Transactions(fsys, listing, nil, func(x inspect.Transaction) error {
				inTransactions += x.Batches
				return nil
			})
			must.Succeed(t, err)
			if stats.Batches != c.want || inTransactions != c.want {
				t.Errorf("%d batches in statistics, %d in transactions, want %d", stats.Batches, inTransactions, c.want)
			}
		})
	}
}
