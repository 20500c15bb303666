package verify_test

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// removal deletes something from an intact log directory.
type removal struct {
	what string
	do   func(t *testing.T, fsys vfs.FS)
	// records is the number of missing records that the other files show, or -1.
	records int64
	file    string // a finding must name this path
}

// TestMissingIsAnError removes partitions, segments, records and the metadata log from a directory that Kafka wrote,
// with and without the best evidence. Each loss must be an error, also after a repair, which must keep the evidence.
func TestMissingIsAnError(t *testing.T) {
	for _, r := range removals(t) {
		t.Run(r.what, func(t *testing.T) {
			fsys := offlinetest.LoadData(t)
			r.do(t, fsys)
			check := func(when string) {
				t.Helper()
				found := offlinetest.Verify(t, fsys, "/data")
				named := slices.ContainsFunc(found, func(f verify.Finding) bool {
					return f.Severity == verify.Error && strings.HasPrefix(f.File, r.file) && f.What != "" && f.Breaks != "" &&
						f.Repair != ""
				})
				if !named {
					t.Errorf("%s: no error names %s:\n%s", when, r.file, offlinetest.Texts(found))
				}
				count := strconv.FormatInt(r.records, 10) + " record"
				if r.records > 0 && !strings.Contains(offlinetest.Texts(found), count) {
					t.Errorf("%s: no word of %ss:\n%s", when, count, offlinetest.Texts(found))
				}
			}
			check("at first")
			if dry, _, _, err := offlinetest.Repair(t, fsys, "/data", false); err == nil && dry.Left == 0 {
				t.Error("a repair would leave nothing")
			}
			if _, _, _, err := offlinetest.Repair(t, fsys, "/data", true); err != nil {
				t.Fatal(err)
			}
			check("after a repair")
		})
	}
}

// removals returns the removals for every partition, in a fixed order. With -short it keeps every kind of removal,
// but only for one partition.
func removals(t *testing.T) (out []removal) {
	t.Helper()
	base := offlinetest.LoadData(t)
	ends, err := checkpoint.ReadOffsets(base, "/data/"+checkpoint.RecoveryPointFile)
	if err != nil || len(ends) < 7 {
		t.Fatalf("%d lines, %v", len(ends), err)
	}
	for tp, end := range ends {
		if testing.Short() && tp.String() != "t-a-0" {
			continue
		}
		dir := "/data/" + tp.String()
		remove := func(patterns ...string) func(t *testing.T, fsys vfs.FS) {
			return func(t *testing.T, fsys vfs.FS) { removeFiles(t, fsys, dir, patterns...) }
		}
		gone := func(t *testing.T, fsys vfs.FS) { must.Succeed(t, fsys.RemoveAll(dir)) }
		without := func(do func(t *testing.T, fsys vfs.FS), files ...string) func(t *testing.T, fsys vfs.FS) {
			return func(t *testing.T, fsys vfs.FS) {
				do(t, fsys)
				for _, file := range files {
					must.Succeed(t, fsys.Remove("/data/"+file))
				}
			}
		}
		out = append(out,
			removal{tp.String() + " folder", gone, end, dir},
			removal{tp.String() + " folder, killed broker", without(gone, checkpoint.CleanShutdownFile), end, dir},
			removal{tp.String() + " folder and recovery points", without(gone, checkpoint.RecoveryPointFile), end, dir},
			removal{tp.String() + " folder and all checkpoints", without(gone, checkpoint.RecoveryPointFile,
				checkpoint.HighWatermarkFile, checkpoint.LogStartOffsetFile, checkpoint.CleanerOffsetFile), -1, dir},
			removal{tp.String() + " all files", remove("*"), end, dir},
			removal{tp.String() + " all but the topic's id", remove("0*", "l*"), end, dir},
			removal{tp.String() + " all logs", remove("*.log"), end, dir},
		)
		if end == 0 {
			continue
		}
		out = append(out,
			removal{tp.String() + " last segment", remove(lastSegment(t, base, dir) + ".*"), -1, "/data/"},
			removal{tp.String() + " last segment and its traces", without(remove(lastSegment(t, base, dir)+".*"),
				checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile), -1, "/data/"},
			removal{tp.String() + " last batch", func(t *testing.T, fsys vfs.FS) { dropLastBatch(t, fsys, dir) }, -1, "/data/"},
		)
	}
	slices.SortFunc(out, func(a, b removal) int { return strings.Compare(a.what, b.what) })
	first := func(t *testing.T, fsys vfs.FS) { removeFiles(t, fsys, "/data/t-a-0", "00000000000000000000.*") }
	metadata := func(patterns ...string) func(t *testing.T, fsys vfs.FS) {
		return func(t *testing.T, fsys vfs.FS) { removeFiles(t, fsys, "/data/__cluster_metadata-0", patterns...) }
	}
	return append(out,
		removal{"first segment", first, 62, "/data/t-a-0/00000000000000000000.log"},
		removal{"metadata log", func(t *testing.T, fsys vfs.FS) {
			must.Succeed(t,
				fsys.RemoveAll("/data/__cluster_metadata-0"))
		}, -1,
			"/data/__cluster_metadata-0"},
		removal{"files of the metadata log", metadata("*"), -1, "/data/__cluster_metadata-0"},
		removal{"segments of the metadata log", metadata("0*"), -1, "/data/__cluster_metadata-0"},
		removal{"end of the metadata log", func(t *testing.T, fsys vfs.FS) {
			dropLastBatch(t, fsys, "/data/__cluster_metadata-0")
		}, -1, "/data/__cluster_metadata-0"},
	)
}

