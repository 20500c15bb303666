package repair_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/test/golden"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// unrepairable lists the cases that repair cannot fix, with the findings that must remain. Removing the evidence of
// missing records would make a copy look intact.
var unrepairable = map[string][]verify.Kind{
	"middle-log-missing": {verify.OffsetGap, verify.Orphan}, "last-log-missing": {verify.Orphan},
	"last-log-empty": {verify.SegmentEmpty},
	"leftover-swap":  {verify.Leftover}, "leftover-swap-and-cleaned": {verify.Leftover},
	"leftover-swap-index-only": {verify.Leftover}, "leftover-swap-merged": {verify.Leftover},
}

// restored lists the cases in which repair restores the original files byte for byte.
var restored = []string{
	"flip-last-segment", "flip-middle-segment", "flip-below-recovery-point", "flip-length-last",
	"garbage-tail", "garbage-tail-negative-size", "zero-tail", "index-zero-last", "index-zero-filled", "index-empty",
	"index-garbage-5", "index-garbage-8", "index-wrong-position", "missing-index", "missing-timeindex",
	"timeindex-backwards",
	"timeindex-garbage-7", "timeindex-zero-filled", "txnindex-truncated", "snapshot-flipped", "snapshot-truncated",
	"missing-index-last", "missing-timeindex-last", "txnindex-missing", "snapshots-missing", "missing-all-indexes",
	"epoch-checkpoint-missing",
}

// TestRepairGolden repairs every corrupt golden directory. The dry run must change nothing, no repairable finding may
// remain, and where possible the files must equal the originals.
func TestRepairGolden(t *testing.T) {
	for _, c := range golden.Cases(t, "10-") {
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := offlinetest.Load(t, c, golden.Before)
			before := fsys.String()
			found := offlinetest.Verify(t, fsys, dir)
			_, planned, _, err := offlinetest.Repair(t, fsys, dir, false)
			if err != nil {
				t.Fatal(err)
			}
			if fsys.String() != before {
				t.Fatal("the dry run changed the directory")
			}
			_, done, left, err := offlinetest.Repair(t, fsys, dir, true)
			if err != nil {
				t.Fatal(err)
			}
			if len(done) != len(planned) {
				t.Errorf("%d actions planned, %d made", len(planned), len(done))
			}
			left = slices.DeleteFunc(left, func(f verify.Finding) bool {
				return f.Severity == verify.Note || slices.Contains(unrepairable[offlinetest.CorruptionName(c)], f.Kind)
			})
			if len(left) > 0 {
				t.Errorf("left of\n%s is\n%s", offlinetest.Texts(found), offlinetest.Texts(left))
			}
			if slices.Contains(restored, offlinetest.CorruptionName(c)) {
				sameAsIntact(t, c, fsys, dir)
			}
		})
	}
}

