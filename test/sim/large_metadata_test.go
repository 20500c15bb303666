//go:build synctests

package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/trial"
)

// TestLargeMetadata lets three controllers take, send and load snapshots of 2 000 partitions times the scale. The test
// plays their broker, so the partitions need no files.
func TestLargeMetadata(t *testing.T) {
	run(t, cluster.Options{Controllers: 3, Settings: map[string]string{
		"broker.session.timeout.ms": "86400000", "metadata.log.max.record.bytes.between.snapshots": "1"}},
		largeMetadataScenario)
}

func largeMetadataScenario(t *testing.T, c *cluster.Cluster) {
	const perTopic = 1000
	c.AwaitVoters(t)
	heartbeat, made := playBroker(t, c), 0
	leader, before := c.Quorum(t)
	for range 2 * trial.Scale(t) {
		made++
		askActive(t, c, "a large topic", func(ctx context.Context, active kmsg.Requestor) error {
			code, err := createOnController(ctx, active, fmt.Sprint("large-", made), perTopic)
			return errors.Join(err, cluster.ErrorExcept(code, kerr.TopicAlreadyExists))
		})
	}
	heartbeat(true) // one decision changes every partition
	heartbeat(false)
	awaitSnapshots(t, c)
	restarted, wiped := c.Others(leader)[0], c.Others(leader)[1]
	restarted.Kill(t)
	restarted.Start(t)
	c.AwaitVoters(t)
	wiped.Kill(t)
	wiped.Wipe(t)
	wiped.Start(t)
	c.AwaitVoters(t)
	heartbeat(true) // with the records after it, the logs can be compared
	heartbeat(false)
	if _, after := c.Quorum(t); after.LeaderEpoch != before.LeaderEpoch {
		t.Fatalf("the epoch rose from %d to %d, although the leader has not failed", before.LeaderEpoch, after.LeaderEpoch)
	}
	c.CheckQuorum(t)
	for _, n := range c.Controllers {
		if got := n.StoredImage(t).NumPartitions(); got != made*perTopic {
			t.Errorf("%v has %d partitions, want %d", n, got, made*perTopic)
		}
	}
}

func askActive(t *testing.T, c *cluster.Cluster, what string, ask func(context.Context, kmsg.Requestor) error) {
	t.Helper()
	cluster.Retry(t, what, func(ctx context.Context) error { return ask(ctx, c.ActiveController(t).ControllerConn) })
}

// playBroker registers a broker that does not exist, and unfences it. It returns the function for further heartbeats.
func playBroker(t *testing.T, c *cluster.Cluster) (heartbeat func(fenced bool)) {
	var epoch int64
	askActive(t, c, "a registration", func(ctx context.Context, active kmsg.Requestor) error {
		req := kmsg.BrokerRegistrationRequest{BrokerID: 1, ClusterID: oracle.ClusterID, IncarnationID: [16]byte{1},
			PreviousBrokerEpoch: -1, LogDirs: [][16]byte{{1, 1}},
			Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "BROKER", Host: "played.invalid", Port: 1}}}
		for _, f := range metadata.SupportedFeatures() {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name,
				MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
		resp, err := req.RequestWith(ctx, active)
		if err != nil {
			return err
		}
		epoch = resp.BrokerEpoch
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	heartbeat = func(fenced bool) {
		askActive(t, c, "a heartbeat", func(ctx context.Context, active kmsg.Requestor) error {
			req := kmsg.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: epoch, CurrentMetadataOffset: math.MaxInt32,
				WantFence: fenced}
			resp, err := req.RequestWith(ctx, active)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}
	heartbeat(false)
	return heartbeat
}

// awaitSnapshots waits until each controller has a snapshot of what is committed now.
func awaitSnapshots(t *testing.T, c *cluster.Cluster) {
	_, q := c.Quorum(t)
	for _, n := range c.Controllers {
		cluster.Retry(t, "a snapshot of "+n.String(), func(context.Context) error {
			files := n.Glob(n.MetadataFile("*.checkpoint"))
			for _, file := range files {
				if end, _, _, _ := layout.ParseMetadataSnapshot(filepath.Base(file)); end >= q.HighWatermark {
					return nil
				}
			}
			return fmt.Errorf("it has %q, and none up to offset %d", files, q.HighWatermark)
		})
	}
}
