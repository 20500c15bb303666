//go:build linux && oracle

package overload

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
)

const recoveryLimit = time.Minute

// awaitRecovery returns the time from the end of the load until each broker has told a new client that all brokers are
// live and all ISRs are full, and a new producer has written a record.
func (r *run) awaitRecovery(ctx context.Context, loadEnd time.Time, topic string) (elapsed time.Duration, ok bool) {
	ctx, cancel := context.WithDeadline(ctx, loadEnd.Add(recoveryLimit))
	defer cancel()
	for _, n := range r.Brokers {
		r.awaitHealthyView(ctx, n)
	}
	producer := r.newClient(ctx, kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(retryInterval))
	defer producer.Close()
	err := r.acks.writeSmall(ctx, producer, topic, 0)
	return time.Since(loadEnd), err == nil
}

func (r *run) awaitHealthyView(ctx context.Context, n *cluster.Node) {
	client := r.newClient(ctx, kgo.SeedBrokers(n.Addr), kgo.SASL(cluster.Login(cluster.AdminUser).AsSha256Mechanism()))
	defer client.Close()
	for {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		if err == nil && len(m.Brokers) == len(r.Brokers) && !slices.ContainsFunc(m.Topics, underReplicated) {
			return
		}
		if !sleep(ctx, retryInterval) {
			return
		}
	}
}

func underReplicated(topic kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(topic.Partitions, func(p cluster.Partition) bool { return !cluster.InSync(p) })
}
