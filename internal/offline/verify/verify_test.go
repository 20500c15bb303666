package verify_test

import (
	"encoding/binary"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/offline/verify"
	"tidemark/test/golden"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// TestVerifySilent checks every directory that Kafka left intact: after a clean shutdown, and after a kill without
// corruption.
func TestVerifySilent(t *testing.T) {
	n := 0
	for _, c := range golden.Cases(t) {
		tree := golden.Dir0
		if strings.Contains(c.Name, "-intact") {
			tree = golden.Before
		} else if strings.HasPrefix(c.Name, "10-") || !c.Has(tree) {
			continue
		}
		n++
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := offlinetest.Load(t, c, tree)
			before := fsys.String()
			if found := offlinetest.Verify(t, fsys, dir); len(found) > 0 {
				t.Errorf("found in an intact partition:\n%s", offlinetest.Texts(found))
			}
			if fsys.String() != before {
				t.Error("the directory was changed")
			}
		})
	}
	if n < 20 {
		t.Errorf("only %d intact partitions", n)
	}
}

// TestVerifyLogDir checks a whole log directory as Kafka left it.
func TestVerifyLogDir(t *testing.T) {
	dir := golden.Load(t, "13-data").TreePath(t, golden.Data)
	if found := offlinetest.Verify(t, vfs.OS(), dir); len(found) > 0 {
		t.Errorf("found in a whole log directory:\n%s", offlinetest.Texts(found))
	}
}

// named maps each damageName to the expected kind of finding.
var named = map[string]verify.Kind{
	"flip-last-segment": verify.BadChecksum, "flip-middle-segment": verify.BadChecksum,
	"flip-below-recovery-point": verify.BadChecksum, "flip-length-last": verify.BadBatch,
	"garbage-tail": verify.GarbageTail, "garbage-tail-negative-size": verify.GarbageTail,
	"torn-tail": verify.TornTail, "torn-header": verify.TornTail, "zero-tail": verify.ZeroTail,
	"index-zero-last": verify.IndexZeros, "index-zero-filled": verify.IndexZeros, "index-empty": verify.IndexSparse,
	"index-garbage-5": verify.IndexTorn, "index-garbage-8": verify.IndexEntry,
	"index-wrong-position": verify.IndexEntry,
	"missing-index":        verify.IndexMissing, "missing-index-last": verify.IndexMissing,
	"missing-all-indexes": verify.IndexMissing,
	"missing-timeindex":   verify.TimeMissing, "missing-timeindex-last": verify.TimeMissing,
	"timeindex-backwards": verify.TimeEntryWrong, "timeindex-garbage-7": verify.TimeTorn,
	"timeindex-zero-filled": verify.TimeZeros,
	"txnindex-truncated":    verify.TxnTorn, "txnindex-missing": verify.TxnMissing,
	"snapshots-missing": verify.SnapshotMissing, "snapshot-flipped": verify.SnapshotCorrupt,
	"snapshot-truncated": verify.SnapshotCorrupt, "epoch-checkpoint-missing": verify.EpochsMissing,
	"last-log-empty": verify.SegmentEmpty, "last-log-missing": verify.Orphan, "middle-log-missing": verify.OffsetGap,
	"orphan-index": verify.Orphan, "leftover-deleted-cleaned": verify.Leftover, "leftover-swap": verify.Leftover,
	"leftover-swap-and-cleaned": verify.Leftover, "leftover-swap-index-only": verify.Leftover,
	"leftover-swap-merged": verify.Leftover, "strange-files": verify.Strange,
}

// TestVerifyFindsCorruption checks that each corrupt golden directory gets the right kind of finding.
func TestVerifyFindsCorruption(t *testing.T) {
	for _, c := range golden.Cases(t, "10-") {
		want, ok := named[offlinetest.CorruptionName(c)]
		if !ok {
			if !strings.HasPrefix(offlinetest.CorruptionName(c), "intact") {
				t.Errorf("%s: no kind is expected for this damage", c.Name)
			}
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := offlinetest.Load(t, c, golden.Before)
			found := offlinetest.Verify(t, fsys, dir)
			if !slices.ContainsFunc(found, func(f verify.Finding) bool { return f.Kind == want }) {
				t.Errorf("no %s among\n%s", want, offlinetest.Texts(found))
			}
			for _, f := range found {
				if f.Breaks == "" || f.Repair == "" || f.What == "" || !strings.HasPrefix(f.File, dir) {
					t.Errorf("incomplete: %+v", f)
				}
			}
		})
	}
}

