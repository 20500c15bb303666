package commitlog

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// The logs that Kafka wrote include all codecs, old formats, transactions and the gaps of compaction.
func TestCopiesOfGoldenLogs(t *testing.T) {
	folders, err := filepath.Glob("../../../test/golden/data/*/*/*-[0-9]")
	if err != nil || len(folders) < 30 {
		t.Fatalf("%d folders, %v", len(folders), err)
	}
	for _, folder := range folders {
		t.Run(filepath.Base(folder), func(t *testing.T) {
			from, to := vfs.Overlay(vfs.OS()), vfs.NewMem()
			original, copied := openToCopy(t, from, folder), openToCopy(t, to, "/copy")
			_, err := copied.CopyFrom(original, 1)
			if err == nil {
				err = copied.CompleteCopy(original)
			}
			if _, damaged := original.FirstDamage(); damaged != (err != nil) {
				t.Fatalf("damaged %v, error %v", damaged, err)
			} else if damaged {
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

func openToCopy(t *testing.T, fsys vfs.FS, folder string) *Log {
	folder, err := filepath.Abs(folder)
	if err == nil {
		err = fsys.MkdirAll(folder, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	log, err := Open(Options{FS: fsys, Dir: folder, Topic: "t", Config: DefaultConfig()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Abandon() })
	return log
}
