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
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

func TestFileModes(t *testing.T) {
	binary := proc.Tidemark(t)
	defer syscall.Umask(syscall.Umask(0o022))
	s, dir := newSite(t), filepath.Join(t.TempDir(), "data")
	text := []byte("tidemark.admin.listener=\nlog.dirs=${file:" + certs.File(t, []byte("dir="+dir)) + ":dir}\n")
	for key, value := range s.settings {
		text = fmt.Appendf(text, "%s=%s\n", key, value)
	}
	config := certs.File(t, text)
	exposed := []string{config, s.secrets, s.settings["ssl.keystore.location"]}
	for _, path := range exposed {
		if err := os.Chmod(path, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if r := proc.Run(t, "", binary, "kafka-storage", "format", "-t", "4L6g3nShT-eMCtK--X86sw", "-c", config); r.Exit != 0 {
		t.Fatalf("%+v", r)
	}
	p := proc.Start(t, "tidemark", binary, "serve", "--config", config)
	eventually.True(t, "the start", func() bool { return strings.Contains(p.Log(), "tidemark is ready") })
	s.connect(t)
	must(s.admin.CreateTopic(t.Context(), 1, 1, nil, "a"))
	p.Stop(t)
	for _, path := range exposed {
		if strings.Count(p.Log(), fmt.Sprintf("%q file=%s\n", secretfile.Warning, path)) != 1 {
			t.Errorf("want one warning about %s:\n%s", path, p.Log())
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
