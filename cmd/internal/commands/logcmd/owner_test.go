package logcmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/golden"
)

func eachPath(t *testing.T, dir string, each func(path string, info fs.FileInfo) error) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return each(path, info)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Only root can give files away. For other users the test checks the modes.
func TestToolsKeepOwnerAndMode(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022)) // the tools honor a umask that excludes the group
	uid, gid := os.Geteuid(), os.Getegid()
	if uid == 0 {
		uid, gid = 4711, 4712
	}
	dir, copies := withDeletedTopic(t), filepath.Join(t.TempDir(), "new")
	if err := os.Remove(filepath.Join(dir, layout.LockFile)); err != nil {
		t.Fatal(err)
	}
	modes := map[bool]fs.FileMode{false: 0o660, true: 0o770}
	eachPath(t, dir, func(path string, info fs.FileInfo) error {
		return errors.Join(os.Chown(path, uid, gid), os.Chmod(path, modes[info.IsDir()]))
	})
	paths := strings.NewReplacer("DIR", dir, "NEW", copies+"/copy", "OTHER", registryDir(t))
	run := func(command, result string) {
		t.Helper()
		if out := expectLog(t, paths.Replace(command), 0); strings.HasPrefix(out, "no ") {
			t.Errorf("%s: %s", command, out)
		}
		eachPath(t, result, func(path string, info fs.FileInfo) error {
			s, mode := info.Sys().(*syscall.Stat_t), info.Mode().Perm()
			hasSecrets := strings.Contains(path, layout.MetadataSnapshot) || info.Name() == "server.properties"
			private := mode == 0o600 && hasSecrets
			if int(s.Uid) != uid || int(s.Gid) != gid || mode != modes[info.IsDir()] && !private {
				t.Errorf("%s: %s has the owner %d:%d and the mode %v", command, path, s.Uid, s.Gid, info.Mode())
			}
			return nil
		})
	}
	run("undelete --apply DIR", dir)
	run("cut --apply --key eve DIR", dir)
	segment := filepath.Join(dir, "orders-0", layout.FileName(0, layout.Log))
	if err := os.Remove(strings.TrimSuffix(segment, layout.Log) + layout.OffsetIndex); err != nil {
		t.Fatal(err)
	}
	run("repair --apply DIR", dir)
	run("as-of --apply now DIR NEW", copies)
	run("adopt --apply --node-id 7 DIR", dir)
	old, converted := golden.OlderKafka(t, "2.8.2"), t.TempDir()
	eachPath(t, old, func(path string, info fs.FileInfo) error {
		return errors.Join(os.Chown(path, uid, gid), os.Chmod(path, modes[info.IsDir()]))
	})
	run("adopt --apply --without-zookeeper -o "+converted+" "+old, converted)
	run("export -o DIR OTHER/shop-0", dir)

	if err := os.Chmod(segment, 0o644); err != nil {
		t.Fatal(err)
	}
	expectLog(t, "cut --apply --key ann "+dir, 0)
	if info, err := os.Stat(segment); err != nil || info.Mode() != 0o644 {
		t.Errorf("the rewritten segment is %v, %v", info, err)
	}
}

func TestExportRejectsTheStartOffsetOfAnotherLog(t *testing.T) {
	from, out := registryDir(t), t.TempDir()
	mustWrite(t, filepath.Join(out, "log-start-offset-checkpoint"), []byte("0\n1\norders 0 555\n"))
	expectLog(t, "export -o "+out+" "+from+"/orders-0", 2, "start offset 555 of an earlier orders-0")
	if entries, err := os.ReadDir(out); err != nil || len(entries) != 1 {
		t.Errorf("the directory has %v, %v", entries, err)
	}
}
