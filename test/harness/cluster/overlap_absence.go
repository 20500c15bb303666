package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/must"
)

// shortExpiry replaces the day after which tombstones, transaction markers and producers expire by default.
const shortExpiry = 10 * time.Second

func checkExpiryOften(o *Options) {
	o.Settings["log.cleaner.backoff.ms"], o.Settings["producer.id.expiration.check.interval.ms"] = "2000", "2000"
}

// planAbsence keeps a broker down until the tombstones and markers that it has missed are due to expire, also in the
// coordinators' topics. It returns during the other faults.
func (s *overlap) planAbsence() []func() {
	c, t, expiry := s.Cluster, s.t, fmt.Sprint(shortExpiry.Milliseconds())
	for _, topic := range append(slices.Clone(CoordinatorTopics), tableTopic) {
		for key, value := range map[string]string{"delete.retention.ms": expiry, "segment.ms": "2000",
			"min.cleanable.dirty.ratio": "0", "min.compaction.lag.ms": "0"} {
			Retry(t, "a config of "+topic, func(ctx context.Context) error { return RequestConfig(ctx, c, topic, key, value) })
		}
	}
	admin := kadm.NewClient(c.Client(t))
	defer admin.Close()
	const group = "deleted-group"
	must.Succeed(t, admin.CommitAllOffsets(t.Context(), group, kadm.Offsets{tableTopic: {0: {At: 1, LeaderEpoch: -1}}}))

	absent := c.Broker(pick(s.rng, replicasFrom(s.lossy)))
	s.known.transact(t, 6, sync.OnceFunc(func() { s.takeDown(absent, byStop, " for longer than any expiry") }))
	Retry(t, "the deletion of a group", func(ctx context.Context) error {
		_, err := admin.DeleteGroup(ctx, group)
		return err
	})
	// Producers expire only now, because a retry after the expiry would be stored twice.
	s.setProducerExpiry(admin, kadm.AlterConfig{Value: &expiry})
	s.known.keepCompacting(t, 4*shortExpiry)
	s.setProducerExpiry(admin, kadm.AlterConfig{Op: kadm.DeleteConfig})
	s.ends[0].at = time.Now().Add(s.upTo(10 * time.Second))
	return []func(){s.maybe(s.loseSegments)}
}

func (s *overlap) setProducerExpiry(admin *kadm.Client, change kadm.AlterConfig) {
	change.Name = "producer.id.expiration.ms"
	Retry(s.t, "a change of "+change.Name, func(ctx context.Context) error {
		results, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

// planStaleReplica adds a topic with two replicas. One misses the later records, and the other loses some of the
// earlier ones.
func (s *overlap) planStaleReplica() []func() {
	const topic, batches = "two-replicas", 5
	c, t, stale := s.Cluster, s.t, s.second.next()
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "1", "segment.ms": "1"},
		[]int32{s.lossy.ID, stale.ID})
	s.known.fill(t, topic, batches)
	onBoth := s.lossy.SegmentFiles(topic, 0)
	s.takeDown(stale, byStop, "")
	s.known.fill(t, topic, batches)
	time.Sleep(cachedFor + time.Second)
	s.stopOrKill(s.lossy)
	s.damageOneOf(s.lossy, onBoth, pick(s.rng, []string{"remove", "halve", "zero", "flip"}))
	s.lossy.syncDisk()
	return []func(){s.maybe(s.loseSegments)}
}
