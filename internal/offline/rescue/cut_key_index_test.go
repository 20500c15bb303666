package rescue

import (
	"math"
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestCutLeavesNoHashOfARemovedKey(t *testing.T) {
	d, _ := threeSegments(t, func(_ int, log []byte) []byte { return log })
	partition, keys := offlinetest.Target(t, d.fs, "/t-0"), [][]byte{[]byte("key-7")}
	must.Value(repair.IndexKeys(t.Context(), d.fs, partition,
		repair.Options{Settings: offlinetest.Settings(t, d.fs, nil), Apply: true}))
	old := offlinetest.Read(t, d.fs, "/t-0", layout.KeyIndexName(0))
	d.apply(t, cut(CutOptions{Keys: keys, NoBroker: true}))
	log := must.Value(target.OpenLog(d.fs, partition, commitlog.DefaultConfig()))
	defer log.Close()
	c := must.Value(log.Candidates(commitlog.CandidateQuery{To: math.MaxInt64, Latest: math.MaxInt64, Keys: keys}))
	if len(c.Ranges) > 0 || c.Stats.KeyIndexes != 3 {
		t.Errorf("after the cut: %+v", c)
	}

	for _, base := range []int64{0, 5} { // Kafka has compacted or deleted the segment
		name := "/t-0/" + layout.KeyIndexName(base)
		check(t, vfs.WriteFileAtomic(d.fs, name, old))
		d.apply(t, cut(CutOptions{Keys: keys, NoBroker: true}))
		if _, err := d.fs.Stat(name); err == nil {
			t.Errorf("%s remains", name)
		}
	}
}
