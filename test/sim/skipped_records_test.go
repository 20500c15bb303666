//go:build synctests

package sim

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// pollJobs polls for half a minute, and returns the number of different records.
func pollJobs(t *testing.T, worker *kgo.Client) int {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	offsets := map[int64]bool{}
	for ctx.Err() == nil {
		worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { offsets[r.Offset] = true })
	}
	return len(offsets)
}

// The group has the default share.auto.offset.reset, and has not acknowledged a record when the jobs arrive.
func TestIdleShareGroupSkipsNothing(t *testing.T) {
	const jobs = 20
	join := func(t *testing.T, c *cluster.Cluster) *kgo.Client {
		return c.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"), kgo.MetadataMaxAge(5*time.Second))
	}
	start := func(t *testing.T, c *cluster.Cluster) *kgo.Client {
		c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
		c.FillTopic(t, "t", 5)
		worker := join(t, c)
		if n := pollJobs(t, worker); n > 0 {
			t.Fatalf("the group got %d earlier records", n)
		}
		return worker
	}
	wantJobs := func(t *testing.T, worker *kgo.Client) {
		defer worker.Close()
		if n := pollJobs(t, worker); n != jobs {
			t.Errorf("the group got %d of %d jobs", n, jobs)
		}
	}
	withoutWorker := func(event scenarioFunc) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			start(t, c).Close()
			event(t, c)
			c.FillTopic(t, "t", jobs)
			wantJobs(t, join(t, c))
		}
	}
	runEach(t, cluster.Options{Combined: cluster.AllGo}, scenarios{
		"the worker restarts": withoutWorker(func(*testing.T, *cluster.Cluster) {}),
		"the leader changes":  withoutWorker(func(t *testing.T, c *cluster.Cluster) { c.MakeLeader(t, "t", c.Broker(2)) }),
		"all brokers crash": withoutWorker(func(t *testing.T, c *cluster.Cluster) {
			for _, n := range c.Brokers {
				n.Kill(t)
			}
			c.EndFaults(t)
		}),
		"the topic is recreated": func(t *testing.T, c *cluster.Cluster) {
			worker := start(t, c)
			c.DeleteTopic(t, "t")
			c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
			c.FillTopic(t, "t", jobs)
			successor := join(t, c) // franz-go keeps asking for the id of the deleted topic
			time.Sleep(10 * time.Second)
			worker.Close()
			wantJobs(t, successor)
		},
	})
}

func TestOffsetsOfATopicThatWasDeletedWithoutACoordinator(t *testing.T) {
	test := func(recreatedDuringOutage bool) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, kafka.OffsetsTopic, map[string]string{"cleanup.policy": "compact"}, []int32{3})
			c.CreateTopic(t, "kept", nil, []int32{1})
			create := func() { c.CreateTopic(t, "t", nil, []int32{1}) }
			create()
			admin, offsets := kadm.NewClient(c.Client(t)), kadm.Offsets{}
			offsets.AddOffset("t", 0, 7, -1)
			offsets.AddOffset("kept", 0, 7, -1)
			must.Succeed(t, admin.CommitAllOffsets(t.Context(), "g", offsets))
			c.Broker(3).Stop(t)
			c.DeleteTopic(t, "t")
			if recreatedDuringOutage {
				create()
			}
			c.Broker(3).Start(t)
			time.Sleep(5 * time.Second)
			create()
			time.Sleep(time.Second)
			// A request for all topics lists each stored offset.
			response := must.Value(c.Broker(3).Conn.RequestPinned(t.Context(), &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}))
			if got := response.(*kmsg.OffsetFetchResponse).Topics; len(got) != 1 || got[0].Topic != "kept" ||
				got[0].Partitions[0].Offset != 7 {
				t.Errorf("got %+v", got)
			}
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo},
		scenarios{"recreated during the outage": test(true), "recreated later": test(false)})
}
