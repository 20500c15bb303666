package verify_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// withKeys recreates the topic with one replica. Each letter of keys becomes a batch, and each "|" rolls the log.
func withKeys(keys string) step {
	return func(d *lossDir) {
		d.recreate(1)
		killed(d)
		unlisted(recoveryPoints)(d)
		unlisted(highWatermarks)(d)
		emptyDir(d)
		log := d.open(lossLog)
		for _, key := range keys {
			if key == '|' {
				must.Succeed(d.t, log.Roll())
				continue
			}
			d.appendTo(log, 0, []byte{byte(key)}, make([]byte, 100))
		}
		must.Succeed(d.t, log.Close())
	}
}

// interruptedCompactions returns the disks that a kill or a power loss before each rename of a compaction leaves.
func (d *lossDir) interruptedCompactions() []*vfs.Mem {
	disk := d.fs.(*vfs.Mem)
	disk.SyncAll()
	return logtest.CrashesBefore(faultfs.Rename, disk, []float64{0, 1}, func(fsys vfs.FS) {
		d.fs = fsys
		d.runCleaner()
	})
}

func (d *lossDir) runCleaner() {
	log := d.open(lossLog)
	cfg := log.Config()
	cfg.CleanupPolicy, cfg.SegmentBytes = commitlog.CleanupCompact, 200 // too small to merge segments
	log.UpdateConfig(cfg)
	log.UpdateHighWatermark(log.EndOffset())
	c := cleaner.New(cleaner.Options{
		FS: d.fs, Config: cleaner.Config{DedupeBufferBytes: 1 << 20, LoadFactor: 0.9}, Clock: time.Now,
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
		Logs:  func() []cleaner.Partition { return []cleaner.Partition{{Name: d.Partition, Log: log, Dir: "/data"}} },
	})
	if !c.Pass(d.t.Context()) {
		d.t.Fatal("not compacted")
	}
	must.Succeed(d.t, log.Close())
}

func isError(f verify.Finding) bool { return f.Severity == verify.Error }

// In these logs, no batch and no gap inside a segment shows that the cleaner has run.
func TestInterruptedCompactionIsNoError(t *testing.T) {
	for _, keys := range []string{"ab|cb|db|eb|", "a|b|b|b|b|", "acd|bbb|bbb|bbb|"} {
		for _, policy := range []string{"compact", "delete"} {
			d := newLossDir(t, steps{withKeys(keys), withConfig("cleanup.policy", policy)})
			for _, disk := range d.interruptedCompactions() {
				if found := offlinetest.Verify(t, disk, "/data"); slices.ContainsFunc(found, isError) {
					t.Fatalf("%s with the policy %s:\n%s", keys, policy, offlinetest.Texts(found))
				}
			}
		}
	}
}

func TestInterruptedCompactionHidesNoLaterLoss(t *testing.T) {
	d := newLossDir(t, steps{withKeys("ab|cb|db|eb|"), compacted})
	log := d.open(lossLog)
	must.Succeed(t, log.Seals().Invalidate(6)) // its verification record would prove the loss
	must.Succeed(t, log.Close())
	checked := 0
	for _, d.fs = range d.interruptedCompactions() {
		if must.Value(verification.CompactedTo(d.fs, lossLog)) != 4 {
			continue
		}
		checked++
		without(6)(d)
		found := d.verifyFinds()
		if !slices.ContainsFunc(found, func(f verify.Finding) bool { return isLoss(f) && f.Offset == 6 }) {
			t.Fatalf("want a loss from offset 6, got:\n%s", offlinetest.Texts(found))
		}
	}
	if checked == 0 {
		t.Error("no compaction stopped at the second segment")
	}
}

func TestInterruptedCompactionHidesNoGapInALaterSegment(t *testing.T) {
	d := newLossDir(t, steps{withKeys("ab|cb|def|")})
	d.fs = d.interruptedCompactions()[1] // the first segment is about to be replaced
	name := layout.FileName(4, layout.Log)
	data := offlinetest.Read(t, d.fs, lossLog, name)
	batchSize := len(data) / 3
	d.write(lossLog+"/"+name, slices.Delete(data, batchSize, 2*batchSize))
	found := d.verifyFinds()
	if !slices.ContainsFunc(found, func(f verify.Finding) bool { return isLoss(f) && f.Offset == 5 }) {
		t.Errorf("want a loss from offset 5, got:\n%s", offlinetest.Texts(found))
	}
}

func TestRepairKeepsTheProgressOfACompaction(t *testing.T) {
	d := newLossDir(t, steps{withKeys("ab|cb|db|eb|"), compacted})
	disks := d.interruptedCompactions()
	d.fs = disks[len(disks)-1] // only the cleaner's checkpoint is missing
	removeFiles(t, d.fs, lossLog, layout.FileName(6, layout.TimeIndex))
	_, actions, left, err := offlinetest.Repair(t, d.fs, "/data", true)
	must.Succeed(t, err)
	if found := append(left, d.verifyFinds()...); len(actions) == 0 || slices.ContainsFunc(found, isError) {
		t.Errorf("after %d actions:\n%s", len(actions), offlinetest.Texts(found))
	}
}

// Kafka's cleaner leaves no record of its progress, so an unsealed gap has two possible causes.
func TestOnlyAnUnprovenGapMentionsTheCleaner(t *testing.T) {
	for _, sealed := range []bool{true, false} {
		d := newLossDir(t, steps{compacted, extended, entry(cleanerOffsets, 62), without(65)})
		if !sealed {
			withoutSeals(d)
		}
		if text := offlinetest.Texts(d.verifyFinds()); strings.Contains(text, "Kafka was stopped") == sealed {
			t.Errorf("sealed is %t:\n%s", sealed, text)
		}
	}
}
