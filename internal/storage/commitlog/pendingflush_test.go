package commitlog

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// openQueued opens the log with a queue for what is done in the background, and counts the syncs.
func openQueued(t *testing.T, w *testLog, many int) (queue *[]func(), syncs, whole *int) {
	t.Helper()
	queue, syncs, whole = new([]func()), new(int), new(int)
	var mu sync.Mutex // several files are synced at a time; who reads the counts waits for all of them
	w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		switch op {
		case faultfs.Sync, faultfs.SyncDir:
			*syncs++
		case faultfs.SyncAll:
			*whole++
		}
		return nil
	}))
	w.many = many
	syncAll, err := w.syncAll()
	must.Succeed(t, err)
	w.log, err = Open(Options{
		FS: w.fs, Dir: testDir, Topic: "t", Config: w.cfg, Clock: w.clock, SyncAll: syncAll, SyncAllMinFiles: many,
		Files: filecache.New(w.fs, 4), Pages: index.NewCache(64 << 10),
		Background: func(task func()) { *queue = append(*queue, task) },
		After:      func(_ time.Duration, task func()) { w.later = append(w.later, task) },
		LastRun:    recovery.LastRun{Clean: true},
	})
	must.Succeed(t, err)
	return queue, syncs, whole
}

func rollTimes(t *testing.T, w *testLog, n int) {
	t.Helper()
	for range n {
		_, err := w.append(record.None, -1, []row{{ts: 1000, value: "v"}})
		must.Succeed(t, err)
		must.Succeed(t, w.log.Roll())
	}
}

// TestRollsAreMadeDurableTogether: many rolls are one task of the background, which syncs the file system once.
func TestRollsAreMadeDurableTogether(t *testing.T) {
	w := newTestLog(t, smallConfig())
	queue, syncs, whole := openQueued(t, w, 8)
	rollTimes(t, w, 20)
	if len(*queue) != 1 || w.log.RecoveryPoint() != 0 {
		t.Fatalf("%d tasks, recovery point %d, want 1 and 0", len(*queue), w.log.RecoveryPoint())
	}
	*syncs = 0
	(*queue)[0]()
	if w.log.RecoveryPoint() != 20 || *whole == 0 || *syncs > 4 {
		t.Errorf("recovery point %d after %d syncs of all and %d others, want 20, some, 4 at most",
			w.log.RecoveryPoint(), *whole, *syncs)
	}
	if n, _ := scrub.CountVerified(w.log); n < 20 {
		t.Errorf("%d segments are proven, want 20", n)
	}
	rollTimes(t, w, 1)
	if len(*queue) != 2 {
		t.Errorf("a roll after the task has %d tasks, want 2", len(*queue))
	}
	must.Succeed(t, w.log.Close())
}

// TestCloseMakesRollsDurable: a stop comes before the background's turn, which then finds nothing to do.
func TestCloseMakesRollsDurable(t *testing.T) {
	w := newTestLog(t, smallConfig())
	queue, _, _ := openQueued(t, w, 0)
	rollTimes(t, w, 5)
	must.Succeed(t, w.log.Close())
	if w.log.RecoveryPoint() != 5 {
		t.Errorf("recovery point %d, want 5", w.log.RecoveryPoint())
	}
	(*queue)[0]()
	stored, err := verification.Read(w.mem, testDir)
	must.Succeed(t, err)
	if len(stored) != 5 {
		t.Errorf("%d seals, want 5", len(stored))
	}
}

// TestDeletedSegmentsAreRemovedAtAPace: no step removes many files.
func TestDeletedSegmentsAreRemovedAtAPace(t *testing.T) {
	w := newTestLog(t, smallConfig())
	w.cfg.RetentionMs = 1000
	queue, _, _ := openQueued(t, w, 8)
	const n = 3*deletedfiles.GroupSize + 1
	rollTimes(t, w, n)
	(*queue)[0]()
	w.log.UpdateHighWatermark(w.log.EndOffset())
	got, err := w.log.DeleteOldSegments(time.UnixMilli(10_000))
	must.Succeed(t, err)
	if got != n {
		t.Fatalf("%d deleted, want %d", got, n)
	}
	deleted := func() (count int) {
		for name := range files(t, w.mem, testDir) {
			if strings.HasSuffix(name, layout.Log+segment.DeletedSuffix) {
				count++
			}
		}
		return count
	}
	steps, before := 0, deleted()
	if before != n {
		t.Fatalf("%d logs wait for their removal, want %d", before, n)
	}
	for len(w.later) > 0 {
		task := w.later[0]
		w.later = w.later[1:]
		task()
		if now := deleted(); before-now > deletedfiles.GroupSize {
			t.Fatalf("%d segments were removed at once", before-now)
		} else {
			before = now
		}
		steps++
	}
	if before != 0 || steps < 4 {
		t.Errorf("%d logs are left after %d steps, want 0 after 4 or more", before, steps)
	}
	must.Succeed(t, w.log.Close())
}

// Deleting a partition or cancelling its move closes the log and then renames its directory.
func TestClosingWaitsForSeal(t *testing.T) {
	for name, closeLog := range map[string]func(*Log) error{"Abandon": (*Log).Abandon, "Close": (*Log).Close} {
		t.Run(name, func(t *testing.T) {
			w := newTestLog(t, smallConfig())
			renamed := make(chan error, 1)
			var armed atomic.Bool
			w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, name string) error {
				if op == faultfs.Open && strings.HasSuffix(name, verification.File) && armed.CompareAndSwap(true, false) {
					go func() { renamed <- errors.Join(closeLog(w.log), w.mem.Rename(testDir, testDir+"-delete")) }()
					time.Sleep(50 * time.Millisecond)
				}
				return nil
			}))
			must.Succeed(t, w.open())
			armed.Store(true)
			rollTimes(t, w, 1)
			w.tick()
			if armed.Load() {
				t.Fatal("no seal was written")
			}
			must.Succeed(t, <-renamed)
			stored, err := verification.Read(w.mem, testDir+"-delete")
			must.Succeed(t, err)
			if len(stored) != 1 {
				t.Errorf("%d seals, want 1", len(stored))
			}
		})
	}
}
