package tidemark

import (
	"slices"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestFindInALongTransactionIsLinear(t *testing.T) {
	reads := func(segments int, commit bool) int64 {
		written, history := logtest.LongTransaction(t, segments, commit)
		fsys, calls := offlinetest.CountCalls(written.Disk, faultfs.ReadAt, "")
		s := must.Value(OpenReadOnly("/data", Options{FS: fsys}))
		defer closeStore(t, s)
		got := findOffsets(t, must.Value(s.Log("t", 0)), Query{ReadCommitted: true})
		if want := history.Committed(); !slices.Equal(got, want) {
			t.Errorf("%d segments, committed %t:\n got %v\nwant %v", segments, commit, got, want)
		}
		return calls.Load()
	}
	for _, commit := range []bool{false, true} {
		if small, large := reads(50, commit), reads(200, commit); large > 5*small {
			t.Errorf("committed %t: %d reads for 50 segments, and %d for 200", commit, small, large)
		}
	}
}

func TestReadOnlyLogsShareTheCheckpoints(t *testing.T) {
	const partitions = 20
	disk := vfs.NewMem()
	s := open(t, "/logs", Options{FS: disk})
	for p := range int32(partitions) {
		must.Value(must.Value(s.Create("t", p)).Append(Record{}, Record{}))
	}
	closeStore(t, s)
	fsys, opened := offlinetest.CountCalls(disk, faultfs.Open, checkpoint.RecoveryPointFile)
	s = must.Value(OpenReadOnly("/logs", Options{FS: fsys}))
	defer closeStore(t, s)
	for p := range int32(partitions - 1) {
		must.Value(s.Log("t", p))
	}
	if n := opened.Load(); n != 1 {
		t.Errorf("the recovery points were opened %d times", n)
	}

	last := Partition{"t", partitions - 1}
	must.Succeed(t, checkpoint.WriteOffsets(disk, "/logs/"+checkpoint.LogStartOffsetFile,
		checkpoint.Offsets{last.name(): 1}))
	if start := must.Value(s.Log(last.Topic, last.Number)).StartOffset(); start != 1 {
		t.Errorf("a log that is opened after a new checkpoint starts at %d", start)
	}
}
