package verify_test

import (
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

// Where its leader notes the offset after an abort marker, a Java follower may note that of a later transaction.
func TestTransactionIndexOfAJavaFollower(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "06-transactions"), golden.Dir0)
	files, err := fsys.ReadDir(dir)
	must.Succeed(t, err)
	changed := 0
	for _, f := range files {
		if filepath.Ext(f.Name()) != layout.TxnIndex {
			continue
		}
		data := offlinetest.Read(t, fsys, dir, f.Name())
		log := offlinetest.Batches(offlinetest.Read(t, fsys, dir, strings.TrimSuffix(f.Name(), layout.TxnIndex)+layout.Log))
		for entry := range slices.Chunk(data, index.TxnEntrySize) {
			field := func(at int) int64 { return int64(binary.BigEndian.Uint64(entry[at:])) }
			producer, marker, stable := field(2), field(18), field(26)
			next := slices.IndexFunc(log, func(b offlinetest.Placed) bool {
				return b.Header.BaseOffset > marker && b.Header.IsTransactional() && !b.Header.IsControl() &&
					b.Header.ProducerID != producer
			})
			if stable == marker+1 && next >= 0 && log[next].Header.BaseOffset > stable {
				binary.BigEndian.PutUint64(entry[26:], uint64(log[next].Header.BaseOffset))
				changed++
			}
		}
		offlinetest.Replace(t, fsys, filepath.Join(dir, f.Name()), data)
	}
	if found, rebuilt := offlinetest.Verify(t, fsys, dir), brokerRebuilds(t, fsys, dir); changed == 0 || len(found) > 0 ||
		rebuilt {
		t.Errorf("%d entries changed, rebuilt: %v\n%s", changed, rebuilt, offlinetest.Texts(found))
	}
}
