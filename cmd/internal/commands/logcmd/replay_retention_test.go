package logcmd

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestReplayIntoATopicWithRetention(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1, "retention.ms=604800000")
	s.produce(&kgo.Record{Topic: "a", Timestamp: s.now}, &kgo.Record{Topic: "a", Timestamp: s.now.AddDate(0, 0, -8)})

	s.create("equal", 1, "retention.ms=604800000")
	s.expect("--topic a --from 1 --as equal --apply", 2, "would delete records that are", "--add-config retention.ms=-1")

	s.create("full", 1, "retention.bytes=100")
	s.fill("full", 1, 1)
	s.expect("--topic a --to 1 --as full --apply", 2, "records that the topic already has")
	s.expect("--topic a --to 1 --as full --apply --allow-deletion", 0, "wrote 1 record")
}

func TestReplayIntoATopicThatCompactsSooner(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	const compact, lag = "cleanup.policy=compact", "min.compaction.lag.ms=31536000000"
	s.create("a", 1, compact, lag)
	s.produce(&kgo.Record{Topic: "a", Key: []byte("k")}, &kgo.Record{Topic: "a", Key: []byte("k")})
	s.create("sooner", 1, compact)
	s.expect("--topic a --as sooner --apply", 2, "--add-config "+lag)
	s.create("equal", 1, compact, lag)
	s.expect("--topic a --as equal --apply", 0, "wrote 2 records")
}
