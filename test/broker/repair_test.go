package broker_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/brokertest"
	"tidemark/vfs"
)

// When a file that identifies the node or cluster is corrupt, the broker still starts with every partition in its
// place. It keeps the corrupt file and writes one that the next startup can read.
func TestMalformedFilesOfANode(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"first/__cluster_metadata-0/quorum-state", "first/bootstrap.checkpoint",
		"first/meta.properties", "second/meta.properties"} {
		for content, data := range map[string]string{"zeros": string(make([]byte, 100)), "empty": "", "torn": "{\"clus"} {
			t.Run(file+" "+content, func(t *testing.T) {
				t.Parallel()
				d := brokertest.MakeTwoDisks(t)
				name := filepath.Join(filepath.Dir(d.First), file)
				brokertest.WriteFile(t, name, data)
				for start := range int64(2) {
					b, err := brokertest.StartOn(t, vfs.OS(), false, d.First, d.Second)
					if err != nil {
						t.Fatalf("start %d: %v", start, err)
					}
					brokertest.LedgerClient(t, b).AwaitLeaders(t, "a", 4)
					d.Check(t, b, false, 1+start)
					if _, body := brokertest.Get(t, b, "/ready"); body != "ready\n" {
						t.Errorf("start %d: directories are missing: %s", start, body)
					}
					brokertest.Stop(t, b)
				}
				kept, _ := filepath.Glob(filepath.Join(filepath.Dir(name), "cut-*"))
				if len(kept) != 1 {
					t.Fatalf("kept: %v", kept)
				}
				if got, err := os.ReadFile(kept[0]); err != nil || string(got) != data {
					t.Errorf("%s has %q, %v", kept[0], got, err)
				}
			})
		}
	}
}

// A meta.properties that is gone is written again with the id by which the metadata knows the directory.
func TestMissingIdentityOfOneDirectory(t *testing.T) {
	t.Parallel()
	d := brokertest.MakeTwoDisks(t)
	for _, dir := range []string{d.First, d.Second} {
		name := filepath.Join(dir, checkpoint.MetaPropertiesFile)
		before, err := checkpoint.ReadMetaProperties(vfs.OS(), name)
		if err == nil {
			err = os.Remove(name)
		}
		if err != nil {
			t.Fatal(err)
		}
		b, err := brokertest.StartOn(t, vfs.OS(), false, d.First, d.Second)
		if err != nil {
			t.Fatal(err)
		}
		brokertest.Stop(t, b)
		if after, err := checkpoint.ReadMetaProperties(vfs.OS(), name); err != nil || after != before {
			t.Errorf("%s says %v, want %v: %v", name, after, before, err)
		}
	}
}

// The only meta.properties cannot be restored, because no other file holds the cluster id.
func TestOnlyIdentityIsNeeded(t *testing.T) {
	t.Parallel()
	dirs := brokertest.UsedDirs(t, "d")
	brokertest.WriteFile(t, filepath.Join(dirs[0], "meta.properties"), "")
	_, err := brokertest.StartOn(t, vfs.OS(), false, dirs[0])
	if err == nil || !strings.Contains(err.Error(), "meta.properties") {
		t.Fatalf("got %v", err)
	}
	runNamedCommand(t, err)
}
