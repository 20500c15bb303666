package logcmd

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/golden"
	"tidemark/vfs"
)

func TestLinkDoesNotHideARunningBroker(t *testing.T) {
	dir, links := golden.Load(t, "13-data").CopyDir(t, golden.Data), t.TempDir()
	link := filepath.Join(links, "t-a-0")
	if err := os.Symlink(filepath.Join(dir, "t-a-0"), link); err != nil {
		t.Fatal(err)
	}
	lock, err := vfs.OS().Lock(filepath.Join(dir, layout.LockFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"cut --apply --offset 1", "repair --apply"} {
		for _, path := range []string{link, links} {
			if out, errs, status := callLog(t, command, path); status != 2 || !strings.Contains(errs, "is in use") {
				t.Errorf("%s %s: status %d:\n%s%s", command, path, status, out, errs)
			}
		}
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if out, errs, status := callLog(t, "cut --apply --key k1 --partition 0,1", link,
		filepath.Join(dir, "t-a-1")); status != 0 {
		t.Errorf("two ways to one lock: status %d:\n%s%s", status, out, errs)
	}
}

func TestRealPathDoesNotHideARunningBroker(t *testing.T) {
	dir, disk := golden.Load(t, "13-data").CopyDir(t, golden.Data), t.TempDir()
	link, partitionDir := filepath.Join(dir, "t-a-0"), filepath.Join(disk, "t-a-0")
	if err := errors.Join(os.Rename(link, partitionDir), os.Symlink(partitionDir, link)); err != nil {
		t.Fatal(err)
	}
	lock, err := vfs.OS().Lock(filepath.Join(dir, layout.LockFile))
	if err != nil {
		t.Fatal(err)
	}
	refusals := map[string]string{"cut --apply --offset 1": "specify the path of that link"}
	if runtime.GOOS == "linux" {
		refusals["cut --apply --no-broker --offset 1"], refusals["repair --apply"] = "is in use", "is in use"
	}
	for command, want := range refusals {
		for _, path := range []string{partitionDir, disk, filepath.Join(partitionDir, layout.FileName(0, layout.Log))} {
			if out, errs, status := callLog(t, command, path); status != 2 || !strings.Contains(errs, want) {
				t.Errorf("%s %s: status %d:\n%s%s", command, path, status, out, errs)
			}
		}
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	expectLog(t, "cut --offset 1 "+partitionDir, 1, "add --no-broker")
	expectLog(t, "cut --apply --offset 1 "+link, 0, "kept")
	expectLog(t, "cut --apply --no-broker --offset 2 "+partitionDir, 0, "kept")
	expectLog(t, "repair --apply "+partitionDir, 0)
}

func TestRescueRejectsEmptyFlags(t *testing.T) {
	dir := golden.Load(t, "13-data").TreePath(t, golden.Data)
	for _, command := range []string{"cut --key k1 --offset=", "cut --key k1 --topic=", "cut --key=", "undelete --as=",
		"undelete --topic=", "undelete --topic-id=", "adopt --node-id 4 --cluster-id=", "as-of --topic= now"} {
		if out, errs, status := callLog(t, command, dir); status != 2 || !strings.Contains(errs, "is empty") {
			t.Errorf("%s: status %d:\n%s%s", command, status, out, errs)
		}
	}
}
