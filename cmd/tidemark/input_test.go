package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

var newGroupHint = regexp.MustCompile(`tidemark: .*group .* yet.*\n`)

func TestAdviceOnInputThatIsAccepted(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	must.Succeed(t, b.CreateTopic(t.Context(), "t", 1, map[string]string{"retention.ms": "-1"}))
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	must.Succeed(t, err)
	defer client.Close()
	for _, minute := range []int{0, 30} {
		r := &kgo.Record{Topic: "t", Timestamp: time.Date(2020, 12, 24, 13, minute, 0, 0, time.UTC)}
		must.Succeed(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
	const (
		reset   = "kafka-consumer-groups --reset-offsets --dry-run --group g --topic t "
		streams = "kafka-streams-application-reset --dry-run --application-id a --input-topics t "
		day     = "--to-datetime 2020-12-24T"
	)
	for _, c := range []struct{ line, out, advice string }{
		{reset + day + "18:30:00.000+05:30", "g t 0 0", ""},
		{reset + day + "18:30:00.000+0530", "g t 0 0", ""},
		{reset + day + "13:00:00.5Z", "g t 0 1", ""},
		{reset + day + "13:00:00.000", "g t 0 0", "for local time, give 2020-12-24T12:00:00.000Z"},
		{reset + day + "14:00:00.000Z", "g t 0 2", "no record of t-0 is at or after 2020-12-24T14:00:00.000Z"},
		{reset + day + "13:00Z", "g t 0 0", ""},
		{streams + day + "18:30:00.000+0530", "Offset: 0", ""},
		{streams + day + "14:00:00.000Z", "Offset: 2", "no record of t-0"},
		{"kafka-get-offsets --topic t --time 1608814800001", "t:0:1", ""},
		{"kafka-get-offsets --topic t --time 1608814801", "t:0:0", "if seconds are meant"},
		{"kafka-get-offsets --topic t --time 1608814800000000", "", "if microseconds are meant"},
		{"copy-topic --topic a --topic b", "", "--topic takes one value"},
	} {
		var out, errs strings.Builder
		now := func() time.Time { return time.Now().In(time.FixedZone("CET", 3600)) }
		run(t.Context(), &cli.Env{Stdout: &out, Stderr: &errs, Now: now},
			strings.Fields("tidemark "+c.line+" --bootstrap-server "+b.Addr()))
		_, advice, advised := strings.Cut(newGroupHint.ReplaceAllString(errs.String(), ""), "tidemark: ")
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), c.out) || advised != (c.advice != "") ||
			!strings.Contains(advice, c.advice) {
			t.Errorf("%s:\n%s%s", c.line, &out, &errs)
		}
	}
}
