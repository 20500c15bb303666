package commitlog

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// wantCutsAfterRetention runs retention, and expects a number of cut-* files.
func (r *replicaLog) wantCutsAfterRetention(want int) {
	r.t.Helper()
	must.Value(r.log.DeleteOldSegments(r.clock()))
	cuts := slices.DeleteFunc(slices.Sorted(maps.Keys(files(r.t, r.mem, testDir))), func(name string) bool {
		return !strings.HasPrefix(name, "cut-")
	})
	if len(cuts) != want {
		r.t.Errorf("with the offsets %d to %d, the files %v remain, want %d", r.log.StartOffset(), r.log.EndOffset(), cuts,
			want)
	}
}

// withCutFiles has cut the offsets 10 and 11 from one segment, and the next segment with the offsets 12 to 14.
func withCutFiles(t *testing.T) *replicaLog {
	r := stoppedReplica(t).opened()
	r.configure(func(c *Config) { c.RetentionMs = -1 })
	must.Succeed(t, r.log.SetStartOffset(1))
	r.wantCutsAfterRetention(0)
	must.Succeed(t, r.log.TruncateReplica(10, true))
	return r
}

func TestCutFileIsDeletedOnceTheLogStartOffsetHasPassedIt(t *testing.T) {
	r := withCutFiles(t)
	must.Succeed(t, r.fetchTo(17))
	for start, want := range []int{9: 2, 10: 2, 11: 2, 12: 1, 13: 1, 14: 1, 15: 0}[9:] {
		must.Succeed(t, r.log.SetStartOffset(int64(9+start)))
		r.wantCutsAfterRetention(want)
	}
}

func TestCutFileAboveTheLogEndObeysRetentionTime(t *testing.T) {
	r := withCutFiles(t)
	must.Succeed(t, r.log.SetStartOffset(10))
	r.wantCutsAfterRetention(2)
	r.nowMs = max(r.nowMs, t0, 1_700_000_000_100)
	for name := range files(t, r.mem, testDir) {
		must.Succeed(t, r.mem.Chtimes(testDir+"/"+name, r.clock()))
	}
	must.Succeed(t, r.close())
	r.opened().configure(func(c *Config) { c.RetentionMs = time.Hour.Milliseconds() })
	r.wantCutsAfterRetention(2)
	r.nowMs += 2 * time.Hour.Milliseconds()
	r.configure(func(c *Config) { c.CleanupPolicy = CleanupCompact })
	r.wantCutsAfterRetention(2)
	r.configure(func(c *Config) { c.CleanupPolicy = CleanupDelete })
	r.wantCutsAfterRetention(0)
}

func TestCutFileWithCorruptBytes(t *testing.T) {
	garbage := []byte(strings.Repeat("?", 100))
	for passedAt, content := range map[int64][]byte{8: garbage, 11: slices.Concat(garbage, leaderBatch(t, 10))} {
		r := stoppedReplica(t)
		r.cfg.RetentionMs = -1
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, testDir+"/"+segment.CutName(4, 70), content))
		must.Succeed(t, r.opened().log.SetStartOffset(passedAt-1))
		r.wantCutsAfterRetention(1)
		must.Succeed(t, r.log.SetStartOffset(passedAt))
		r.wantCutsAfterRetention(0)
	}
}

// The files are the only copy of the log, and the checkpoint entry may be wrong.
func TestCutFilesOfALogThatEndsBeforeItsStartOffsetStay(t *testing.T) {
	r := stoppedReplica(t)
	r.replicated, r.start, r.cfg.RetentionMs = false, 99, -1
	r.opened().wantCutsAfterRetention(4)
}

func TestLocalRetentionKeepsCutFiles(t *testing.T) {
	r := withCutFiles(t)
	must.Succeed(t, r.fetchTo(17))
	r.log.o.Tier = &uploads{copies: []keptUpload{{next: 16}}}
	r.configure(func(c *Config) { c.RemoteStorageEnable, c.LocalRetentionBytes = true, 0 })
	r.wantCutsAfterRetention(2)
	if got := r.log.LocalStartOffset(); got != 16 {
		t.Fatalf("the local segments begin at offset %d", got)
	}
	must.Succeed(t, r.log.SetStartOffset(15))
	r.wantCutsAfterRetention(0)
}
