package checkpoint

import (
	"maps"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// A log start offset that is too high deletes records, and a recovery point that is too high skips their recovery.
func TestMalformedCheckpointKeepsOnlySafeOffsets(t *testing.T) {
	const name = "/d/offsets"
	data := []byte("0\n99\ntwice 0 3\ntwice 0 7\nzero 0 0\nend 0 10\nbeyond 0 11\nunknown 0 50\n" +
		"bad x 1\nbad 0 x\nbad -1 1\nbad 0 -1\nbad 0 1 2\ntorn 0 1")
	want := Offsets{{Topic: "twice"}: 3, {Topic: "zero"}: 0, {Topic: "end"}: 10, {Topic: "unknown"}: 50}
	end := func(tp kafka.TopicPartition) (int64, bool) { return 10, tp.Topic != "unknown" }
	if got := Salvage("/d/"+RecoveryPointFile, data, end); len(got) > 0 {
		t.Errorf("recovery points %v, want none", got)
	}
	var disk *vfs.Mem
	fresh := func() vfs.FS {
		disk = freshDisk(t)
		must.Succeed(t, vfs.WriteFileAtomic(disk, name, data))
		return disk
	}
	faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
		got, kept, err := RepairOffsets(fsys, name, end)
		if err != nil {
			return err
		}
		stored, keptAgain, err := RepairOffsets(disk, name, end)
		if !maps.Equal(got, want) || !maps.Equal(stored, want) || kept == "" || keptAgain != "" {
			t.Errorf("%v (kept as %q), then %v (%q), want %v", got, kept, stored, keptAgain, want)
		}
		return err
	})
}
