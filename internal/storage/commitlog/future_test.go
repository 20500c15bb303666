package commitlog

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// The logs that Kafka wrote include all codecs, old formats, transactions and the gaps of compaction.
func TestCopiesOfGoldenLogs(t *testing.T) {
	dirs, err := filepath.Glob("../../../test/golden/data/*/*/*-[0-9]")
	if err != nil || len(dirs) < 30 {
		t.Fatalf("%d folders, %v", len(dirs), err)
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			from, to := vfs.Overlay(vfs.OS()), vfs.NewMem()
			original, copied := openToCopy(t, from, dir), openToCopy(t, to, "/copy")
			_, err := copied.CopyFrom(original, 1)
			if err == nil {
				err = copied.CompleteFuture(original)
			}
			if _, corrupt := original.FirstCorruption(); corrupt != (err != nil) {
				t.Fatalf("damaged %v, error %v", corrupt, err)
			} else if corrupt {
				return
			}
			if copied.EndOffset() != original.EndOffset() ||
				!slices.Equal(copied.epochs.Entries(), original.epochs.Entries()) {
				t.Errorf("the copy ends at %d with the epochs %v", copied.EndOffset(), copied.epochs.Entries())
			}
			for _, s := range original.view.Load().segments {
				for _, suffix := range []string{layout.Log, layout.TxnIndex} {
					name := layout.FileName(s.BaseOffset(), suffix)
					want, _ := vfs.ReadFile(from, original.path(name)) // a missing file counts as empty
					if got, _ := vfs.ReadFile(to, copied.path(name)); !bytes.Equal(got, want) {
						t.Errorf("%s has %d bytes that differ from the original's %d", name, len(got), len(want))
					}
				}
			}
		})
	}
}

func openToCopy(t *testing.T, fsys vfs.FS, dir string) *Log {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = fsys.MkdirAll(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	log, err := Open(Options{FS: fsys, Dir: dir, Topic: "t", Config: DefaultConfig()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Abandon() })
	return log
}
