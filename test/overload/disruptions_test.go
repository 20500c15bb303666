//go:build linux && oracle

package overload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// stepAsideMessage is in the line that Tidemark logs when it steps aside.
const stepAsideMessage = "this broker steps aside"

// disruptions counts the changes to a cluster. They are read from files after the load, so none is missed.
type disruptions struct {
	Fencings, StepAsides int
	ControllerChanges    int // elections, even if the same node wins again
	LeaderChanges        int // including those to no leader
}

// observation is the position in the metadata log and in each node's output.
type observation struct {
	metadataEnd int64
	outputBytes map[*cluster.Node]int
}

func (c *limitedCluster) observe(t *testing.T) observation {
	_, records := c.committedMetadata(t)
	o := observation{metadataEnd: int64(len(records)), outputBytes: map[*cluster.Node]int{}}
	for _, n := range c.Nodes() {
		o.outputBytes[n] = len(n.History())
	}
	return o
}

// committedMetadata returns the active controller and the committed records of its log, which begin at offset 0.
func (c *limitedCluster) committedMetadata(t *testing.T) (active *cluster.Node, records []*kgo.Record) {
	cluster.Retry(t, "the metadata log", func(ctx context.Context) error {
		q, err := c.DescribeQuorum(ctx)
		if err != nil {
			return err
		}
		active = c.Controllers[slices.IndexFunc(c.Controllers, func(n *cluster.Node) bool { return n.ID == q.LeaderID })]
		stored, err := active.StoredLog(kafka.MetadataTopic, 0)
		if err != nil {
			return err
		}
		if q.HighWatermark <= 0 || int64(len(stored.Records)) < q.HighWatermark || stored.Records[0].Offset != 0 {
			return fmt.Errorf("%v lacks records below the high watermark %d", active, q.HighWatermark)
		}
		records = stored.Records[:q.HighWatermark]
		return nil
	})
	return active, records
}

// disruptionsSince also logs each disruption, except the leader changes.
func (c *limitedCluster) disruptionsSince(t *testing.T, before observation) disruptions {
	_, records := c.committedMetadata(t)
	d := countInMetadata(t, records, before.metadataEnd)
	for _, n := range c.Nodes() {
		for line := range strings.Lines(n.History()[before.outputBytes[n]:]) {
			if strings.Contains(line, stepAsideMessage) {
				t.Logf("%v: %s", n, strings.TrimSpace(line))
				d.StepAsides++
			}
		}
	}
	return d
}

// countInMetadata counts the changes from an offset on. The earlier records supply the leaders at that point.
func countInMetadata(t *testing.T, records []*kgo.Record, from int64) (d disruptions) {
	type partition struct {
		topic kafka.UUID
		id    int32
	}
	leaders := map[partition]int32{}
	for i, stored := range records {
		counts := stored.Offset >= from
		at := stored.Timestamp.Format(time.StampMilli)
		if counts && stored.LeaderEpoch != records[i-1].LeaderEpoch {
			t.Logf("%s: a controller was elected in epoch %d", at, stored.LeaderEpoch)
			d.ControllerChanges++
		}
		if stored.Attrs.IsControl() {
			continue
		}
		decoded, err := metadata.DecodeRecord(stored.Value)
		must.Succeed(t, err)
		switch r := decoded.Body.(type) {
		case *metadata.BrokerRegistrationChangeRecord:
			if counts && r.Fenced == metadata.Fence {
				t.Logf("%s: broker %d was fenced", at, r.BrokerID)
				d.Fencings++
			}
		case *metadata.PartitionRecord:
			leaders[partition{r.TopicID, r.PartitionID}] = r.Leader
		case *metadata.PartitionChangeRecord:
			p := partition{r.TopicID, r.PartitionID}
			if r.Leader == metadata.NoLeaderChange || r.Leader == leaders[p] {
				continue
			}
			leaders[p] = r.Leader
			if counts {
				d.LeaderChanges++
			}
		}
	}
	return d
}