// sameAsIntact compares the files with the intact directory. It ignores the preallocated space in the last segment's
// indexes.
func sameAsIntact(t *testing.T, c golden.Case, fsys vfs.FS, dir string) {
	t.Helper()
	intact := golden.Load(t, "10-crash-intact")
	if strings.HasPrefix(c.Name, "10-clean-") {
		intact = golden.Load(t, "10-clean-intact")
	}
	want, wantDir := offlinetest.Load(t, intact, golden.Before)
	entries, err := want.ReadDir(wantDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() == "partition.metadata" ||
			e.Name() == "00000000000000000166.snapshot" && strings.Contains(c.Name, "snapshots") {
			continue
		}
		a, err := vfs.ReadFile(want, filepath.Join(wantDir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		b, err := vfs.ReadFile(fsys, filepath.Join(dir, e.Name()))
		if err != nil {
			t.Error(err)
			continue
		}
		if strings.HasPrefix(e.Name(), "00000000000000000159.") && strings.HasSuffix(e.Name(), "index") {
			a, b = []byte(strings.TrimRight(string(a), "\x00")), []byte(strings.TrimRight(string(b), "\x00"))
			a = a[:min(len(a), len(b))]
			b = b[:len(a)]
		}
		if string(a) != string(b) {
			t.Errorf("%s: %d bytes differ from the %d of the intact directory:\n%x\n%x", e.Name(), len(b), len(a), b, a)
		}
	}
}

// TestLookupsAfterRepair repairs directories that have lost no records, and compares lookups with Kafka's results for
// the intact directory.
func TestLookupsAfterRepair(t *testing.T) {
	for _, c := range golden.Cases(t, "10-crash-", "10-clean-") {
		if !slices.Contains(restored, offlinetest.CorruptionName(c)) {
			continue
		}
		fsys, dir := offlinetest.Load(t, c, golden.Before)
		if _, _, _, err := offlinetest.Repair(t, fsys, dir, true); err != nil {
			t.Fatal(err)
		}
		intact := golden.Load(t, "10-crash-intact")
		if strings.HasPrefix(c.Name, "10-clean-") {
			intact = golden.Load(t, "10-clean-intact")
		}
		log, err := commitlog.Open(commitlog.Options{
			FS: fsys, Dir: dir, Topic: c.Info.Topic, Config: commitlog.DefaultConfig(),
			LastRun: recovery.LastRun{Clean: true},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range intact.ListOffsets(t) {
			if q.Query < 0 || q.Isolation != 0 {
				continue
			}
			found, ok, err := log.OffsetForTime(q.Query, log.EndOffset(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				found = commitlog.TimestampOffset{Timestamp: -1, Offset: -1, LeaderEpoch: -1}
			}
			if found.Offset != q.Offset || found.Timestamp != q.Timestamp {
				t.Errorf("%s: time %d gives %+v, Kafka says offset %d, time %d", c.Name, q.Query, found, q.Offset, q.Timestamp)
			}
		}
		if err := log.Abandon(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRepairGenerated repairs generated corruption. The repair must not fail or leave errors, and a second repair must
// have nothing to do.
func TestRepairGenerated(t *testing.T) {
	c := golden.Load(t, "10-clean-intact")
	base, dir := offlinetest.Load(t, c, golden.Before)
	offlinetest.EachChange(t, base, dir, 9, 12, func(fsys vfs.FS, file, what string, _ []byte) {
		found := offlinetest.Verify(t, fsys, dir)
		if _, _, _, err := offlinetest.Repair(t, fsys, dir, true); err != nil {
			t.Fatalf("%s, %s: %v", file, what, err)
		}
		_, again, left, err := offlinetest.Repair(t, fsys, dir, true)
		if err != nil {
			t.Fatalf("%s, %s: %v", file, what, err)
		}
		if len(again) > 0 {
			t.Errorf("%s, %s: a second repair still has to do %s: %s\nfound:\n%sleft:\n%s", file, what, again[0].File,
				again[0].What, offlinetest.Texts(found), offlinetest.Texts(left))
		}
		for _, f := range left {
			if f.Severity == verify.Error && f.Kind != verify.MetadataWrong {
				t.Errorf("%s, %s: left:\n%s\nof\n%s", file, what, offlinetest.Texts(left), offlinetest.Texts(found))
			}
		}
	})
}

// TestRepairInUse rejects a directory in use, and one on a full disk, before anything is changed.
func TestRepairInUse(t *testing.T) {
	c := golden.Load(t, "10-crash-flip-middle-segment")
	fsys, dir := offlinetest.Load(t, c, golden.Before)
	before := fsys.String()
	lock, err := fsys.Lock("/data/.lock")
	if err != nil {
		t.Fatal(err)
	}
	locked := fsys.String()
	if _, _, _, err := offlinetest.Repair(t, fsys, dir, true); !errors.Is(err, repair.ErrInUse) {
		t.Errorf("in use: %v", err)
	}
	if fsys.String() != locked || before == locked {
		t.Error("the directory was changed")
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	var full *repair.SpaceError
	if _, _, _, err := offlinetest.Repair(t, fullDisk{fsys}, dir, true); !errors.As(err, &full) || full.Need == 0 {
		t.Errorf("full disk: %v", err)
	}
	if fsys.String() != locked {
		t.Error("the directory on the full disk was changed")
	}
}

// TestRepairLogDir repairs a partition in a cleanly closed log directory. The repair's own lock must not make the
// directory look in use, and zeros after the index entries count as corruption there.
func TestRepairLogDir(t *testing.T) {
	tails := []string{"10-crash-garbage-tail", "10-crash-zero-tail", "10-crash-torn-tail", "10-crash-flip-length"}
	for _, c := range golden.Cases(t, tails...) {
		fsys, dir := offlinetest.Load(t, c, golden.Before)
		for _, name := range []string{checkpoint.CleanShutdownFile, checkpoint.RecoveryPointFile} {
			if err := vfs.WriteFileAtomic(fsys, "/data/"+name, nil); err != nil {
				t.Fatal(err)
			}
		}
		sealsFile := filepath.Join(dir, verification.File)
		if err := vfs.WriteFileAtomic(fsys, sealsFile, []byte("of segments as they were")); err != nil {
			t.Fatal(err)
		}
		summary, actions, left, err := offlinetest.Repair(t, fsys, dir, true)
		if err != nil || summary.Left > 0 || len(actions) < 4 {
			t.Errorf("%s: %v, %d actions, left:\n%s", c.Name, err, len(actions), offlinetest.Texts(left))
		}
		if _, err := fsys.Stat(sealsFile); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: seals of the old segments are still there: %v", c.Name, err)
		}
		if found := offlinetest.Verify(t, fsys, "/data"); len(found) > 0 {
			t.Errorf("%s: found afterwards:\n%s", c.Name, offlinetest.Texts(found))
		}
	}
}

// fullDisk has a megabyte left.
type fullDisk struct{ vfs.FS }

func (fullDisk) FreeBytes(string) (int64, bool, error) { return 1 << 20, true, nil }

// TestRepairInterrupted fails each I/O call of a repair in turn and then drops unsynced data. A second repair must
// reach the same result, with every byte still in the log or in a cut file.
func TestRepairInterrupted(t *testing.T) {
	step := int64(trial.Count(1, 23))
	for _, name := range []string{"10-crash-flip-length-last", "10-crash-torn-tail"} {
		c := golden.Load(t, name)
		base, dir := offlinetest.Load(t, c, golden.Before)
		if name == "10-crash-torn-tail" { // also a batch in the middle that cannot be restored
			log := filepath.Join(dir, "00000000000000000078.log")
			data, err := vfs.ReadFile(base, log)
			if err != nil {
				t.Fatal(err)
			}
			copy(data[1399+70:], "damage in many bytes")
			offlinetest.Replace(t, base, log, data)
			base.SyncAll()
		}
		rng := rand.New(rand.NewPCG(3, 3))
		want := repaired(t, base.CrashClone(rng, 1), dir)
		for n := int64(1); ; n += step {
			disk := base.CrashClone(rng, 1)
			fault := &faultfs.Nth{N: n, Sticky: true}
			if _, _, _, err := offlinetest.Repair(t, faultfs.Wrap(disk, fault), dir, true); err == nil {
				if n < 20 {
					t.Errorf("%s: only %d calls", name, n)
				}
				break
			}
			after := disk.CrashClone(rng, 0.5)
			if got := repaired(t, after, dir); got != want {
				t.Fatalf("%s, call %d failed: the repair comes to another end:\n%s\nwanted\n%s", name, n, got, want)
			}
		}
	}
}

// repaired repairs a directory and returns the names, sizes and hashes of its files.
func repaired(t *testing.T, fsys *vfs.Mem, dir string) string {
	t.Helper()
	_, _, left, err := offlinetest.Repair(t, fsys, dir, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range left {
		if f.Severity == verify.Error {
			t.Fatalf("left:\n%s\n%s", offlinetest.Texts(left), fsys.String())
		}
	}
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		data, err := vfs.ReadFile(fsys, filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		out.WriteString(e.Name() + " " + offlinetest.Hash(data) + "\n")
	}
	return out.String()
}
