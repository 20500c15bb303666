package logcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/layout"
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
	if out, errs, status := callLog(t, "cut --apply --key k1", link, filepath.Join(dir, "t-a-1")); status != 0 {
		t.Errorf("two ways to one lock: status %d:\n%s%s", status, out, errs)
	}
}

func TestRescueRefusesEmptyFlags(t *testing.T) {
	dir := golden.Load(t, "13-data").TreePath(t, golden.Data)
	for _, command := range []string{"cut --key k1 --offset=", "cut --key k1 --topic=", "cut --key=", "undelete --as=",
		"undelete --topic=", "undelete --topic-id=", "adopt --node-id 4 --cluster-id=", "as-of --topic= now"} {
		if out, errs, status := callLog(t, command, dir); status != 2 || !strings.Contains(errs, "is empty") {
			t.Errorf("%s: status %d:\n%s%s", command, status, out, errs)
		}
	}
}
