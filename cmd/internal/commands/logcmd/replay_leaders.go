package logcmd

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/parallel"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
)

// leaderCheckTimeout limits the wait for a broker that is down but still listed.
const leaderCheckTimeout = 2 * time.Second

// checkLeaders returns an error if any broker knows a later leader of a source partition. A leader that does not know
// that it was deposed reports an old end offset, and the plan would lack the newer records for good.
func (r *replayRun) checkLeaders(sources []target.Target) error {
	if !r.readsCluster() {
		return nil
	}
	epochs := map[kafka.TopicPartition]int32{}
	for _, t := range sources {
		if p, ok := t.Source.(*clusterlog.Partition); ok && p.LeaderEpoch() >= 0 {
			epochs[t.TopicPartition()] = p.LeaderEpoch()
		}
	}
	if len(epochs) == 0 {
		return nil
	}
	var topics []kmsg.MetadataRequestTopic
	for _, partitions := range byTopic(sources) {
		topics = append(topics, kmsg.MetadataRequestTopic{Topic: &partitions[0].Topic})
	}
	addresses := r.live.Addresses()
	return parallel.For(len(addresses), len(addresses), func(i int) error {
		conn, err := r.live.Admin().NewConn(addresses[i])
		if err != nil {
			return err
		}
		defer conn.Close()
		response, err := cli.Try[*kmsg.MetadataResponse](r.ctx, cli.Limit(conn, leaderCheckTimeout),
			&kmsg.MetadataRequest{Topics: topics})
		if err != nil { // the replay must work while a broker is down
			return r.ctx.Err()
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				name := kafka.TopicPartition{Topic: cli.OrNull(t.Topic), Partition: p.Partition}
				if epoch, found := epochs[name]; found && p.LeaderEpoch > epoch {
					return fmt.Errorf("%s has a new leader, and the end offset from its former one may be outdated: run the "+
						"command again, or with --bootstrap-server %s if this error recurs", name, addresses[i])
				}
			}
		}
		return nil
	})
}
