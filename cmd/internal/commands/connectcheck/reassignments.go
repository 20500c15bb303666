package connectcheck

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/await"
	"tidemark/internal/base/lists"
	"tidemark/internal/kafka"
)

// metadataDelay is the time that a broker is given to apply a change of the controller.
const metadataDelay = 500 * time.Millisecond

// readReassignments keeps replicas that are being added from counting as out of sync.
func (c *checker) readReassignments(ctx context.Context) {
	const subject = "whether the replicas outside the ISR belong to a reassignment"
	if len(c.cluster.underReplicated()) == 0 {
		return
	}
	if !allows(c.cluster.operations, kmsg.ACLOperationDescribe) {
		c.notChecked(subject + "; that needs Describe on the cluster")
		return
	}
	timed, cancel := context.WithTimeout(ctx, c.Timeout) // the broker waits if there is no active controller
	defer cancel()
	r, err := send[*kmsg.ListPartitionReassignmentsResponse](timed, c.seed,
		kmsg.NewPtrListPartitionReassignmentsRequest())
	if err == nil {
		err = kerr.ErrorForCode(r.ErrorCode)
	}
	if err != nil {
		c.notChecked(subject+", because the request to the controller failed (%v)", err)
		return
	}
	for _, t := range r.Topics {
		for _, moving := range t.Partitions {
			if p := c.cluster.partitions[kafka.TopicPartition{Topic: t.Topic, Partition: moving.Partition}]; p != nil {
				p.AddingReplicas, p.RemovingReplicas = moving.AddingReplicas, moving.RemovingReplicas
			}
		}
	}
	c.updateRecovered(ctx)
}

// updateRecovered updates the under-replicated partitions that now have all their replicas in sync. A reassignment that
// ended after the metadata was read is no longer listed, so its new replicas would count as out of sync.
func (c *checker) updateRecovered(ctx context.Context) {
	partitions := c.cluster.underReplicated()
	if len(partitions) == 0 || !await.Sleep(ctx, metadataDelay) {
		return
	}
	later, err := c.readMetadata(ctx)
	if err != nil {
		c.notChecked("whether the replicas outside the ISR have caught up since: %v", err)
		return
	}
	for _, tp := range partitions {
		if p := later.partitions[tp]; p != nil && len(p.ISR) == len(p.Replicas) {
			*c.cluster.partitions[tp] = *p
		}
	}
}

// underReplicated returns the partitions with a replica that is neither in the ISR nor known to be added.
func (m *clusterMetadata) underReplicated() (all []kafka.TopicPartition) {
	for tp, p := range m.partitions {
		if len(p.ISR) < len(p.Replicas) && len(lists.Without(lists.Without(p.Replicas, p.ISR), p.AddingReplicas)) > 0 {
			all = append(all, tp)
		}
	}
	return all
}
