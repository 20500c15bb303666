package inspect_test

import (
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/test/golden"
)

// Where its leader notes the offset after an abort marker, a Java follower may note that of a later transaction.
func TestTransactionIndexOfAJavaFollower(t *testing.T) {
	fsys, dir := load(t, golden.Load(t, "06-transactions"), golden.Dir0)
	files, err := fsys.ReadDir(dir)
	must(t, err)
	changed := 0
	for _, f := range files {
		if filepath.Ext(f.Name()) != layout.TxnIndex {
			continue
		}
		data := read(t, fsys, dir, f.Name())
		log := batches(read(t, fsys, dir, strings.TrimSuffix(f.Name(), layout.TxnIndex)+layout.Log))
		for entry := range slices.Chunk(data, index.TxnEntrySize) {
			field := func(at int) int64 { return int64(binary.BigEndian.Uint64(entry[at:])) }
			producer, marker, stable := field(2), field(18), field(26)
			next := slices.IndexFunc(log, func(b placed) bool {
				return b.h.BaseOffset > marker && b.h.IsTransactional() && !b.h.IsControl() && b.h.ProducerID != producer
			})
			if stable == marker+1 && next >= 0 && log[next].h.BaseOffset > stable {
				binary.BigEndian.PutUint64(entry[26:], uint64(log[next].h.BaseOffset))
				changed++
			}
		}
		replace(t, fsys, filepath.Join(dir, f.Name()), data)
	}
	if found, rebuilt := verify(t, fsys, dir), brokerRebuilds(t, fsys, dir); changed == 0 || len(found) > 0 || rebuilt {
		t.Errorf("%d entries changed, rebuilt: %v\n%s", changed, rebuilt, texts(found))
	}
}
