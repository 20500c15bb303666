//go:build linux && oracle

package power

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// afterRestart is the number of the transaction that an application commits after a restart.
const afterRestart = 1_000_000

type recordID struct {
	partition partition
	key       string
}

// deliveries counts how often a consumer received each record.
type deliveries map[recordID]int

// resume restarts the applications, each of which must commit a transaction at its first attempt. A new application
// then writes to every partition, and a read_committed group must reach all these records. If it does not, the result
// is nil.
func (c cluster) resume(r *run) deliveries {
	last := application{id: "new"}
	for _, topic := range topics {
		for i := range int32(partitionsPerTopic) {
			last.partitions = append(last.partitions, partition{topic, i})
		}
	}
	awaited := map[recordID]bool{}
	for _, a := range append(slices.Clone(applications), last) {
		if a.abandoned {
			continue
		}
		if err := c.commitOnce(r, a); err != nil {
			r.failf("producer fails", "%s: %v", a.id, err)
			if a.id == last.id {
				return nil
			}
			continue
		}
		for _, p := range a.partitions {
			awaited[recordID{p, keyOf(a.id, afterRestart)}] = true
		}
	}
	return c.consume(r, awaited)
}

func (c cluster) commitOnce(r *run, a application) error {
	ctx, cancel := limited(r)
	defer cancel()
	client := c.client(ctx, a.options()...)
	if err := a.write(ctx, client, afterRestart, inputAfter); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

func (c cluster) consume(r *run, awaited map[recordID]bool) deliveries {
	ctx, cancel := limited(r)
	defer cancel()
	client := c.client(ctx, kgo.ConsumerGroup("reader"), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	delivered := deliveries{}
	for len(awaited) > 0 {
		fetches := client.PollFetches(ctx)
		for record := range fetches.RecordsAll() {
			id := recordID{partition{record.Topic, record.Partition}, string(record.Key)}
			delivered[id]++
			delete(awaited, id)
		}
		if err := fetches.Err(); err != nil {
			r.failf("consumer blocked", "%v; it has not received %v", err, slices.Collect(maps.Keys(awaited)))
			return nil
		}
	}
	if err := client.CommitUncommittedOffsets(ctx); err != nil {
		r.failf("consumer cannot commit", "%v", err)
	}
	return delivered
}

// checker compares what a cluster delivers after a power cut with what its clients saw before.
type checker struct {
	*run
	cluster   cluster
	flush     flushSetting
	history   *history
	cut       time.Time
	delivered deliveries
}

func (c checker) check() {
	c.checkRecords()
	c.checkOffsets()
	for _, a := range applications {
		c.checkTransactions(a)
	}
}

// checkDurability counts a writer's nth write if it was acknowledged, and fails if it is lost despite the settings.
func (c checker) checkDurability(writer string, n int, survived, syncs bool) {
	if n > c.history.acknowledged.countBefore(writer, c.cut) {
		return
	}
	c.row.acknowledged++
	if survived {
		return
	}
	c.row.lost++
	delay := c.flush.maxDelay
	if syncs || delay > 0 && n <= c.history.acknowledged.countBefore(writer, c.cut.Add(-delay)) {
		c.failf("acknowledged write lost", "%s", keyOf(writer, n))
	}
}

// writes returns the number of a writer's writes in the whole recording.
func (c checker) writes(writer string) int {
	return c.history.acknowledged.countBefore(writer, c.history.end)
}

func (c checker) checkRecords() {
	for _, p := range producers {
		missing, idempotent := false, p.options == nil
		for n := 1; n <= c.writes(p.name); n++ {
			key := keyOf(p.name, n)
			copies := c.delivered[recordID{p.partition, key}]
			if copies > 0 && missing {
				c.failf("log is not a prefix", "%s follows a missing record", key)
			}
			if copies > 1 && idempotent {
				c.failf("duplicate", "%s", key)
			}
			missing = copies == 0
			c.checkDurability(p.name, n, copies > 0, c.flush.syncs(p.partition))
		}
	}
}

func (c checker) checkOffsets() {
	if offset, ok := c.cluster.committedOffset(c.run, committer, inputBefore); ok {
		for n := 1; n <= c.writes(committer); n++ {
			c.checkDurability(committer, n, n <= offset, c.flush.brokerSyncs)
		}
	}
}

func (c checker) checkTransactions(a application) {
	syncs := slices.ContainsFunc(a.partitions, c.flush.syncs)
	ended := c.history.endRequested.countBefore(a.id, c.cut)
	committed := func(n int) bool { return n <= ended && !aborts(n) }
	// As in Kafka, a coordinator that has lost records repeats a commit marker of transactions v1, which ends whichever
	// transaction is open in the partition.
	mayShareCommit := a.oldProtocol && !syncs
	wronglyCommitted := map[partition]bool{}
	latest := 0
	for n := 1; n <= c.writes(a.id); n++ {
		key := keyOf(a.id, n)
		var found []partition
		for _, p := range a.partitions {
			copies := c.delivered[recordID{p, key}]
			if copies > 0 {
				found, latest = append(found, p), n
			}
			if copies > 1 {
				c.failf("duplicate", "%s in %v", key, p)
			}
		}
		whole := len(found) == len(a.partitions)
		if committed(n) {
			c.checkDurability(a.id, n, whole, syncs)
		} else {
			for _, p := range found {
				if !mayShareCommit || wronglyCommitted[p] {
					c.failf("aborted record delivered", "%s in %v; the producer had ended %d transactions", key, p, ended)
				}
				wronglyCommitted[p] = true
			}
		}
		if syncs && len(found) > 0 && !whole {
			c.failf("partial transaction", "%s is only in %v", key, found)
		}
	}
	offset, ok := c.cluster.committedOffset(c.run, a.id, inputBefore)
	if offset > 0 && !committed(offset) && !mayShareCommit {
		c.failf("aborted offset committed", "%s; the producer had ended %d transactions", keyOf(a.id, offset), ended)
	}
	if ok && syncs && offset != latest {
		c.failf("partial transaction", "the last record is %s, but the offset is %d", keyOf(a.id, latest), offset)
	}
}
