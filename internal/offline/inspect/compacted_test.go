package inspect

import (
	"testing"
	"time"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestCompactionCheckReadsAnUnchangedLogOnce(t *testing.T) {
	const valueBytes = 10_000
	fsys := vfs.NewMem()
	must.Succeed(t, fsys.MkdirAll("/t-0", 0o755))
	write := func(offset int64) {
		o := record.DefaultBuilderOptions()
		o.BaseOffset = offset
		batch := record.NewBuilder(o)
		must.Succeed(t, batch.Append(offset, nil, make([]byte, valueBytes), nil),
			vfs.WriteFileAtomic(fsys, "/t-0/"+layout.FileName(offset, layout.Log), batch.Bytes()))
	}
	for offset := range int64(20) {
		write(offset)
	}
	settings := must.Value(target.NewSettings(fsys, nil, nil))
	var check CompactionCheck
	run := func() (partial bool, bytes int64) {
		var usage scan.Usage
		x := must.Value(check.Omission(usage.Counting(fsys), target.Target{Dir: "/t-0", Topic: "t"}, settings,
			Range{ToTime: new(int64(10))}, time.UTC))
		return x != nil, usage.LogBytes.Load()
	}
	_, first := run()
	if partial, second := run(); partial || second > first/4 {
		t.Errorf("the second check has read %d bytes after %d, and partial is %t", second, first, partial)
	}
	write(21)
	if partial, _ := run(); !partial {
		t.Error("the check has missed a new gap")
	}
}
