package differential

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// testStrangerFetch fetches as a broker that has no replica of the partition.
func (w *wireTest) testStrangerFetch(t *testing.T) {
	w.create(t, "stranger", 1)
	for _, epoch := range []int32{-1, 0} {
		w.same(t, "no replica", func(*side) kmsg.Request {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			req.Version, req.ReplicaID, p.CurrentLeaderEpoch, p.PartitionMaxBytes = 11, 7, epoch, 1000
			req.Topics = []kmsg.FetchRequestTopic{{Topic: "stranger", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			return req
		})
	}
}
