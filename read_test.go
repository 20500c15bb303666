package tidemark

import (
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestReadOfOneRecordReadsLittle(t *testing.T) {
	const records, valueBytes = 4000, 1000
	reads := &offlinetest.LogReads{FS: vfs.NewMem()}
	s := open(t, "/logs", Options{FS: reads})
	defer closeStore(t, s)
	l := create(t, s, "t")
	for range records {
		must.Value(l.Append(Record{Value: make([]byte, valueBytes)}))
	}
	reads.Bytes.Store(0)
	for r, err := range l.Read(100) {
		if err != nil || r.Offset != 100 {
			t.Fatalf("offset %d, %v", r.Offset, err)
		}
		break
	}
	if n := reads.Bytes.Load(); n > 64<<10 {
		t.Errorf("read %d bytes for one record", n)
	}
	if n := len(values(t, l, 0)); n != records {
		t.Errorf("a full scan has %d records", n)
	}
}
