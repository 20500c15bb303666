package broker_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestSeriesLimitIsDynamicAndOmissionsAreReported(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		const topics = 1000
		log := new(brokertest.SharedLog)
		b := must.Value(brokertest.TryStart(t, broker.Options{FS: vfs.NewMem(),
			Logger: slog.New(slog.NewTextHandler(log, nil)),
			Properties: map[string]string{"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0",
				brokertest.AdminKey: "127.0.0.1:0", config.MemoryLimitKey: "-1"}}))
		defer brokertest.Stop(t, b)
		client, create := brokertest.LedgerClient(t, b), kmsg.NewPtrCreateTopicsRequest()
		for i := range topics {
			create.Topics = append(create.Topics,
				kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("t", i), NumPartitions: 1, ReplicationFactor: 1})
		}
		must.Value(client.Try(create))
		check := func(limit, omittedTopicSeries float64) {
			t.Helper()
			var samples brokertest.Samples
			eventually.True(t, "the limit and the topics", func() bool {
				samples = brokertest.Scrape(t, b)
				return samples["metrics_max_series"] == limit && samples["partitions"] == topics
			})
			samples.Check(t, brokertest.Samples{`metrics_omitted_series{detail="topic"}`: omittedTopicSeries})
			if _, shown := samples[`topic_size_bytes{topic="t0"}`]; shown != (omittedTopicSeries == 0) {
				t.Errorf("with the limit %v, topics are shown: %t", limit, shown)
			}
		}
		check(100_000, 0)
		must.Succeed(t, client.SetConfigs(t, kmsg.ConfigResourceTypeBroker, "", config.MaxSeriesKey, "9000"))
		check(9000, 9*topics)
		check(9000, 9*topics)
		must.Succeed(t, client.SetConfigs(t, kmsg.ConfigResourceTypeBroker, "", config.MaxSeriesKey, "20000"))
		check(20_000, 0)
		for _, part := range []string{"to show them\" details=topic needed=", "has all details again"} {
			if n := strings.Count(log.String(), part); n != 1 {
				t.Errorf("%d lines have %q:\n%s", n, part, log)
			}
		}
	})
}
