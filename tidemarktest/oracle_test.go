//go:build oracle

package tidemarktest

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/oracle"
)

func TestOracleClientFindsInjectedErrors(t *testing.T) {
	var responses bytes.Buffer
	failEveryAPI(t, kerr.RequestTimedOut, func(_ kmsg.Request, r kmsg.Response) {
		fmt.Fprintf(&responses, "%d %d %x\n", r.Key(), r.GetVersion(), r.AppendTo(nil))
	})
	java := oracle.Get(t, "4.4.0").PlainTool("testdata/ErrorCounts.java") // older ones lack UnregisterController
	java.Stdin, java.Stderr = &responses, os.Stderr
	out, err := java.Output()
	check(t, err)
	apis := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		apis[strings.Fields(line)[0]] = true
		if !strings.Contains(line, "REQUEST_TIMED_OUT=") || !strings.HasSuffix(line, " unread=0\n") {
			t.Error(line)
		}
	}
	if len(apis) != len(shapes) {
		t.Errorf("Kafka read responses of %d APIs, want %d", len(apis), len(shapes))
	}
}
