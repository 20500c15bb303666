package repair_test

import (
	"math"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func indexKeys(t *testing.T, fsys vfs.FS, dir string, apply bool) int {
	return must.Value(repair.IndexKeys(t.Context(), fsys, offlinetest.Target(t, fsys, dir),
		repair.Options{Settings: offlinetest.Settings(t, fsys, nil), Apply: apply})).Segments
}

func TestIndexKeysWritesOnlyWhatIsMissing(t *testing.T) {
	mem := writeRising(t)
	run := func(apply bool) int { return indexKeys(t, mem, summarizedDir, apply) }
	orphan := filepath.Join(summarizedDir, layout.KeyIndexName(7))
	must.Succeed(t, vfs.WriteFileAtomic(mem, orphan, nil))
	counts := []int{run(false), run(true), run(true)}
	content := offlinetest.Read(t, mem, summarizedDir, layout.KeyIndexName(0))
	content[600] ^= 1
	offlinetest.Replace(t, mem, filepath.Join(summarizedDir, layout.KeyIndexName(0)), content)
	if counts = append(counts, run(true), run(false)); !slices.Equal(counts, []int{1, 1, 0, 1, 0}) {
		t.Errorf("segments in each run: %v", counts)
	}
	if _, err := mem.Stat(orphan); err == nil {
		t.Error("the index without a segment remains")
	}
}

// Kafka's logs include all message formats and codecs, transactions and compaction.
func TestKeyIndexesOfKafkasLogs(t *testing.T) {
	formats := map[int8]bool{}
	for _, c := range golden.Cases(t) {
		if !c.Has(golden.Dir0) {
			continue
		}
		mem, dir := offlinetest.Load(t, c, golden.Dir0)
		indexKeys(t, mem, dir, true)
		log := must.Value(target.OpenLog(mem, offlinetest.Target(t, mem, dir), commitlog.DefaultConfig()))
		o := scan.Options{OnCorruption: func(error) error { return nil }}
		must.Succeed(t, scan.Batches(log, o, func(h *record.Header, entry []byte) error {
			it, err := record.NewIterator(entry, record.IterOptions{})
			for err == nil && it.Next() {
				r := it.Record()
				if r.Key == nil || h.IsControl() || r.Offset < log.StartOffset() {
					continue
				}
				formats[h.Magic] = true
				found := must.Value(log.Candidates(commitlog.CandidateQuery{Filter: filter.Filter{From: r.Offset, To: r.Offset + 1,
					Earliest: math.MinInt64, Latest: r.Timestamp, Keys: [][]byte{r.Key}}}))
				if len(found.Ranges) != 1 || found.Stats.KeyIndexes != 1 {
					t.Fatalf("%s, offset %d: %+v", c.Name, r.Offset, found)
				}
			}
			return nil
		}), log.Close())
	}
	if len(formats) != 3 {
		t.Errorf("message formats: %v", formats)
	}
}
