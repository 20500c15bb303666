package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
)

func TestCorruptLastBatchIsNoTornWrite(t *testing.T) {
	t.Parallel()
	flip := func(data []byte) []byte { return append(data[:len(data)-2], ^data[len(data)-2], data[len(data)-1]) }
	tear := func(data []byte) []byte { return data[:len(data)-3] }
	crash := []string{layout.CleanShutdownFile, checkpoint.RecoveryPointFile}
	for name, c := range map[string]struct {
		change          func([]byte) []byte
		removed         []string
		deleted, isLoss bool
	}{
		"flipped":                        {change: flip, isLoss: true},
		"flipped after a crash":          {change: flip, removed: crash, isLoss: true},
		"short after a clean shutdown":   {change: tear, removed: crash[1:], isLoss: true},
		"short below the recovery point": {change: tear, removed: crash[:1], isLoss: true},
		"torn":                           {change: tear, removed: crash},
		"flipped in a deleted topic":     {change: flip, deleted: true, isLoss: true},
		"torn in a deleted topic":        {change: tear, deleted: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newFailureScene(t, true)
			lines := []string{"log cat --topic b DIR/node", "log cat --topic b --newest DIR/node",
				"log export --topic b -o DIR/log DIR/node", "log export --topic b --format parquet -o DIR/table DIR/node",
				"log as-of --apply 2099-01-01T00:00Z DIR/node DIR/out"}
			if c.deleted {
				after("kafka-topics CLUSTER --delete --topic b")(s)
				lines = []string{"log undelete --apply DIR/node"}
			}
			stopped(s)
			path := must.Value(filepath.Glob(s.dir + "/node/b-0*/*0.log"))[0]
			mustWrite(t, path, c.change(must.Value(os.ReadFile(path))))
			for _, file := range c.removed {
				must.Succeed(t, os.Remove(filepath.Join(s.dir, "node", file)))
			}
			for _, line := range lines {
				output, status := s.run(line)
				if (status != 0) != c.isLoss || strings.Contains(output, "the last batch is corrupt") != c.isLoss ||
					strings.Contains(output, "log end 2 of 1") {
					t.Errorf("%s: status %d:\n%s", line, status, output)
				}
			}
			if output, status := s.run("log cat --topic b --to 1 DIR/node"); status != 0 {
				t.Errorf("a range before the batch: status %d:\n%s", status, output)
			}
		})
	}
}
