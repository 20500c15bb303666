package logcmd

import (
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/golden"
)

func TestNoRetentionForMetadataLog(t *testing.T) {
	dir := golden.Load(t, "13-data").TreePath(t, golden.Data)
	for command, deletes := range map[string]string{
		"stats": "next retention check deletes", "report -o -": "next retention check deletes",
		"stats --json": "expiredReason",
	} {
		for topic, want := range map[string]bool{"t-a": true, kafka.MetadataTopic: false} {
			out, errs, status := callLog(t, command+" --set retention.bytes=0 --topic "+topic, dir)
			if status != 0 || strings.Contains(out, deletes) != want {
				t.Errorf("%s of %s: status %d\n%s%s", command, topic, status, out, errs)
			}
		}
	}
}

func TestAssumedRetentionIsLabelled(t *testing.T) {
	dir := golden.Load(t, "01-seed-demo").TreePath(t, golden.Dir0)
	for _, command := range []string{"stats", "stats --json", "report -o -"} {
		for flags, want := range map[string]bool{"": true, " --set retention.ms=1000": false} {
			out, errs, status := callLog(t, command+flags, dir)
			labelled := strings.Contains(out, "assumes the defaults") || strings.Contains(out, `"assumed":true`)
			if status != 0 || labelled != want {
				t.Errorf("%s%s: status %d\n%s%s", command, flags, status, out, errs)
			}
		}
	}
}
