package index

import (
	"errors"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestChangedPageIsReported(t *testing.T) {
	const perPage = pageBytes / OffsetEntrySize
	for _, kept := range []int64{0, 1, perPage - 1, perPage, perPage + 1, 3 * perPage} {
		files := filecache.New(vfs.Overlay(vfs.NewMem()), 1)
		x := OpenOffsetIndex(Options{Files: files, Name: "0.index", MaxSizeBytes: 4 * pageBytes})
		fill := func(from, spacing int64) {
			for i := from; i < 3*perPage+10; i++ {
				must.Succeed(t, x.Buffer(i, spacing*(i+1)))
			}
			must.Succeed(t, x.WriteBuffered())
		}
		fill(0, 100)
		must.Succeed(t, x.Truncate(kept))
		point := x.Savepoint()
		fill(kept, 300)
		x.Undo(point)
		fill(kept, 200)
		must.Succeed(t, x.Check(CheckOptions{}))
		for page := range int64(4) {
			must.Value(x.file.WriteAt([]byte{1}, page*pageBytes+OffsetEntrySize-1))
			_, err := x.Entry(int(page * perPage))
			if corrupt, ok := errors.AsType[*CorruptError](err); !ok || corrupt.Kind != Changed {
				t.Errorf("page %d after a truncation to %d entries: %v", page, kept, err)
			}
		}
	}
}

func TestVerifyPrefixIgnoresPreallocatedSpace(t *testing.T) {
	x := OpenOffsetIndex(Options{Files: filecache.New(vfs.NewMem(), 1), Name: "0.index", MaxSizeBytes: pageBytes})
	must.Succeed(t, errors.Join(x.Grow(), x.VerifyPrefix(make([]byte, pageBytes))))
	must.Succeed(t, errors.Join(x.Buffer(1, 100), x.WriteBuffered(), x.Check(CheckOptions{})))
}
