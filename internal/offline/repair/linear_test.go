package repair_test

import (
	"bytes"
	"path/filepath"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestRepairWithoutSnapshotsReadsLinearly(t *testing.T) {
	const dir, batches = "/logs/t-0", 10
	readPerByte := func(segments int64) float64 {
		reads := &offlinetest.LogReads{FS: vfs.NewMem()}
		must.Succeed(t, reads.MkdirAll(dir, 0o755))
		size := 0
		for base := int64(0); base < segments*batches; base += batches {
			var log bytes.Buffer
			for offset := base; offset < base+batches; offset++ {
				o := record.DefaultBuilderOptions()
				o.BaseOffset, o.ProducerID, o.ProducerEpoch, o.BaseSequence = offset, 1, 0, int32(offset)
				b := record.NewBuilder(o)
				must.Succeed(t, b.Append(1000+offset, nil, make([]byte, 500), nil))
				log.Write(b.Bytes())
			}
			size += log.Len()
			must.Succeed(t, vfs.WriteFileAtomic(reads, filepath.Join(dir, layout.FileName(base, layout.Log)), log.Bytes()))
		}
		_, done, _, err := offlinetest.Repair(t, reads, dir, true)
		if err != nil || int64(len(done)) < 2*segments {
			t.Fatalf("%d actions for %d segments: %v", len(done), segments, err)
		}
		return float64(reads.Bytes.Load()) / float64(size)
	}
	if small, large := readPerByte(10), readPerByte(100); large > 1.5*small {
		t.Errorf("read the log %.1f times with 10 segments, and %.1f times with 100", small, large)
	}
}
