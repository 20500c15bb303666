package metalog

import (
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestCommittedRecordsAreNeverReplaced(t *testing.T) {
	c := loadCopy(t, newDisk(t), 1, 1, 1)
	must.Succeed(t, c.WriteState(testVote))
	c.Commit(9)
	c.Commit(1)
	for name, err := range map[string]error{
		"Truncate": c.Truncate(2), "Diverge": c.TruncateDiverged(SnapshotID{3, 1}), "Install": c.install(1, 1, 2),
	} {
		if !errors.Is(err, ErrCommittedDiverged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got := c.contents(); got != (contents{0, 3, 2}) || c.Committed() != 3 {
		t.Errorf("got %+v, committed up to %d", got, c.Committed())
	}
}

func TestDivergingLogIsTruncated(t *testing.T) {
	for diverging, want := range map[SnapshotID]contents{
		{EndOffset: 1, Epoch: 1}: {0, 1, 2},
		{EndOffset: 9, Epoch: 2}: {0, 2, 2},
		{EndOffset: 3, Epoch: 3}: {0, 3, 2},
		{EndOffset: 4, Epoch: 3}: {0, 1, None}, // nothing shows that the records were never committed
	} {
		c := loadCopy(t, newDisk(t), 1, 1, 3, 3)
		c.Commit(1)
		must.Succeed(t, errors.Join(c.WriteState(testVote), c.TruncateDiverged(diverging)))
		if got := c.contents(); got != want {
			t.Errorf("the leader's epoch ends at %+v: got %+v, want %+v", diverging, got, want)
		}
	}
}

func TestAppendRejectsBatchesThatDoNotContinueTheLog(t *testing.T) {
	c, corrupt := loadCopy(t, newDisk(t), 2), batchAt(t, 2, 2)
	corrupt[len(corrupt)-2]++
	for name, batch := range map[string]record.Batch{
		"gap": batchAt(t, 3, 2), "duplicate": batchAt(t, 1, 2), "older epoch": batchAt(t, 2, 1), "corrupt": corrupt,
	} {
		if err := c.Append(slices.Concat(batchAt(t, 1, 2), batch)); !errors.Is(err, ErrNotContiguous) || c.EndOffset() != 1 {
			t.Errorf("%s: the log ends at %d: %v", name, c.EndOffset(), err)
		}
	}
}

func TestInstalledSnapshotIsCommitted(t *testing.T) {
	for epoch, wantEnd := range map[int32]int64{1: 3, 2: 2} {
		disk := newDisk(t)
		c := loadCopy(t, disk, 1, 1, 1)
		must.Succeed(t, c.install(1, epoch))
		for _, c := range []testReplica{c, loadCopy(t, afterPowerLoss(disk))} {
			if got := c.contents(); got != (contents{2, wantEnd, None}) || c.Committed() != 2 || c.LastEpoch() != epoch {
				t.Errorf("epoch %d: got %+v in epoch %d, committed up to %d", epoch, got, c.LastEpoch(), c.Committed())
			}
		}
	}
}

func TestInstallReplacesASnapshotThatIsGone(t *testing.T) {
	disk := newDisk(t)
	c := loadCopy(t, disk, 1)
	must.Succeed(t, c.snapshot(), c.UseMemory(syscall.ENOSPC))
	must.Succeed(t, disk.Remove(c.snapshotFile(c.LatestSnapshot())))
	must.Succeed(t, c.install(1, 2, 2))
	if got := c.Snapshots(); !slices.Equal(got, []SnapshotID{{3, 2}}) {
		t.Errorf("snapshots %v", got)
	}
}

func TestNegativeRetentionKeepsEverySnapshot(t *testing.T) {
	for retention, want := range map[time.Duration]int{-time.Millisecond: 2, time.Minute: 1} {
		c := loadCopy(t, newDisk(t), 1)
		c.o.MaxRetention, c.o.MaxRetentionBytes = retention, -1
		must.Succeed(t, errors.Join(c.snapshot(), c.Append(batchAt(t, 1, 1)), c.snapshot()))
		if err := c.retain(testTime.Add(time.Hour)); err != nil || len(c.Snapshots()) != want {
			t.Errorf("retention %v: snapshots %v, error %v", retention, c.Snapshots(), err)
		}
	}
}

func TestSnapshotWithAnInconsistentRecordIsRejected(t *testing.T) {
	disk := newDisk(t)
	withoutTopic := []metadata.Record{{Body: &metadata.PartitionRecord{TopicID: kafka.UUID{1}}}}
	must.Succeed(t, writeSnapshot(disk, "/data/s", 1, 0, testTime, Voters{}, slices.Values(withoutTopic)))
	if _, err := readSnapshot(disk, "/data/s"); err == nil {
		t.Error("the snapshot was read without its partition")
	}
}
