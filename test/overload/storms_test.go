//go:build linux && oracle

package overload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/trial"
)

var clientsFlag = flag.Int("overload-clients", 3000, "the number of clients in the reconnect storm")

const (
	backlogProducers = 500
	backlogBatches   = 20 // of each producer

	backfillConsumers  = 500
	backfillPartitions = 2
	backfillRecords    = 512 // in each partition
	recordsPerMiB      = 16

	groups          = 10
	membersPerGroup = 50
	longestStay     = 4 * time.Second
)

// split divides a number of clients between the libraries. A client of librdkafka costs several threads.
func split(clients int) (franzGo, librdkafka int) { return clients - clients/25, clients / 25 }

// prepareReconnect stops the leader of many producers. Each of them then writes one record within a second, for which
// it has to find the new leader, which is the target. Meanwhile, the old leader starts again.
func prepareReconnect(t *testing.T, r *run) load {
	r.restarted = r.Broker(r.brokersFrom(r.target)[1])
	r.MoveReplicas(t, r.topic, slices.Repeat([][]int32{r.brokersFrom(r.restarted, r.target)}, r.partitions)...)
	r.ElectPreferred(t, r.topic)
	franzGo, librdkafka := split(*clientsFlag)
	others := r.startLibrdkafka(t, librdkafkaLoad{Kind: "produce", Clients: librdkafka, Records: 1}, smallValue)
	producers := r.connectProducers(t, franzGo, kgo.DisableIdempotentWrite())

	r.restarted.Stop(t)
	cluster.Retry(t, "the fencing that ends the shutdown", func(ctx context.Context) error {
		m, err := r.target.Metadata(ctx)
		if err == nil && slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
			return b.NodeID == r.restarted.ID
		}) {
			return errors.New("the broker is still live")
		}
		return err
	})
	return others.beside(func(ctx context.Context) int {
		defer producers.close()
		return sum(franzGo, func(i int) int {
			sleep(ctx, time.Second*time.Duration(i)/time.Duration(franzGo))
			return r.acks.write(ctx, producers[i], r.topic, i%r.partitions, smallValue, 1)
		})
	})
}

// prepareBacklog lets idempotent producers send all their large batches at once, with five requests in flight each.
func prepareBacklog(t *testing.T, r *run) load {
	franzGo, librdkafka := split(backlogProducers)
	others := r.startLibrdkafka(t, librdkafkaLoad{Kind: "produce", Clients: librdkafka, Records: backlogBatches,
		Config: map[string]any{"enable.idempotence": true, "compression.type": "gzip", "compression.level": 1}}, largeValue)
	producers := r.connectProducers(t, franzGo, kgo.WithCompressor(gzipOnce))
	return others.beside(func(ctx context.Context) int {
		defer producers.close()
		return sum(franzGo, func(i int) int {
			return r.acks.write(ctx, producers[i], r.topic, i%r.partitions, largeValue, backlogBatches)
		})
	})
}

func (r *run) connectProducers(t *testing.T, n int, options ...kgo.Opt) fleet {
	return connectFleet(t, n, func(i int) (*kgo.Client, error) {
		client := r.newClient(t.Context(), options...)
		return client, r.acks.writeSmall(t.Context(), client, r.topic, i%r.partitions)
	})
}

// prepareBackfill lets each consumer read one uncompressed partition from its start.
func prepareBackfill(t *testing.T, r *run) load {
	producer := r.newClient(t.Context())
	defer producer.Close()
	for partition := range r.partitions {
		n := r.acks.write(t.Context(), producer, r.topic, partition, largeValue[:1<<20/recordsPerMiB], backfillRecords)
		if n != backfillRecords {
			t.Fatalf("wrote %d of %d records", n, backfillRecords)
		}
	}
	franzGo, librdkafka := split(backfillConsumers)
	others := r.startLibrdkafka(t, librdkafkaLoad{Kind: "backfill", Clients: librdkafka, Records: backfillRecords}, nil)
	// A consumer fetches once, and then waits for the application.
	consumers := connectFleet(t, franzGo, func(i int) (*kgo.Client, error) {
		client := r.newClient(t.Context(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
			r.topic: {int32(i % r.partitions): kgo.NewOffset().AtStart()}}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		return client, client.PollRecords(ctx, 1).Err()
	})
	records := others.beside(func(ctx context.Context) int {
		defer consumers.close()
		return sum(franzGo, func(i int) int { return readToEnd(ctx, consumers[i]) })
	})
	return func(ctx context.Context) (outcome, error) {
		o, err := records(ctx)
		o.Work /= recordsPerMiB
		o.LibrdkafkaWork /= recordsPerMiB
		return o, err
	}
}

// readToEnd returns the number of records that it has read, without those that the client had fetched before.
func readToEnd(ctx context.Context, consumer *kgo.Client) int {
	read := -int(consumer.BufferedFetchRecords())
	for last := int64(0); last < backfillRecords-1 && ctx.Err() == nil; {
		for record := range consumer.PollFetches(ctx).RecordsAll() {
			last = record.Offset
			read++
		}
	}
	return max(read, 0)
}

// prepareRebalance makes the target the coordinator of all groups. Half of them use each group protocol. Each member
// leaves soon after it has got a partition, and a new client replaces it.
func prepareRebalance(t *testing.T, r *run) load {
	r.MakeLeader(t, kafka.OffsetsTopic, r.target)
	seed := trial.Seed(t)
	franzGo, librdkafka := split(groups * membersPerGroup)
	others := r.startLibrdkafka(t, librdkafkaLoad{Kind: "rebalance", Clients: librdkafka, Groups: groups,
		StaySeconds: longestStay.Seconds() / 2}, nil)
	return others.beside(func(ctx context.Context) int {
		return sum(franzGo, func(i int) (joins int) {
			rng := rand.New(rand.NewPCG(seed, uint64(i)))
			for r.joinAndLeave(ctx, i%groups, time.Duration(rng.Int64N(int64(longestStay)))) {
				joins++
			}
			return joins
		})
	})
}

// joinAndLeave reports whether a new member got a partition before ctx ended.
func (r *run) joinAndLeave(ctx context.Context, group int, stay time.Duration) bool {
	assigned := make(chan struct{})
	noteAssigned := sync.OnceFunc(func() { close(assigned) })
	options := []kgo.Opt{kgo.ConsumeTopics(r.topic), kgo.ConsumerGroup(fmt.Sprint(r.topic, "-", group)),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			if len(added[r.topic]) > 0 {
				noteAssigned()
			}
		})}
	if group%2 == 1 {
		options = append(options, kgo.ServerSideBalancer())
	}
	member := r.newClient(ctx, options...)
	defer member.Close()
	select {
	case <-assigned:
		sleep(ctx, stay)
		return true
	case <-ctx.Done():
		return false
	}
}
