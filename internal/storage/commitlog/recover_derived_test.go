package commitlog

import (
	"errors"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// The abort marker at offset 3 ends its segment, and the one at offset 8 begins it.
func TestRecoveryKeepsTheOutcomeOfACorruptMarker(t *testing.T) {
	for base, marker := range map[int64]int64{0: 3, 8: 8} {
		r := stoppedReplica(t)
		want := files(t, r.mem, testDir)
		corruptBatch(t, r.testLog, base, marker, inRecord)
		r.crashedAt(0)
		r.highWatermark = 15 // otherwise the replica would fetch the later records again
		l := r.opened().log
		if stable := l.LastStableOffset(l.EndOffset()); stable != 15 {
			t.Errorf("marker %d: last stable offset %d, want 15", marker, stable)
		}
		got := files(t, r.mem, testDir)
		for _, name := range []string{layout.FileName(base, layout.TxnIndex), layout.FileName(12, layout.Snapshot),
			layout.FileName(12, layout.TxnIndex)} {
			if got[name] != want[name] || want[name] == "" {
				t.Errorf("marker %d: %s has changed", marker, name)
			}
		}
	}
}

// The first segment has abort markers at the offsets 3 and 8. Only the stored index shows the first, which is corrupt,
// and only the log shows the second.
func TestRecoveryCompletesTheStoredIndexOfACorruptSegment(t *testing.T) {
	r := newReplica(t, 0)
	for offset := range int64(10) {
		must.Succeed(t, r.log.Replicate(leaderBatch(t, offset), 99, 0))
	}
	must.Succeed(t, r.fetchTo(15))
	must.Succeed(t, r.close())
	name := segmentPath(0, layout.TxnIndex)
	want := must.Value(vfs.ReadFile(r.mem, name))
	if len(want) != 2*index.TxnEntrySize {
		t.Fatalf("the index has %d bytes, want two entries", len(want))
	}
	must.Succeed(t, vfs.WriteFileAtomic(r.mem, name, want[:index.TxnEntrySize]))
	corruptBatch(t, r.testLog, 0, 3, inRecord)
	r.crashedAt(0)
	r.highWatermark = 15 // otherwise the replica would fetch the later records again
	r.opened()
	got := must.Value(vfs.ReadFile(r.mem, name))
	// The derived entry has a lower last stable offset, because the first transaction seems to be open at its marker.
	lastStableAt := len(want) - 8
	if len(got) != len(want) || string(got[:lastStableAt]) != string(want[:lastStableAt]) {
		t.Errorf("the index is %x, want %x", got, want)
	}
}

// The snapshots stay on disk until their turn, so that recovery needs memory for only one of them.
func TestRecoveryOfASegmentLeavesTheLaterSnapshots(t *testing.T) {
	r := stoppedReplica(t)
	r.crashedAt(0)
	later := ""
	r.once(faultfs.WriteAt, layout.FileName(4, layout.Snapshot), func() {
		later = files(t, r.mem, testDir)[layout.FileName(12, layout.Snapshot)]
	})
	r.opened()
	if later == "" {
		t.Error("the recovery of the first segment has deleted the snapshot at offset 12")
	}
}

// The offsets below 8 are remote. The abort marker at offset 8 is corrupt, and the stored index lacks its entry.
func TestRemoteReadWaitsForACorruptMarker(t *testing.T) {
	r := newReplica(t, 15)
	tier := new(fakeTier)
	tier.reset()
	tier.copies = tier.put(t, "a", r.log)[:2]
	must.Succeed(t, r.close())
	r.tier, r.cfg.RemoteStorageEnable = tier, true
	for name := range files(t, r.mem, testDir) {
		if base, _, named := layout.ParseFile(name); named && base < 8 {
			must.Succeed(t, r.mem.Remove(testDir+"/"+name))
		}
	}
	must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(8, layout.TxnIndex), nil))
	corruptBatch(t, r.testLog, 8, 8, inRecord)
	r.crashedAt(8)
	r.highWatermark = 15
	l := r.opened().log.TieredLog(t.Context())
	// The transaction at offset 0 has ended in remote storage, and offset 6 belongs to none.
	for offset, want := range map[int64]error{0: nil, 5: ErrRestoring, 6: nil} {
		s, err := l.Read(offset, ReadOptions{MaxBytes: 1000, UpTo: offset + 1, Isolation: ReadCommitted})
		if !errors.Is(err, want) {
			t.Errorf("offset %d: %v, want %v", offset, err, want)
		}
		s.Release()
	}
}