// removeFiles removes the files in a directory that match one of the patterns.
func removeFiles(t *testing.T, fsys vfs.FS, dir string, patterns ...string) {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	must.Succeed(t, err)
	n := 0
	for _, e := range entries {
		fits := func(p string) bool { ok, err := filepath.Match(p, e.Name()); return ok && err == nil }
		if slices.ContainsFunc(patterns, fits) {
			must.Succeed(t, fsys.Remove(filepath.Join(dir, e.Name())))
			n++
		}
	}
	if n == 0 {
		t.Fatalf("%s has no file %v", dir, patterns)
	}
}

func logsOf(t *testing.T, fsys vfs.FS, dir string) (bases []string) {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	must.Succeed(t, err)
	for _, e := range entries {
		if base, ok := strings.CutSuffix(e.Name(), ".log"); ok {
			bases = append(bases, base)
		}
	}
	return bases
}

func lastSegment(t *testing.T, fsys vfs.FS, dir string) string {
	t.Helper()
	bases := logsOf(t, fsys, dir)
	return bases[len(bases)-1]
}

// dropLastBatch removes the last batch of a log, like a copy that was taken too early.
func dropLastBatch(t *testing.T, fsys vfs.FS, dir string) {
	t.Helper()
	for _, base := range slices.Backward(logsOf(t, fsys, dir)) {
		data := offlinetest.Read(t, fsys, dir, base+".log")
		if all := offlinetest.Batches(data); len(all) > 0 {
			offlinetest.Replace(t, fsys, filepath.Join(dir, base+".log"), data[:all[len(all)-1].Pos])
			return
		}
	}
	t.Fatalf("%s has no batch", dir)
}

