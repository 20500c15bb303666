//go:build linux && oracle

package power

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"tidemark/test/harness/blockdev"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

const (
	events = "events" // has the records outside transactions
	orders = "orders"
	audit  = "audit" // never has a flush setting of its own

	partitionsPerTopic = 2

	// committer is a group that commits the offsets 1, 2, 3 and so on outside transactions.
	committer = "committer"

	// The workload runs for at least this long, and until each writer has made this many writes.
	minDuration = 8 * time.Second
	minWrites   = 10

	burstRecords, burstRecordSize = 100, 190_000
)

var (
	topics = []string{events, orders, audit}

	// The groups commit offsets for another partition after the restart, so that the recovered ones can be checked.
	inputBefore, inputAfter = partition{events, 0}, partition{events, 1}

	producers = []struct {
		name      string
		partition partition
		options   []kgo.Opt
	}{
		{"idempotent-a", partition{events, 0}, nil},
		{"idempotent-b", partition{events, 0}, nil},
		{"acks-1", partition{events, 1}, []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())}},
	}
)

// timeline holds the times at which each writer's first, second and later writes reached some stage.
type timeline struct {
	mu    sync.Mutex
	times map[string][]time.Time
}

func newTimeline() *timeline { return &timeline{times: map[string][]time.Time{}} }

func (l *timeline) add(writer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times[writer] = append(l.times[writer], time.Now())
}

func (l *timeline) countBefore(writer string, at time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, _ := slices.BinarySearchFunc(l.times[writer], at, time.Time.Compare)
	return n
}

// history is what the clients and the disks saw during a workload.
type history struct {
	start, end   time.Time
	acknowledged *timeline
	endRequested *timeline             // of transactions
	disks        []*blockdev.Recording // by node
}

func (c cluster) createTopics(t *testing.T, sync bool) {
	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	admin := kadm.NewClient(c.client(ctx))
	for _, topic := range topics {
		configs := map[string]*string{}
		if sync && topic != audit {
			configs["flush.messages"] = new("1")
		}
		_, err := admin.CreateTopic(ctx, partitionsPerTopic, -1, configs, topic)
		must.Succeed(t, err)
	}
}

// record starts the cluster, runs the workload while the disks record, and kills the nodes.
func (s scenario) record(t *testing.T, c cluster, seeds *rand.Rand) *history {
	for _, n := range c {
		n.disk.StartRecording()
	}
	must.Succeed(t, c.start(t))
	c.createTopics(t, s.flush.topicSyncs)

	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	h := &history{start: time.Now(), acknowledged: newTimeline(), endRequested: newTimeline()}
	repeat := func(name string, write func(n int, random *rand.Rand) error, meanPause func(n int) time.Duration) {
		random := fork(seeds)
		group.Go(func() error {
			for n := 1; n <= minWrites || time.Since(h.start) < minDuration; n++ {
				if err := write(n, random); err != nil {
					return fmt.Errorf("%s: %w", keyOf(name, n), err)
				}
				h.acknowledged.add(name)
				time.Sleep(time.Duration((0.5 + random.Float64()) * float64(meanPause(n))))
			}
			return nil
		})
	}
	for i, p := range producers {
		client, size, pause := c.client(ctx, p.options...), 8000, every(40*time.Millisecond)
		if s.bursts && i == 0 {
			size, pause = burstRecordSize, betweenBursts
		}
		repeat(p.name, func(n int, random *rand.Rand) error {
			return client.ProduceSync(ctx, p.partition.record(keyOf(p.name, n), random.IntN(2*size))).FirstErr()
		}, pause)
	}
	for _, a := range applications {
		client := c.client(ctx, a.options()...)
		repeat(a.id, func(n int, random *rand.Rand) error {
			if err := a.write(ctx, client, n, inputBefore); err != nil {
				return err
			}
			time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond) // many cuts should find it open
			h.endRequested.add(a.id)
			return client.EndTransaction(ctx, kgo.TransactionEndTry(!aborts(n)))
		}, every(40*time.Millisecond))
	}
	admin := kadm.NewClient(c.client(ctx))
	repeat(committer, func(n int, _ *rand.Rand) error {
		var offsets kadm.Offsets
		offsets.AddOffset(inputBefore.topic, inputBefore.index, int64(n), -1)
		return retry(ctx, func() error { return admin.CommitAllOffsets(ctx, committer, offsets) })
	}, every(80*time.Millisecond))
	// Writeback would hide a periodic flush that does not run.
	if s.flush.maxDelay == 0 {
		for _, n := range c {
			repeat("writeback", func(_ int, random *rand.Rand) error { return n.disk.WriteBack(random) },
				every(200*time.Millisecond))
		}
	}
	must.Succeed(t, group.Wait())

	h.end = time.Now()
	for _, n := range c {
		h.disks = append(h.disks, n.disk.StopRecording())
		n.process.Kill(t)
	}
	return h
}

func every(pause time.Duration) func(int) time.Duration {
	return func(int) time.Duration { return pause }
}

func betweenBursts(n int) time.Duration {
	if n%burstRecords == 0 {
		return 1500 * time.Millisecond
	}
	return 0
}

// fork returns an independent generator, so that the timing of its user does not change the choices of others.
func fork(random *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(random.Uint64(), 0)) }
