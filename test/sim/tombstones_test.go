//go:build synctests

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/cluster/replica"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// absence is a scenario in which broker 2 misses a tombstone, an abort marker and a commit marker of topic "t".
type absence struct {
	*cluster.Cluster
	t                      *testing.T
	plain, aborts, commits *kgo.Client
	follower               *cluster.Node
}

const missedExpiry = "may have missed an expired tombstone"

// withAbsence stops broker 2 and runs a scenario that brings it back. It then checks what each replica serves, and
// whether broker 2 has copied its log again.
func withAbsence(policy string, copiesAgain bool, scenario func(absence)) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", eagerCompaction(policy), []int32{1, 2, 3})
		a := absence{c, t, c.Client(t), c.Client(t, kgo.TransactionalID("a")), c.Client(t, kgo.TransactionalID("c")),
			c.Broker(2)}
		put(t, a.plain, "deleted", "old")
		put(t, a.plain, "kept", "unique")
		must.Succeed(t, a.aborts.BeginTransaction(), a.commits.BeginTransaction())
		put(t, a.aborts, "aborted", "never")
		put(t, a.commits, "replaced", "1")
		a.follower.Stop(t)
		must.Succeed(t, a.aborts.EndTransaction(t.Context(), kgo.TryAbort),
			a.commits.EndTransaction(t.Context(), kgo.TryCommit), a.aborts.BeginTransaction())
		put(t, a.plain, "deleted", "")
		put(t, a.plain, "replaced", "2")
		put(t, a.aborts, "committed", "yes")
		must.Succeed(t, a.aborts.EndTransaction(t.Context(), kgo.TryCommit))
		scenario(a)
		want := map[string]string{"replaced": "2", "committed": "yes", "filler": "x"}
		if offsetOf(t, c, replica.Earliest) == 0 {
			want["kept"] = "unique"
		}
		for _, n := range c.Brokers {
			c.WaitInSync(t, "t")
			c.MakeLeader(t, "t", n)
			if got := n.Table(t, "t"); !maps.Equal(got, want) {
				t.Errorf("%v serves %v, want %v", n, got, want)
			}
			if got := strings.Contains(n.History(), missedExpiry); got != (copiesAgain && n == a.follower) {
				t.Errorf("%v has copied its log again: %v", n, got)
			}
		}
	}
}

// fill keeps the cleaner busy for some seconds.
func (a absence) fill(seconds int) {
	for range seconds {
		put(a.t, a.plain, "filler", "x")
	}
}

// deleteBefore deletes records without waiting for a full ISR.
func (a absence) deleteBefore(offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, offset, -1)
	deleted, err := kadm.NewClient(a.plain).DeleteRecords(a.t.Context(), offsets)
	must.Succeed(a.t, err, deleted["t"][0].Err)
}

func (a absence) wantTombstone(want bool, nodes ...*cluster.Node) {
	for _, n := range nodes {
		stored, err := n.StoredLog("t", 0)
		got := slices.ContainsFunc(stored.Records, func(r *kgo.Record) bool { return r.Value == nil })
		if err != nil || got != want {
			a.t.Errorf("%v has the tombstone: %v, %v", n, got, err)
		}
	}
}

func (a absence) stayAway() {
	a.fill(40)
	a.wantTombstone(true, a.Broker(1), a.Broker(3))
	wantPageWithin(a.t, time.Minute, a.Broker(3), "/why", http.StatusOK,
		"beyond delete.retention.ms, because it is out of sync on broker 2")
	a.follower.Start(a.t)
	a.WaitInSync(a.t, "t")
	time.Sleep(30 * time.Second)
	a.wantTombstone(false, a.Broker(1), a.Broker(3))
}

func (a absence) assignAgain() {
	a.MoveReplicas(a.t, "t", []int32{1, 3})
	a.fill(40)
	a.wantTombstone(false, a.Broker(1), a.Broker(3))
	for _, segment := range a.follower.SegmentFiles("t", 0) { // a pause of a few minutes is normal in a reassignment
		must.Succeed(a.t, a.follower.FS.Chtimes(segment, time.Now().Add(-time.Hour)))
	}
	assignToAll(a.t, a.Cluster)
	a.follower.Start(a.t)
}

// assignToAll begins a reassignment of topic "t" to the brokers 1 to 3.
func assignToAll(t *testing.T, c *cluster.Cluster) {
	cluster.Retry(t, "the reassignment", func(ctx context.Context) error {
		_, err := c.Request(ctx, cluster.ReassignmentRequest("t", 0, []int32{1, 2, 3}, true))
		return err
	})
	c.WaitFor(t, "t", "three replicas", func(p cluster.Partition) bool { return len(p.Replicas) == 3 })
}

func (a absence) restoreBackup(restartOthers bool) {
	restore := a.follower.BackUp(a.t, a.follower.Dir())
	a.follower.Start(a.t)
	a.fill(40)
	a.wantTombstone(false, a.Brokers...)
	if restartOthers {
		a.restartInTurn(a.Broker(1), a.Broker(3))
	}
	a.follower.Stop(a.t)
	restore()
	a.follower.Start(a.t)
	a.restartInTurn(a.follower)
}

func (a absence) restartInTurn(nodes ...*cluster.Node) {
	for _, n := range nodes {
		a.WaitInSync(a.t, "t")
		n.Stop(a.t)
		a.fill(6)
		n.Start(a.t)
	}
	a.WaitInSync(a.t, "t")
}

