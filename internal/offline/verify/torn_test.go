package verify_test

import (
	"slices"
	"testing"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestCorruptLengthIsNotATornTail(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "10-crash-intact"), golden.Before)
	name := dir + "/" + layout.FileName(0, layout.Log)
	_, batch, _, err := record.NextEntry(must.Value(vfs.ReadFile(fsys, name)))
	must.Succeed(t, err)
	batch[9] ^= 1
	must.Succeed(t, vfs.WriteFileAtomic(fsys, name, batch))
	found := offlinetest.Verify(t, fsys, dir)
	if !slices.ContainsFunc(found, func(f verify.Finding) bool { return f.Kind == verify.GarbageTail }) {
		t.Errorf("no %s among\n%s", verify.GarbageTail, offlinetest.Texts(found))
	}
}
