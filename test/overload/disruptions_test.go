//go:build linux && oracle

package overload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scraper"
)

// disruptions counts the changes to a cluster. They are read from the metadata log and from counters after the load,
// so none is missed.
type disruptions struct {
	Fencings          int // except those of a broker that the test has restarted
	StepAsides        int
	ControllerChanges int // elections, even if the same node wins again
	LeaderChanges     int // including those to no leader
}

// observation is the state from which disruptions are counted.
type observation struct {
	metadataEnd int64
	stepAsides  int
}

func (c *limitedCluster) observe(t *testing.T) observation {
	_, records := c.committedMetadata(t)
	return observation{metadataEnd: int64(len(records)), stepAsides: c.stepAsides(t)}
}

// stepAsides returns the total of the running brokers. Kafka never steps aside.
func (c *limitedCluster) stepAsides(t *testing.T) (total int) {
	const metric = "tidemark_step_asides_total"
	for _, n := range c.Brokers {
		if n.Program != cluster.Go || !n.Running() {
			continue
		}
		cluster.Retry(t, "the metrics of "+n.String(), func(ctx context.Context) error {
			_, text, err := n.Get(ctx, "/metrics")
			if err != nil {
				return err
			}
			page, err := scraper.Parse(text)
			count, ok := page.Samples[metric]
			if !ok {
				return errors.Join(err, errors.New(metric+" is missing"))
			}
			total += int(count)
			return nil
		})
	}
	return total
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

// disruptionsSince also logs the time of each fencing and controller change.
func (r *run) disruptionsSince(t *testing.T, before observation) disruptions {
	_, records := r.committedMetadata(t)
	d := countInMetadata(t, records, before.metadataEnd, r.restarted)
	d.StepAsides = r.stepAsides(t) - before.stepAsides
	return d
}

// countInMetadata counts the changes from an offset on. The earlier records supply the leaders at that point.
func countInMetadata(t *testing.T, records []*kgo.Record, from int64, restarted *cluster.Node) (d disruptions) {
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
			if !counts || r.Fenced != metadata.Fence {
				continue
			}
			t.Logf("%s: broker %d was fenced", at, r.BrokerID)
			if restarted == nil || r.BrokerID != restarted.ID {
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
