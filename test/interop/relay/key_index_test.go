//go:build oracle

package relay

import (
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/relay"
	"tidemark/vfs"
)

// Kafka starts with the config and the files, and can change the config for Tidemark's next startup.
func TestKeyIndexesSurviveHandover(t *testing.T) {
	r := &summaryRelay{relay.New(t, oracle.Version, 1), rand.New(rand.NewPCG(1, 1)), map[string]int64{}}
	enable := func(s *relay.Broker, topics string) {
		change := []kadm.AlterConfig{{Name: "tidemark.key.index.topics", Value: &topics}}
		must.Succeed(t, must.Value(kadm.NewClient(dial(t, s.Addr)).AlterBrokerConfigs(t.Context(), change))[0].Err)
	}
	awaitIndexes := func(topic string, want int) {
		eventually.True(t, topic+" has key indexes", func() bool {
			log := must.Value(commitlog.OpenReader(commitlog.Options{FS: vfs.OS(), Topic: topic,
				Dir: filepath.Join(r.Node.Dir(), topic+"-0"), Config: commitlog.DefaultConfig()}))
			defer log.Close()
			q := commitlog.CandidateQuery{Filter: filter.Filter{To: math.MaxInt64, Latest: math.MaxInt64,
				Keys: [][]byte{[]byte("7")}}}
			return must.Value(log.Candidates(q)).Stats.KeyIndexes == want
		})
	}

	s := r.Start(relay.Leg{})
	enable(s, "first")
	for _, topic := range []string{"first", "second"} {
		s.CreateTopic(t, topic, 1, "segment.bytes", "1048576", "retention.ms", "-1")
		r.produce(s, topic, 1900)
	}
	awaitIndexes("first", 1)
	r.End(s)

	s = r.Start(relay.Leg{Kafka: true})
	r.produce(s, "first", 100)
	enable(s, "first,second")
	r.End(s)
	awaitIndexes("first", 1)

	s = r.Start(relay.Leg{})
	awaitIndexes("first", 2)
	awaitIndexes("second", 1)
	r.End(s)
}
