package inspect_test

import (
	"encoding/binary"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/offline/inspect"
	"tidemark/test/golden"
	"tidemark/vfs"
)

// TestVerifySilent checks every folder that Kafka left whole: after a clean stop, and after a kill without damage.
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
			fsys, dir := load(t, c, tree)
			before := fsys.String()
			if found := verify(t, fsys, dir); len(found) > 0 {
				t.Errorf("found in a whole folder:\n%s", texts(found))
			}
			if fsys.String() != before {
				t.Error("the folder was changed")
			}
		})
	}
	if n < 20 {
		t.Errorf("only %d whole folders", n)
	}
}

// TestVerifyLogDir checks a whole log directory as Kafka left it.
func TestVerifyLogDir(t *testing.T) {
	dir := golden.Load(t, "13-data").TreePath(t, golden.Data)
	if found := verify(t, vfs.OS(), dir); len(found) > 0 {
		t.Errorf("found in a whole log directory:\n%s", texts(found))
	}
}

// named maps each damageName to the expected kind of finding.
var named = map[string]inspect.Kind{
	"flip-last-segment": inspect.BadChecksum, "flip-middle-segment": inspect.BadChecksum,
	"flip-below-recovery-point": inspect.BadChecksum, "flip-length-last": inspect.BadBatch,
	"garbage-tail": inspect.GarbageTail, "garbage-tail-negative-size": inspect.GarbageTail,
	"torn-tail": inspect.TornTail, "torn-header": inspect.TornTail, "zero-tail": inspect.ZeroTail,
	"index-zero-last": inspect.IndexZeros, "index-zero-filled": inspect.IndexZeros, "index-empty": inspect.IndexSparse,
	"index-garbage-5": inspect.IndexTorn, "index-garbage-8": inspect.IndexEntry,
	"index-wrong-position": inspect.IndexEntry,
	"missing-index":        inspect.IndexMissing, "missing-index-last": inspect.IndexMissing,
	"missing-all-indexes": inspect.IndexMissing,
	"missing-timeindex":   inspect.TimeMissing, "missing-timeindex-last": inspect.TimeMissing,
	"timeindex-backwards": inspect.TimeEntryWrong, "timeindex-garbage-7": inspect.TimeTorn,
	"timeindex-zero-filled": inspect.TimeZeros,
	"txnindex-truncated":    inspect.TxnTorn, "txnindex-missing": inspect.TxnMissing,
	"snapshots-missing": inspect.SnapshotMissing, "snapshot-flipped": inspect.SnapshotCorrupt,
	"snapshot-truncated": inspect.SnapshotCorrupt, "epoch-checkpoint-missing": inspect.EpochsMissing,
	"last-log-empty": inspect.SegmentEmpty, "last-log-missing": inspect.Orphan, "middle-log-missing": inspect.OffsetGap,
	"orphan-index": inspect.Orphan, "leftover-deleted-cleaned": inspect.Leftover, "leftover-swap": inspect.Leftover,
	"leftover-swap-and-cleaned": inspect.Leftover, "leftover-swap-index-only": inspect.Leftover,
	"leftover-swap-merged": inspect.Leftover, "strange-files": inspect.Strange,
}

// damageName is a 10-* case's name without "10-crash-" or "10-clean-".
func damageName(c golden.Case) string {
	return strings.TrimPrefix(strings.TrimPrefix(c.Name, "10-crash-"), "10-clean-")
}

// TestVerifyFindsDamage checks that each damaged golden folder gets the right kind of finding.
func TestVerifyFindsDamage(t *testing.T) {
	for _, c := range golden.Cases(t, "10-") {
		want, ok := named[damageName(c)]
		if !ok {
			if !strings.HasPrefix(damageName(c), "intact") {
				t.Errorf("%s: no kind is expected for this damage", c.Name)
			}
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := load(t, c, golden.Before)
			found := verify(t, fsys, dir)
			if !slices.ContainsFunc(found, func(f inspect.Finding) bool { return f.Kind == want }) {
				t.Errorf("no %s among\n%s", want, texts(found))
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
		fsys, dir := load(t, c, golden.Before)
		lock, err := fsys.Lock("/data/.lock")
		if err != nil {
			t.Fatal(err)
		}
		if found := verify(t, fsys, dir); len(found) > 0 {
			t.Errorf("%s in use:\n%s", name, texts(found))
		}
		if err := lock.Close(); err != nil {
			t.Fatal(err)
		}
		if found := verify(t, fsys, dir); len(found) == 0 {
			t.Errorf("%s not in use: nothing found", name)
		}
	}
}

// TestVerifyGeneratedDamage damages each file of a small folder. Every change must be found or be harmless.
func TestVerifyGeneratedDamage(t *testing.T) {
	c := golden.Load(t, "10-clean-intact")
	base, dir := load(t, c, golden.Before)
	tried, least := 0, 500
	if testing.Short() {
		least = 125
	}
	eachChange(t, base, dir, 8, 1, func(fsys vfs.FS, file, what string, changed []byte) {
		tried++
		if found := verify(t, fsys, dir); len(found) == 0 && !harmless(t, fsys, dir, file, changed) {
			t.Errorf("%s, %s: not found", file, what)
		}
	})
	if tried < least {
		t.Errorf("only %d changes tried", tried)
	}
}

// harmless reports whether a changed file still gives correct look-ups, or cannot be checked offline.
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
	for _, b := range batches(log) {
		last[b.pos] = b.h.LastOffset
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
	all, prev := batches(log), int64(-1)
	for ; len(data) >= 12; data = data[12:] {
		ts, offset := int64(binary.BigEndian.Uint64(data)), base+int64(binary.BigEndian.Uint32(data[8:]))
		for _, b := range all {
			if b.h.LastOffset < offset && b.h.MaxTimestamp >= ts ||
				b.h.BaseOffset <= offset && offset <= b.h.LastOffset && b.h.MaxTimestamp != ts {
				return false
			}
		}
		if ts <= prev {
			return false
		}
		prev = ts
	}
	for _, b := range all {
		if b.h.MaxTimestamp > prev {
			return false
		}
	}
	return len(data) == 0
}

// cutLate simulates a broker that trims an index at a roll: Stat still returns the old length.
type cutLate struct {
	vfs.FS
	name string
	left int // how many opens are affected
}

func (c *cutLate) Open(name string) (vfs.File, error) {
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

// TestVerifyBesideRoll trims an index between Stat and the read.
func TestVerifyBesideRoll(t *testing.T) {
	base, dir := load(t, golden.Load(t, "10-clean-intact"), golden.Before)
	fsys := &cutLate{FS: base, name: filepath.Join(dir, "00000000000000000078.index"), left: 1}
	if found := verify(t, fsys, dir); len(found) > 0 || fsys.left > 0 {
		t.Errorf("found:\n%s", texts(found))
	}
}