// TestVerifyInUse holds the lock of the log directory. An append in progress must not be a finding.
func TestVerifyInUse(t *testing.T) {
	for _, name := range []string{"10-crash-torn-tail", "10-crash-zero-tail", "10-crash-torn-header"} {
		c := golden.Load(t, name)
		fsys, dir := offlinetest.Load(t, c, golden.Before)
		lock, err := fsys.Lock("/data/.lock")
		if err != nil {
			t.Fatal(err)
		}
		if found := offlinetest.Verify(t, fsys, dir); len(found) > 0 {
			t.Errorf("%s in use:\n%s", name, offlinetest.Texts(found))
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
		if found := offlinetest.Verify(t, fsys, dir); len(found) == 0 {
			t.Errorf("%s not in use: nothing found", name)
		}
	}
}

// TestVerifyGeneratedCorruption corrupts each file of a small directory. Every change must be found or be harmless.
func TestVerifyGeneratedCorruption(t *testing.T) {
	c := golden.Load(t, "10-clean-intact")
	base, dir := offlinetest.Load(t, c, golden.Before)
	tried, least := 0, trial.Count(500, 125)
	offlinetest.EachChange(t, base, dir, 8, 1, func(fsys vfs.FS, file, what string, changed []byte) {
		tried++
		if found := offlinetest.Verify(t, fsys, dir); len(found) == 0 && !harmless(t, fsys, dir, file, changed) {
			t.Errorf("%s, %s: not found", file, what)
		}
	})
	if tried < least {
		t.Errorf("only %d changes tried", tried)
	}
}

// harmless reports whether a changed file still gives correct lookups, or cannot be checked offline.
func harmless(t *testing.T, fsys vfs.FS, dir, name string, data []byte) bool {
	log, err := vfs.ReadFile(fsys, filepath.Join(dir, strings.Split(name, ".")[0]+".log"))
	base, _ := strconv.ParseInt(strings.Split(name, ".")[0], 10, 64)
	switch {
	case name == "partition.metadata":
		return true // the id of a topic: only the cluster knows it
	case name == "leader-epoch-checkpoint":
		return strings.HasPrefix(string(data), "0\n2\n0 0\n") // the second epoch begins at the end of the log
	case err != nil:
		t.Fatal(err)
	case strings.HasSuffix(name, ".index"):
		return goodOffsets(data, log, base)
	case strings.HasSuffix(name, ".timeindex"):
		return goodTimes(data, log, base)
	}
	return false
}

// goodOffsets checks that the entries rise, and that the batch at each position ends at or before the entry's offset.
func goodOffsets(data, log []byte, base int64) bool {
	last := map[int64]int64{}
	for _, b := range offlinetest.Batches(log) {
		last[b.Pos] = b.Header.LastOffset
	}
	prev, prevPos := int64(-1), int64(-1)
	for ; len(data) >= 8; data = data[8:] {
		offset, pos := base+int64(binary.BigEndian.Uint32(data)), int64(binary.BigEndian.Uint32(data[4:]))
		end, ok := last[pos]
		if !ok || end > offset || offset <= prev || pos <= prevPos {
			return false
		}
		prev, prevPos = offset, pos
	}
	return len(data) == 0
}

// goodTimes checks that each entry names the first batch with its timestamp, and that the last entry has the largest
// timestamp.
func goodTimes(data, log []byte, base int64) bool {
	all, prev := offlinetest.Batches(log), int64(-1)
	for ; len(data) >= 12; data = data[12:] {
		ts, offset := int64(binary.BigEndian.Uint64(data)), base+int64(binary.BigEndian.Uint32(data[8:]))
		for _, b := range all {
			if b.Header.LastOffset < offset && b.Header.MaxTimestamp >= ts ||
				b.Header.BaseOffset <= offset && offset <= b.Header.LastOffset && b.Header.MaxTimestamp != ts {
				return false
			}
		}
		if ts <= prev {
			return false
		}
		prev = ts
	}
	for _, b := range all {
		if b.Header.MaxTimestamp > prev {
			return false
		}
	}
	return len(data) == 0
}

// trimmedLate simulates a broker that trims an index at a roll: Stat still returns the old length.
type trimmedLate struct {
	vfs.FS
	name string
	left int // how many opens are affected
}

func (c *trimmedLate) Open(name string) (vfs.File, error) {
	f, err := c.FS.Open(name)
	if err == nil && name == c.name && c.left > 0 {
		c.left--
		return longer{f}, nil
	}
	return f, err
}

type longer struct{ vfs.File }

func (l longer) Stat() (fs.FileInfo, error) {
	info, err := l.File.Stat()
	return longerInfo{info}, err
}

type longerInfo struct{ fs.FileInfo }

func (l longerInfo) Size() int64 { return l.FileInfo.Size() + 800 }

// TestVerifyDuringRoll trims an index between Stat and the read.
func TestVerifyDuringRoll(t *testing.T) {
	base, dir := offlinetest.Load(t, golden.Load(t, "10-clean-intact"), golden.Before)
	fsys := &trimmedLate{FS: base, name: filepath.Join(dir, "00000000000000000078.index"), left: 1}
	if found := offlinetest.Verify(t, fsys, dir); len(found) > 0 || fsys.left > 0 {
		t.Errorf("found:\n%s", offlinetest.Texts(found))
	}
}
