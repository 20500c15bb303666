package broker_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

func TestLogNamesTheClientOfAProducerID(t *testing.T) {
	var log bytes.Buffer
	b := tidemarktest.Start(t, tidemarktest.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	var want []string
	for suffix, options := range map[string][]kgo.Opt{"": nil, " transactional_id=t": {kgo.TransactionalID("t")}} {
		client := must.Value(kgo.NewClient(append(options, kgo.SeedBrokers(b.Addr()), kgo.ClientID("checkout"))...))
		id, _, err := client.ProducerID(t.Context())
		client.Close()
		must.Succeed(t, err)
		want = append(want, fmt.Sprintf(`producer id issued".* producer_id=%d epoch=0 client_id=checkout `+
			`user=User:ANONYMOUS client=127.0.0.1:\d+%s\n`, id, suffix))
	}
	must.Succeed(t, b.Close())
	for _, line := range want {
		if !regexp.MustCompile(line).Match(log.Bytes()) {
			t.Errorf("no line matches %s in\n%s", line, &log)
		}
	}
}
