package logcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// dirWithSecret returns a log directory with a topic, and with a secret in the metadata log.
func dirWithSecret(t *testing.T, secret string) string {
	t.Helper()
	dir := t.TempDir()
	mustWrite(t, filepath.Join(dir, layout.LockFile), nil)
	writeRecords(t, dir+"/orders-0", record.BuilderOptions{}, 1, numberedRecords(1))
	writeRecords(t, filepath.Join(dir, layout.MetadataDir), record.BuilderOptions{}, 1,
		[]record.Record{{Key: []byte(secret), Value: []byte(secret)}})
	return dir
}

func TestMetadataLogOnlyOnRequest(t *testing.T) {
	const secret, note = "hunter2", layout.MetadataDir + " is skipped"
	dir := dirWithSecret(t, secret)
	partitionDir := filepath.Join(dir, layout.MetadataDir)
	listed, _ := filepath.Glob(dir + "/*")
	whole := []string{dir, strings.Join(listed, " "), "--topic * " + dir}
	named := []string{partitionDir, dir + " " + partitionDir, "--topic __cluster_metadata " + dir,
		filepath.Join(partitionDir, layout.FileName(0, layout.Log))}
	for _, command := range []string{"cat ", "cat --json ", "top ", "find --offset 0 "} {
		for _, paths := range whole {
			if out := expectLog(t, command+paths, 0, note); strings.Contains(out, secret) {
				t.Errorf("%s%s shows the secret", command, paths)
			}
		}
		for _, paths := range named {
			expectLog(t, command+paths, 0, secret)
		}
	}
	expectLog(t, "cat --decode --topic __* "+dir, 0, note)

	other := dirWithSecret(t, "another")
	expectLog(t, "diff "+dir+" "+other, 0, note)
	expectLog(t, "diff "+partitionDir+" "+filepath.Join(other, layout.MetadataDir), 1, secret)
	if strings.Contains(expectLog(t, "report -o - "+dir, 0), secret) {
		t.Error("the report shows the secret")
	}
	for _, format := range exportFormats {
		out := t.TempDir()
		export := "export --format " + format + " -o " + out + " "
		expectLog(t, export+dir, 0, note)
		if files, err := os.ReadDir(out); len(files) != 1 {
			t.Errorf("%s: exported %v, %v", format, files, err)
		}
		expectLog(t, export+partitionDir, 0, filepath.Join(out, layout.MetadataDir))
	}
}
