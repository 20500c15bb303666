package producer

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

const lossWarning = "records may be missing"

func produceWithoutAcks(t *testing.T, b *tidemarktest.Broker, input string) (status int, said string) {
	var out transcript
	env := &cli.Env{Stdin: strings.NewReader(input), Stdout: io.Discard, Stderr: &out, Now: time.Now}
	status = ConsoleTool.Run(t.Context(), env,
		strings.Fields("--topic t --request-required-acks 0 --bootstrap-server "+b.Addr()+" "+keyedLines))
	return status, out.String()
}

func TestWithoutAcksOnlyTheLongLinesAreLost(t *testing.T) {
	before, first := numberedLines(0, 2000)
	after, last := numberedLines(2000, 4000)
	long := "long\t" + strings.Repeat("x", 50_000) + "\n"
	for name, input := range map[string]string{
		"first": long + before + after, "middle": before + long + after, "last": before + after + long,
		"several": before + long + long + after + long,
	} {
		b := brokerWithConfigs(t, 1, map[string]string{"max.message.bytes": "20000"})
		if status, said := produceWithoutAcks(t, b, input); status != 1 || !strings.Contains(said, lossWarning) {
			t.Errorf("%s: status %d after:\n%.1000s", name, status, said)
		}
		if got := storedKeys(t, b); !slices.Equal(got, slices.Concat(first, last)) {
			t.Errorf("%s: the %d stored records are not the other lines in their order", name, len(got))
		}
	}
}

func TestWithoutAcksAnInvalidRecordFailsTheCommand(t *testing.T) {
	lines, _ := numberedLines(0, 2000)
	for _, input := range []string{"no key\n", lines + "no key\n", lines + "no key\n" + lines} {
		b := brokerWithConfigs(t, 1, map[string]string{"cleanup.policy": "compact"})
		if status, said := produceWithoutAcks(t, b, input); status != 1 || !strings.Contains(said, lossWarning) {
			t.Errorf("%d bytes: status %d after:\n%.1000s", len(input), status, said)
		}
	}
}

func TestWithoutAcksFewRequestsWaitForTheBroker(t *testing.T) {
	b := brokerWithConfigs(t, 1, nil)
	produces := b.Inject(kmsg.Produce, tidemarktest.Fault{})
	probes := b.Inject(kmsg.ApiVersions, tidemarktest.Fault{})
	input, keys := numberedLines(0, 30_000)
	status, said := produceWithoutAcks(t, b, input)
	if probes.Hits() > produces.Hits()/4 {
		t.Errorf("%d ApiVersions requests for %d Produce requests", probes.Hits(), produces.Hits())
	}
	if got := storedKeys(t, b); status != 0 || said != "" || !slices.Equal(got, keys) {
		t.Errorf("status %d and %d stored records after:\n%.1000s", status, len(got), said)
	}
}

func TestWithoutAcksARestartDuringAPauseIsNoLoss(t *testing.T) {
	b := brokerWithConfigs(t, 1, nil)
	var confirmations atomic.Int32
	b.Inject(kmsg.ApiVersions, tidemarktest.Fault{After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			if r.Body.GetVersion() == 0 { // the library uses a later version
				confirmations.Add(1)
			}
			return nil
		}})
	input, wait := startConsole(t, b, "--request-required-acks 0")
	fmt.Fprintln(input, "k\tlonger value")
	eventually.True(t, "the confirmation of the largest request", func() bool { return confirmations.Load() == 1 })
	fmt.Fprintln(input, "k\tvalue")
	eventually.True(t, "a confirmation after the pause", func() bool { return confirmations.Load() == 2 })
	eventually.True(t, "the second line", func() bool { return len(storedKeys(t, b)) == 2 })
	must.Succeed(t, b.Restart())
	if said := wait(); strings.Contains(said, lossWarning) {
		t.Errorf("got:\n%.1000s", said)
	}
}
