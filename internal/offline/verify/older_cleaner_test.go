package verify_test

import (
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// The cleaner of Kafka up to 3.9.0 indexes the last record that it keeps, at the position of that batch or an earlier
// one. An offset that cannot be the last record of its batch is still corruption.
func TestOffsetIndexOfAnOlderCleaner(t *testing.T) {
	for _, c := range []struct {
		name               string
		earlier, tooLow    int
		isCorrupt, rebuilt bool
	}{
		{name: "own batch", rebuilt: true},
		{name: "earlier batch", earlier: 1},
		{name: "too low", tooLow: 1, isCorrupt: true, rebuilt: true},
	} {
		fsys, dir := offlinetest.Load(t, golden.Load(t, "07-compacted"), golden.Dir0)
		want := brokerAnswers(t, fsys, dir)
		name, batches := endOfShortenedBatch(t, fsys, dir)
		base, _, _ := layout.ParseFile(name + layout.Log)
		h := batches[len(batches)-1].Header
		entry := binary.BigEndian.AppendUint32(nil, uint32(h.BaseOffset+int64(h.Count)-1-int64(c.tooLow)-base))
		entry = binary.BigEndian.AppendUint32(entry, uint32(batches[len(batches)-1-c.earlier].Pos))
		offlinetest.Replace(t, fsys, filepath.Join(dir, name+layout.OffsetIndex), entry)

		found, rebuilt := offlinetest.Verify(t, fsys, dir), brokerRebuilds(t, fsys, dir)
		if len(found) > 0 != c.isCorrupt || rebuilt != c.rebuilt {
			t.Errorf("%s: rebuilt: %v\n%s", c.name, rebuilt, offlinetest.Texts(found))
		}
		if got := brokerAnswers(t, fsys, dir); got != want {
			t.Errorf("%s: %s", c.name, offlinetest.FirstDifference(got, want))
		}
	}
}

// endOfShortenedBatch returns a segment's name, and at least three of its batches, up to one that has lost records.
func endOfShortenedBatch(t *testing.T, fsys vfs.FS, dir string) (string, []offlinetest.Placed) {
	shortened := func(h record.Header) bool { return h.Count > 0 && int64(h.Count) <= h.LastOffset-h.BaseOffset }
	files, err := fsys.ReadDir(dir)
	must.Succeed(t, err)
	for _, f := range files {
		name, isLog := strings.CutSuffix(f.Name(), layout.Log)
		if !isLog {
			continue
		}
		batches := offlinetest.Batches(offlinetest.Read(t, fsys, dir, f.Name()))
		for i, b := range slices.Backward(batches) {
			if i >= 2 && shortened(b.Header) {
				return name, batches[:i+1]
			}
		}
	}
	t.Fatal("no batch has lost records")
	return "", nil
}
