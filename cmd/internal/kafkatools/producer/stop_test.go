//go:build long

package producer

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/tidemarktest"
)

func TestSignalEndsRetries(t *testing.T) {
	b := brokerWithTopic(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	b.Inject(kmsg.Produce, tidemarktest.Fault{Err: kerr.NotEnoughReplicas, Match: func(*tidemarktest.Request) bool {
		interrupt()
		return true
	}})
	if said := produceWith(ctx, b, ConsoleTool, "v\n", "+retries=100000"); !strings.Contains(said, "closed forcefully") {
		t.Errorf("got:\n%s", said)
	}
}
