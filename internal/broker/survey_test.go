package broker_test

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
	"tidemark/internal/security/auth"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

func takeSurvey(t *testing.T, b *broker.Broker) *survey.Cluster {
	return b.AdminPort().Surveyor().Take(t.Context())
}

// The group's coordinator is the first broker, and only the second has the topic.
func TestLagInAPartitionOfAnotherBroker(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		nodes.Start()
		for topic, broker := range map[string]int32{kafka.OffsetsTopic: 0, "a": 1} {
			create := controller.CreateTopics{Topics: []controller.NewTopic{{Name: topic, Partitions: -1, ReplicationFactor: -1,
				Assignments: []controller.Assignment{{Brokers: []int32{broker}}}}}}
			eventually.NoError(t, func() error { // an election can depose the controller that is asked
				active, _ := activeVoter(nodes)
				_, err := quorum.Ask[controller.CreateTopicsResult](t.Context(), active.Newest(), create, auth.Anonymous)
				return err
			})
			eventually.True(t, "the leader of "+topic, func() bool { return leads(nodes[broker].Broker, topic) })
		}
		c := brokertest.Client(t, nodes[1].Broker, kgo.SeedBrokers(nodes[1].Addresses()[0]))
		brokertest.ProduceAged(t, c, 9, 7, 5, 0, 0)
		var offsets kadm.Offsets
		offsets.AddOffset("a", 0, 2, -1)
		eventually.NoError(t, func() error { return kadm.NewClient(c).CommitAllOffsets(t.Context(), "g", offsets) })

		eventually.True(t, "the lag in the coordinator's metrics", func() bool {
			all := brokertest.Scrape(t, nodes[0].Broker)
			return all[`group_lag_records{group="g"}`] == 3 && math.Round(all[`group_lag_seconds{group="g"}`]/3600) == 5
		})
		eventually.NoError(t, func() error {
			cluster := takeSurvey(t, nodes[2].Broker)
			g, p := cluster.Group("g"), cluster.Partitions[kafka.TopicPartition{Topic: "a"}]
			if g == nil || p == nil || len(g.Lags) == 0 || g.Lags[0].Partial || g.Lags[0].Undated {
				return errors.New("a node has not answered in time")
			}
			age := time.Duration(g.Lags[0].AgeMs(cluster.AtMs)) * time.Millisecond
			if g.Coordinator != 0 || g.Lags[0].Records != 3 || age.Round(time.Hour) != 5*time.Hour || p.HighWatermark != 5 {
				t.Errorf("the third node sees the group %+v and the partition %+v", g, p)
			}
			return nil
		})

		nodes[1].Stop()
		eventually.True(t, "a lag that does not pass for 0", func() bool {
			cluster := takeSurvey(t, nodes[2].Broker)
			g := cluster.Group("g")
			return g != nil && len(g.Lags) > 0 && g.Lags[0].Partial && cluster.Node(1).Err != nil
		})
		checkAbsent(t, brokertest.Scrape(t, nodes[0].Broker), "group_lag")
	})
}
