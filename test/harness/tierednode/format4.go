package tierednode

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"path/filepath"
	"testing"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// ImitateFormat4 makes a stopped node's directory look like one of version 0.3.0: it has no record of a bucket check,
// and the incarnation ids in its metadata have no revision tag.
func ImitateFormat4(t *testing.T, fsys vfs.FS, dir string) {
	t.Helper()
	must.Succeed(t, fsys.RemoveAll(filepath.Join(dir, layout.RemoteCheckedFile)))
	for _, e := range must.Value(fsys.ReadDir(filepath.Join(dir, layout.MetadataDir))) {
		name := filepath.Join(dir, layout.MetadataDir, e.Name())
		if ext := filepath.Ext(name); ext != ".log" && ext != ".checkpoint" {
			continue
		}
		data := must.Value(vfs.ReadFile(fsys, name))
		must.Succeed(t, metalog.EachBatch(data, func(_ record.Header, batch []byte) error {
			const crcStart, crcEnd = 17, 21
			copy(batch, bytes.ReplaceAll(batch, []byte("tdmk"), []byte("none")))
			binary.BigEndian.PutUint32(batch[crcStart:], crc32.Checksum(batch[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
			return nil
		}))
		must.Succeed(t, vfs.WriteFileAtomic(fsys, name, data))
	}
}
