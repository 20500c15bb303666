package verify_test

import (
	"path/filepath"
	"testing"

	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// TestOnlySnapshot removes the only producer snapshot. After a clean shutdown that is a finding, because Kafka then
// learns of producers only from the snapshot. After a kill it is normal.
func TestOnlySnapshot(t *testing.T) {
	for _, clean := range []bool{true, false} {
		fsys, dir := offlinetest.LoadData(t), "/data/t-a-2"
		if err := vfs.WriteFileAtomic(fsys, "/data/.kafka_cleanshutdown", nil); err != nil {
			t.Fatal(err)
		}
		if !clean {
			if err := fsys.Remove("/data/.kafka_cleanshutdown"); err != nil {
				t.Fatal(err)
			}
		}
		var name string
		var old []byte
		entries, err := fsys.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if at, suffix, _ := layout.ParseFile(e.Name()); suffix == layout.Snapshot && at > 0 {
				name = filepath.Join(dir, e.Name())
				old = offlinetest.Read(t, fsys, dir, e.Name())
				if err := fsys.Remove(name); err != nil {
					t.Fatal(err)
				}
			}
		}
		found := offlinetest.Verify(t, fsys, dir)
		if offlinetest.HasFinding(found, verify.SnapshotMissing, name) != clean || len(found) > 1 {
			t.Errorf("clean %v: found:\n%s", clean, offlinetest.Texts(found))
		}
		if _, _, left, err := offlinetest.Repair(t, fsys, dir, true); err != nil || len(left) > 0 {
			t.Errorf("%v, left:\n%s", err, offlinetest.Texts(left))
		}
		if clean && string(offlinetest.Read(t, fsys, dir, filepath.Base(name))) != string(old) {
			t.Error("the snapshot is not the one that it was")
		}
	}
}

// TestLateSnapshot adds a snapshot past the end of the log, which means that records are missing.
func TestLateSnapshot(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "10-clean-intact"), golden.Before)
	late := filepath.Join(dir, producerstate.SnapshotName(5000))
	data := offlinetest.Read(t, fsys, dir, producerstate.SnapshotName(166))
	if err := vfs.WriteFileAtomic(fsys, late, data); err != nil {
		t.Fatal(err)
	}
	if found := offlinetest.Verify(t, fsys, dir); len(found) != 1 ||
		!offlinetest.HasFinding(found, verify.RecordsMissing, late) ||
		found[0].Severity != verify.Error {
		t.Errorf("found:\n%s", offlinetest.Texts(found))
	}
}

// The snapshot at offset 120 gets a producer that is neither in the snapshot at 55 nor in the segment between them.
func TestProducerThatThePreviousSnapshotLacks(t *testing.T) {
	for _, c := range []struct {
		name                    string
		copiedFrom, openTxnAt   int64
		wantFindingsIfExplained int
	}{
		{"idle", 55, producerstate.NoOffset, 0},
		{"open transaction", 55, 10, 1},
		{"batch in the segment", 120, producerstate.NoOffset, 1},
	} {
		fsys, dir := offlinetest.Load(t, golden.Load(t, "06-idempotent"), golden.Dir0)
		read := func(offset int64) []producerstate.Entry {
			return must.Value(producerstate.DecodeSnapshot(offlinetest.Read(t, fsys, dir, producerstate.SnapshotName(offset))))
		}
		extra := read(c.copiedFrom)[0]
		extra.ProducerID, extra.CurrentTxnFirstOffset = 999_999, c.openTxnAt
		name := filepath.Join(dir, producerstate.SnapshotName(120))
		must.Succeed(t, vfs.WriteFileAtomic(fsys, name, producerstate.EncodeSnapshot(append(read(120), extra))))

		if found := offlinetest.Verify(t, fsys, dir); !offlinetest.HasFinding(found, verify.SnapshotStale, name) {
			t.Errorf("%s: found in the local segment:\n%s", c.name, offlinetest.Texts(found))
		}
		remote := verify.RemoteSegment{FS: fsys, Target: target.Target{Dir: dir}, Base: 55, Next: 120, Snapshots: []int64{55,
			120}}
		if found := must.Value(remote.Check()).Findings; len(found) != c.wantFindingsIfExplained {
			t.Errorf("%s: found in the remote segment:\n%s", c.name, offlinetest.Texts(found))
		}

		starts := checkpoint.Offsets{offlinetest.Target(t, fsys, dir).TopicPartition(): 55}
		must.Succeed(t, checkpoint.WriteCleanShutdown(fsys, "/data", 1))
		must.Succeed(t, checkpoint.WriteOffsets(fsys, "/data/"+checkpoint.RecoveryPointFile, nil))
		must.Succeed(t, checkpoint.WriteOffsets(fsys, "/data/"+checkpoint.LogStartOffsetFile, starts))
		found := offlinetest.Verify(t, fsys, dir)
		if offlinetest.HasFinding(found, verify.SnapshotStale, name) != (c.wantFindingsIfExplained > 0) {
			t.Errorf("%s: found after the earlier records were deleted:\n%s", c.name, offlinetest.Texts(found))
		}
	}
}

// A producer that expires and returns loses its coordinator epoch. In the segment from 43 to 48, producer 18 begins a
// transaction, 17 is idle, and 16 cannot expire, because its transaction is open.
func TestProducerThatExpiredAndReturned(t *testing.T) {
	for producer, wantFinding := range map[int64]bool{16: true, 17: true, 18: false} {
		fsys, dir := offlinetest.Load(t, golden.Load(t, "06-transactions"), golden.Dir0)
		entries := must.Value(producerstate.DecodeSnapshot(offlinetest.Read(t, fsys, dir, producerstate.SnapshotName(48))))
		for i := range entries {
			if entries[i].ProducerID == producer {
				entries[i].CoordinatorEpoch = -1
			}
		}
		name := filepath.Join(dir, producerstate.SnapshotName(48))
		must.Succeed(t, vfs.WriteFileAtomic(fsys, name, producerstate.EncodeSnapshot(entries)))
		found := offlinetest.Verify(t, fsys, dir)
		if offlinetest.HasFinding(found, verify.SnapshotStale, name) != wantFinding {
			t.Errorf("producer %d: found:\n%s", producer, offlinetest.Texts(found))
		}
	}
}
