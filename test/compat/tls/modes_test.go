package tls

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/security/secretfile"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

func TestFileModes(t *testing.T) {
	binary := proc.Tidemark(t)
	defer syscall.Umask(syscall.Umask(0o022))
	s, dir := newSite(t), filepath.Join(t.TempDir(), "data")
	s.Settings["log.dirs"] = "${file:" + certs.File(t, []byte("dir="+dir)) + ":dir}"
	config := s.ConfigFile(t)
	exposed := []string{config, s.secrets, s.Settings["ssl.keystore.location"]}
	for _, path := range exposed {
		must.Succeed(t, os.Chmod(path, 0o644))
	}
	s.Format(t)
	s.start(t, node.Binary{Path: binary, Flags: []string{"--config", config}}) // the last --config counts
	must.Value(s.admin.CreateTopic(t.Context(), 1, 1, nil, "a"))
	s.Stop(t)
	for _, path := range exposed {
		if strings.Count(s.Log(), fmt.Sprintf("%q file=%s\n", secretfile.Warning, path)) != 1 {
			t.Errorf("want one warning about %s:\n%s", path, s.Log())
		}
	}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().Perm() != map[bool]fs.FileMode{true: 0o750, false: 0o640}[info.IsDir()] {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