// TestMissingSegmentsOfDirs removes each segment in turn from partition directories outside a log directory. That
// must be an error, except in the middle of a compacted log, where gaps are normal.
func TestMissingSegmentsOfDirs(t *testing.T) {
	tried := 0
	for _, c := range golden.Cases(t) {
		if strings.HasPrefix(c.Name, "10-") || strings.HasPrefix(c.Name, "11-") || !c.Has(golden.Dir0) {
			continue
		}
		fsys, dir := offlinetest.Load(t, c, golden.Dir0)
		bases := logsOf(t, fsys, dir)
		for i, base := range bases {
			middle := i > 0 && i < len(bases)-1
			if len(offlinetest.Read(t, fsys, dir, base+".log")) == 0 || middle && strings.HasPrefix(c.Name, "07-") {
				continue
			}
			changed := vfs.Overlay(fsys)
			removeFiles(t, changed, dir, base+".*")
			tried++
			found := offlinetest.Verify(t, changed, dir)
			if !slices.ContainsFunc(found, func(f verify.Finding) bool { return f.Severity == verify.Error }) {
				t.Errorf("%s without segment %d (%s) of %d: no error\n%s", c.Name, i+1, base, len(bases), offlinetest.Texts(found))
			}
		}
	}
	if tried < 60 {
		t.Errorf("only %d segments were removed", tried)
	}
}

// TestMetadataLogElsewhere removes the metadata log and every sign of one partition. Both may then be in another log
// directory, unless the broker's settings name only one.
func TestMetadataLogElsewhere(t *testing.T) {
	for dirs, missing := range map[string]bool{"": false, "/data,/more": false, "/data": true} {
		fsys := offlinetest.LoadData(t)
		must.Succeed(t, fsys.RemoveAll("/data/__cluster_metadata-0"))
		must.Succeed(t, fsys.RemoveAll("/data/t-a-0"))
		for _, name := range []string{checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile} {
			lines, err := checkpoint.ReadOffsets(fsys, "/data/"+name)
			must.Succeed(t, err)
			delete(lines, kafka.TopicPartition{Topic: "t-a"})
			must.Succeed(t, checkpoint.WriteOffsets(fsys, "/data/"+name, lines))
		}
		targets, err := target.Resolve(fsys, []string{"/data"})
		must.Succeed(t, err)
		properties := map[string]string{"log.dirs": dirs}
		if dirs == "" {
			properties = nil
		}
		set, err := target.NewSettings(fsys, properties, nil)
		must.Succeed(t, err)
		var found []verify.Finding
		summary, err := verify.Run(context.Background(), fsys, targets, verify.Options{
			Settings: set, Report: func(f verify.Finding) { found = append(found, f) },
		})
		must.Succeed(t, err)
		if summary.MetadataElsewhere == missing || summary.Intact == missing ||
			offlinetest.HasFinding(found, verify.MetadataMissing, "/data/__cluster_metadata-0") != missing {
			t.Errorf("log.dirs=%s: %+v\n%s", dirs, summary, offlinetest.Texts(found))
		}
	}
}

// TestMarkedDirs verifies deleted, future and stray partition directories, alone and with their log directory. The
// files of the deleted partition directory disappear one by one.
func TestMarkedDirs(t *testing.T) {
	const id = ".0123456789abcdef0123456789abcdef-"
	for _, mark := range []string{"delete", "future", "stray"} {
		for _, clean := range []bool{true, false} {
			fsys := offlinetest.LoadData(t)
			if !clean {
				must.Succeed(t, fsys.Remove("/data/"+checkpoint.CleanShutdownFile))
			}
			dir := "/data/t-a-7" + id + mark
			must.Succeed(t, fsys.MkdirAll(dir, 0o755))
			entries, err := fsys.ReadDir("/data/t-a-0")
			must.Succeed(t, err)
			for _, e := range entries {
				must.Succeed(t, vfs.WriteFileAtomic(fsys, filepath.Join(dir, e.Name()),
					offlinetest.Read(t, fsys, "/data/t-a-0", e.Name())))
			}
			check := func() {
				t.Helper()
				for _, path := range []string{"/data", dir} {
					if found := offlinetest.Verify(t, fsys, path); len(found) > 0 {
						t.Errorf("%s, clean %v, %s: found\n%s", mark, clean, path, offlinetest.Texts(found))
					}
				}
			}
			check()
			for _, e := range entries {
				if mark == "delete" {
					must.Succeed(t, fsys.Remove(filepath.Join(dir, e.Name())))
					check()
				}
			}
		}
	}
}
