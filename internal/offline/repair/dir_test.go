package repair_test

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// TestTopicIDs removes, corrupts and swaps a topic id. Kafka then treats the directory as a stray, fails to open it, or
// serves nothing. Repair fixes the first two cases from the metadata log.
func TestTopicIDs(t *testing.T) {
	name := "/data/t-a-1/partition.metadata"
	for what, content := range map[string]string{"missing": "", "spoiled": "version: 0\ntopic_id: ?", "another": "t-b-0"} {
		t.Run(what, func(t *testing.T) {
			fsys := offlinetest.LoadData(t)
			want, err := vfs.ReadFile(fsys, name)
			if err != nil {
				t.Fatal(err)
			}
			switch what {
			case "missing":
				err = fsys.Remove(name)
			case "spoiled":
				err = vfs.WriteFileAtomic(fsys, name, []byte(content))
			default:
				var other []byte
				if other, err = vfs.ReadFile(fsys, "/data/"+content+"/partition.metadata"); err == nil {
					err = vfs.WriteFileAtomic(fsys, name, other)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
			kind := verify.MetadataWrong
			if what == "another" {
				kind = verify.NotAssigned
			}
			if found := offlinetest.Verify(t, fsys, "/data"); len(found) != 1 || !offlinetest.HasFinding(found, kind, name) {
				t.Errorf("found:\n%s", offlinetest.Texts(found))
			}
			summary, _, left, err := offlinetest.Repair(t, fsys, "/data", true)
			if err != nil {
				t.Fatal(err)
			}
			now, _ := vfs.ReadFile(fsys, name)
			if what == "another" {
				if summary.Actions > 0 || summary.Left != 1 || string(now) == string(want) {
					t.Errorf("the id of another topic was replaced: %+v", summary)
				}
			} else if len(left) > 0 || string(now) != string(want) {
				t.Errorf("%q is not %q; left:\n%s", now, want, offlinetest.Texts(left))
			}
		})
	}
}

// TestUnassignedDir adds a directory of an unknown topic. It can be reported only if there is a metadata log.
func TestUnassignedDir(t *testing.T) {
	fsys := offlinetest.LoadData(t)
	if err := fsys.Rename("/data/t-b-1", "/data/ghost-1"); err != nil {
		t.Fatal(err)
	}
	missing := func(f verify.Finding) bool { return f.Kind == verify.PartitionMissing && f.File == "/data/t-b-1" }
	if found := offlinetest.Verify(t, fsys, "/data"); len(found) != 2 || !slices.ContainsFunc(found, missing) ||
		!offlinetest.HasFinding(found, verify.NotAssigned, "/data/ghost-1/partition.metadata") {
		t.Errorf("found:\n%s", offlinetest.Texts(found))
	}
	if err := fsys.RemoveAll("/data/__cluster_metadata-0"); err != nil {
		t.Fatal(err)
	}
	if found := slices.DeleteFunc(offlinetest.Verify(t, fsys, "/data"), missing); len(found) != 0 {
		t.Errorf("without a metadata log:\n%s", offlinetest.Texts(found))
	}
}

// TestRepairCheckpoints corrupts the checkpoints of a log directory, which stops Kafka from starting. Repair keeps the
// valid lines, except offsets past the end of their log.
func TestRepairCheckpoints(t *testing.T) {
	for name, want := range map[string]checkpoint.Offsets{
		checkpoint.RecoveryPointFile:  {},
		checkpoint.LogStartOffsetFile: {{Topic: "t-a", Partition: 0}: 3, {Topic: "gone", Partition: 0}: 7},
		checkpoint.HighWatermarkFile:  {{Topic: "t-a", Partition: 0}: 3, {Topic: "gone", Partition: 0}: 7},
		checkpoint.CleanerOffsetFile:  {{Topic: "t-a", Partition: 0}: 3, {Topic: "gone", Partition: 0}: 7},
	} {
		fsys, file := offlinetest.LoadData(t), "/data/"+name
		broken := "0\n5\nt-a 0 3\nt-a 1 4000\nt-a zero 5\nt-a 2 -1\nt-b 0 1 2\ngone 0 7\nt-b 0 9"
		if err := vfs.WriteFileAtomic(fsys, file, []byte(broken)); err != nil {
			t.Fatal(err)
		}
		if found := offlinetest.Verify(t, fsys, "/data"); len(found) != 1 ||
			!offlinetest.HasFinding(found, verify.CheckpointBad, file) {
			t.Errorf("found:\n%s", offlinetest.Texts(found))
		}
		if summary, _, _, err := offlinetest.Repair(t, fsys, "/data", false); err != nil || summary.Left != 0 ||
			summary.Actions != 2 {
			t.Errorf("%s: dry run: %v, %+v", name, err, summary)
		}
		if _, _, left, err := offlinetest.Repair(t, fsys, "/data", true); err != nil || len(left) > 0 {
			t.Errorf("%s: %v, left:\n%s", name, err, offlinetest.Texts(left))
		}
		got, err := checkpoint.ReadOffsets(fsys, file)
		if err != nil || len(got) != len(want) {
			t.Errorf("%s: %v, %v", name, got, err)
		}
		for tp, offset := range want {
			if got[tp] != offset {
				t.Errorf("%s: %s is %d, want %d", name, tp, got[tp], offset)
			}
		}
		if kept, err := vfs.ReadFile(fsys, "/data/cut-"+name); err != nil || string(kept) != broken {
			t.Errorf("%s: kept %q, %v", name, kept, err)
		}
	}
	fsys := offlinetest.LoadData(t)
	if err := fsys.Remove("/data/" + checkpoint.LogStartOffsetFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if found := offlinetest.Verify(t, fsys, "/data"); len(found) > 0 {
		t.Errorf("without a checkpoint, which Kafka makes:\n%s", offlinetest.Texts(found))
	}
}

// TestNodeFiles corrupts and removes the files that a node needs to start. A missing quorum state is fine, because the
// node recreates it.
func TestNodeFiles(t *testing.T) {
	for _, tt := range []struct {
		file, content    string
		remove, reported bool
	}{
		{file: "/data/meta.properties", content: "junk", reported: true},
		{file: "/data/meta.properties", remove: true, reported: true},
		{file: "/data/__cluster_metadata-0/quorum-state", content: "{", reported: true},
		{file: "/data/__cluster_metadata-0/quorum-state", content: `{"leaderId":1}`, reported: true},
		{file: "/data/__cluster_metadata-0/quorum-state", remove: true},
	} {
		fsys := offlinetest.LoadData(t)
		err := vfs.WriteFileAtomic(fsys, tt.file, []byte(tt.content))
		if tt.remove {
			err = fsys.Remove(tt.file)
		}
		if err != nil {
			t.Fatal(err)
		}
		found := offlinetest.Verify(t, fsys, "/data")
		if reported := offlinetest.HasFinding(found, verify.CheckpointBad, tt.file); reported != tt.reported ||
			len(found) > 1 {
			t.Errorf("%s, %q: found:\n%s", tt.file, tt.content, offlinetest.Texts(found))
		}
		if summary, _, _, err := offlinetest.Repair(t, fsys, "/data", true); err != nil || summary.Actions > 0 {
			t.Errorf("%s, %q: %v, %+v", tt.file, tt.content, err, summary)
		}
	}
}

// TestCorruptLogDir corrupts the top-level files and the metadata log. Verify and repair must not fail or touch other
// partitions, and a second repair must have nothing to do.
func TestCorruptLogDir(t *testing.T) {
	const step = 6
	for dir, seed := range map[string]uint64{"/data": 12, "/data/__cluster_metadata-0": 13} {
		base := offlinetest.LoadData(t)
		want := partitionFiles(t, base)
		offlinetest.EachChange(t, base, dir, seed, step, func(fsys vfs.FS, file, what string, _ []byte) {
			offlinetest.Verify(t, fsys, "/data")
			if _, _, _, err := offlinetest.Repair(t, fsys, "/data", true); err != nil {
				t.Errorf("%s, %s: %v", file, what, err)
			}
			if _, again, _, err := offlinetest.Repair(t, fsys, "/data", true); err != nil || len(again) > 0 {
				t.Errorf("%s, %s: again %v, %v", file, what, err, again)
			}
			if got := partitionFiles(t, fsys); got != want {
				t.Errorf("%s, %s: other files were changed", file, what)
			}
		})
	}
}

// partitionFiles hashes the files of all partitions except the metadata log.
func partitionFiles(t *testing.T, fsys vfs.FS) string {
	t.Helper()
	dirEntries, err := fsys.ReadDir("/data")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, dirEntry := range dirEntries {
		if !dirEntry.IsDir() || dirEntry.Name() == "__cluster_metadata-0" {
			continue
		}
		dir := filepath.Join("/data", dirEntry.Name())
		files, err := fsys.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			out.WriteString(dir + "/" + f.Name() + " " + offlinetest.Hash(offlinetest.Read(t, fsys, dir, f.Name())) + "\n")
		}
	}
	return out.String()
}

// TestMetadataLogIsNotTruncated corrupts a batch of the metadata log. One flipped bit is restored. Worse corruption
// must stay in place, because later records depend on the batch.
func TestMetadataLogIsNotTruncated(t *testing.T) {
	name := "/data/__cluster_metadata-0/00000000000000000000.log"
	for _, bytesWrong := range []int{1, 9} {
		fsys := offlinetest.LoadData(t)
		old := offlinetest.Read(t, fsys, "/data/__cluster_metadata-0", filepath.Base(name))
		changed := slices.Clone(old)
		for i := range bytesWrong {
			changed[2000+i] ^= 4
		}
		offlinetest.Replace(t, fsys, name, changed)
		_, _, left, err := offlinetest.Repair(t, fsys, "/data", true)
		if err != nil {
			t.Fatal(err)
		}
		want := changed
		if bytesWrong == 1 {
			want = old
		}
		if string(offlinetest.Read(t, fsys, "/data/__cluster_metadata-0", filepath.Base(name))) != string(want) {
			t.Errorf("%d bytes wrong: the log is not what it should be; left:\n%s", bytesWrong, offlinetest.Texts(left))
		}
		if bytesWrong > 1 && !offlinetest.HasFinding(left, verify.BadChecksum, name) {
			t.Errorf("left:\n%s", offlinetest.Texts(left))
		}
	}
}

// TestRepairDirInterrupted is like TestRepairInterrupted, for the top-level files of a log directory.
func TestRepairDirInterrupted(t *testing.T) {
	base := offlinetest.LoadData(t)
	broken := "0\n1\nt-a 0 3\njunk\n"
	if err := vfs.WriteFileAtomic(base, "/data/"+checkpoint.HighWatermarkFile, []byte(broken)); err != nil {
		t.Fatal(err)
	}
	if err := base.Remove("/data/t-a-1/partition.metadata"); err != nil {
		t.Fatal(err)
	}
	base.SyncAll()
	rng := rand.New(rand.NewPCG(4, 4))
	mended := func(fsys *vfs.Mem) string {
		if _, _, left, err := offlinetest.Repair(t, fsys, "/data", true); err != nil || len(left) > 0 {
			t.Fatalf("%v, left:\n%s", err, offlinetest.Texts(left))
		}
		return string(offlinetest.Read(t, fsys, "/data", checkpoint.HighWatermarkFile)) +
			string(offlinetest.Read(t, fsys, "/data", "cut-"+checkpoint.HighWatermarkFile)) +
			string(offlinetest.Read(t, fsys, "/data/t-a-1", checkpoint.PartitionMetadataFile))
	}
	want := mended(base.CrashClone(rng, 1))
	if !strings.Contains(want, broken) {
		t.Fatalf("what was cut is not kept: %q", want)
	}
	step := int64(trial.Count(7, 41))
	for n := int64(1); ; n += step {
		disk := base.CrashClone(rng, 1)
		if _, _, _, err := offlinetest.Repair(t, faultfs.Wrap(disk, &faultfs.Nth{N: n, Sticky: true}), "/data",
			true); err == nil {
			break
		}
		if got := mended(disk.CrashClone(rng, 0.5)); got != want {
			t.Fatalf("call %d failed: the repair comes to another end: %q", n, got)
		}
	}
}