func deletedGroupStaysDeleted(t *testing.T, c *cluster.Cluster) {
	const topic = "__consumer_offsets"
	c.CreateTopic(t, topic, eagerCompaction("compact"), []int32{1, 2, 3})
	c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
	admin := kadm.NewClient(c.Client(t))
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 1, -1)
	commit := func(group string) {
		cluster.Retry(t, "a commit", func(ctx context.Context) error { return admin.CommitAllOffsets(ctx, group, offsets) })
		time.Sleep(time.Second)
	}
	commit("deleted")
	c.Broker(2).Stop(t)
	must.Succeed(t, must.Value(admin.DeleteGroup(t.Context(), "deleted")).Err)
	for range 40 {
		commit("other")
	}
	c.Broker(2).Start(t)
	c.WaitInSync(t, topic)
	c.MakeLeader(t, topic, c.Broker(2))
	commit("other")
	cluster.Retry(t, "no offsets", func(ctx context.Context) error {
		fetched, err := admin.FetchOffsets(ctx, "deleted")
		if len(fetched) > 0 {
			return errors.Join(err, fmt.Errorf("the group has %v", fetched))
		}
		return err
	})
}

func eagerCompaction(policy string) map[string]string {
	return map[string]string{"cleanup.policy": policy, "segment.ms": "100", "min.cleanable.dirty.ratio": "0",
		"delete.retention.ms": "20000"}
}

func TestNoReplicaSilentlyMissesATombstoneOrMarker(t *testing.T) {
	const followerEnd = 4
	o := cluster.Options{Brokers: cluster.AllGo, Settings: map[string]string{"log.cleaner.backoff.ms": "500",
		"offsets.topic.num.partitions": "1",
		"tidemark.admin.listener":      healthOptions.Settings["tidemark.admin.listener"]}}
	runEach(t, o, scenarios{
		"deleted group":      deletedGroupStaysDeleted,
		"absent follower":    withAbsence("compact", false, absence.stayAway),
		"compact and delete": withAbsence("compact,delete", false, absence.stayAway),
		"repair from absent follower": withAbsence("compact", false, func(a absence) {
			a.stayAway()
			a.restartInTurn(a.Broker(3)) // makes broker 2 the first source
			flipIn(a.t, a.Broker(1), a.Broker(1).SegmentFiles("t", 0)[0], "unique", 0)
			a.fill(10)
			a.Broker(1).AwaitLog(a.t, "repaired a corrupt segment")
		}),
		"rolling restarts": withAbsence("compact", false, func(a absence) {
			a.fill(5)
			a.follower.Start(a.t)
			a.restartInTurn(slices.Concat(a.Brokers, a.Brokers)...)
		}),
		"empty disk": withAbsence("compact", false, func(a absence) {
			a.follower.Wipe(a.t)
			a.assignAgain()
		}),
		"assigned again":          withAbsence("compact", true, absence.assignAgain),
		"restored":                withAbsence("compact", true, func(a absence) { a.restoreBackup(false) }),
		"restored after restarts": withAbsence("compact", true, func(a absence) { a.restoreBackup(true) }),
		"deleted up to its log end": withAbsence("compact,delete", true, func(a absence) {
			a.deleteBefore(followerEnd)
			a.assignAgain()
		}),
		"markers were deleted": withAbsence("compact,delete", false, func(a absence) {
			a.deleteBefore(followerEnd + 2)
			a.fill(30)
			a.follower.Start(a.t)
		}),
	})
}

// fillCompacted writes old records to topic "t", and waits until compaction has left a gap in every batch and has
// removed the tombstones.
func fillCompacted(t *testing.T, c *cluster.Cluster) {
	client, old := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression())), time.Now().Add(-72*time.Hour)
	for i := range 60 {
		at := old.Add(time.Duration(i) * time.Second)
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte("deleted"), Timestamp: at},
			&kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: make([]byte, 4000), Timestamp: at}).FirstErr())
	}
	for range 25 {
		put(t, client, "filler", "x")
	}
}

func TestCopyOfACompactedLogContinuesAcrossElections(t *testing.T) {
	o := cluster.Options{Brokers: cluster.AllGo,
		Settings: map[string]string{"log.cleaner.backoff.ms": "500", "replica.fetch.max.bytes": "5000"}}
	runAndVerify(t, o, func(t *testing.T, c *cluster.Cluster) {
		configs, added := eagerCompaction("compact"), c.Broker(3)
		configs["follower.replication.throttled.replicas"] = "0:3"
		c.CreateTopic(t, "t", configs, []int32{1, 2})
		fillCompacted(t, c)
		c.MustTidemark(t, "kafka-configs", "--bootstrap-server", added.Addr, "--alter", "--broker", "3",
			"--add-config", "follower.replication.throttled.rate=2000")
		assignToAll(t, c)
		time.Sleep(time.Second)
		for _, id := range []int32{1, 2, 3, 1} {
			c.Broker(id).Stop(t)
			before := len(must.Value(added.StoredLog("t", 0)).Records)
			c.Broker(id).Start(t)
			time.Sleep(15 * time.Second)
			if after := len(must.Value(added.StoredLog("t", 0)).Records); after <= before || len(c.Reassigning(t)) == 0 {
				t.Fatalf("restart of broker %d: the copy went from %d to %d records, want steady progress", id, before, after)
			}
		}
		c.WaitInSync(t, "t")
		c.MakeLeader(t, "t", added)
		if keys := len(added.Table(t, "t")); keys != 61 || strings.Contains(added.History(), missedExpiry) {
			t.Errorf("the new replica has %d keys, want 61 from a single copy", keys)
		}
	})
}
