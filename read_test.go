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

func TestFindAllocatesNothingForTheRecordsThatItSkips(t *testing.T) {
	const batches = 2000
	s := open(t, "/logs", Options{FS: vfs.NewMem()})
	defer closeStore(t, s)
	l := create(t, s, "t")
	for range batches {
		must.Value(l.Append(Record{Key: []byte("other")}))
	}
	allocations := testing.AllocsPerRun(3, func() {
		for r, err := range l.Find(t.Context(), Query{Key: []byte("wanted")}) {
			t.Errorf("found offset %d, %v", r.Offset, err)
		}
	})
	// The race detector makes a pool drop a quarter of its items.
	if allocations > batches/2 {
		t.Errorf("%v allocations for %d batches", allocations, batches)
	}
}
