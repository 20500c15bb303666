package main

import (
	"path/filepath"
	"strings"
	"testing"

	"tidemark/tidemarktest"
)

// Editors of Windows put a byte order mark before what they save.
func TestFilesWithByteOrderMark(t *testing.T) {
	server := []string{"--bootstrap-server", tidemarktest.Start(t, tidemarktest.Options{}).Addr()}
	for _, c := range []struct{ tool, text, want string }{
		{"kafka-topics --create --topic a --command-config", "client.id=x\r\n", "Created topic a."},
		{"kafka-delete-records --offset-json-file", `{"version":1,"partitions":[{"topic":"a","partition":0,"offset":0}]}`,
			"low_watermark: 0"},
		{"kafka-consumer-groups --reset-offsets --execute --group g --from-file", "a,0,0\n", " a "},
	} {
		file := filepath.Join(t.TempDir(), "file")
		mustWrite(t, file, []byte("\xef\xbb\xbf"+c.text))
		args := append(append(strings.Fields(c.tool), file), server...)
		if out, errs, status := call(t, "", args...); status != 0 || !strings.Contains(out, c.want) {
			t.Errorf("%s: exit status %d\n%s%s", c.tool, status, out, errs)
		}
	}
}
