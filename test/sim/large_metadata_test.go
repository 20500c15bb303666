//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/storage/layout"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/trial"
)

// withoutElection fails if the epoch of the quorum changes during a step. Other programs can starve a node for longer
// than any timeout, so without -full the step has three attempts.
func (c *Cluster) withoutElection(t *testing.T, step func(leader *Node)) {
	t.Helper()
	for attempt := 1; ; attempt++ {
		leader, before := c.Quorum(t)
		step(leader)
		_, after := c.Quorum(t)
		if after.LeaderEpoch == before.LeaderEpoch {
			return
		}
		t.Logf("attempt %d: the epoch rose from %d to %d", attempt, before.LeaderEpoch, after.LeaderEpoch)
		if *fullFlag || attempt == 3 {
			t.Fatal("there was an election, although no controller has failed")
		}
	}
}

// TestBusyMachine does not run in parallel, because it takes the processors from all other tests.
func TestBusyMachine(t *testing.T) {
	c := startCombined(t, false)
	w := c.StartLoad(t, "busy")
	w.ChangeMetadata()
	c.AwaitVoters(t)
	c.withoutElection(t, func(*Node) {
		for range 8 * runtime.NumCPU() {
			defer proc.Start(t, "spinner", "sh", "-c", "while :; do :; done").Kill(t)
		}
		time.Sleep(lasting(3*electionTimeout, time.Minute))
	})
	c.withoutElection(t, func(*Node) { // as when a virtual machine is paused
		for _, n := range c.Nodes() {
			n.Freeze(t)
		}
		time.Sleep(2*electionTimeout + time.Second)
		c.restore(t)
		w.progressOf(t, changer)
	})
	w.Judge(t)
}

// TestLargeMetadata lets three controllers take, send and load snapshots of 2 000 partitions times the scale. The test
// plays their broker, so the partitions need no files.
func TestLargeMetadata(t *testing.T) {
	t.Parallel()
	const perTopic = 1000
	c := Start(t, Options{Controllers: 3, Controller: Go, Settings: map[string]string{
		"broker.session.timeout.ms": "86400000", "metadata.log.max.record.bytes.between.snapshots": "1"}})
	c.AwaitVoters(t)
	heartbeat, made := c.playBroker(t), 0
	c.withoutElection(t, func(leader *Node) {
		for range 2 * trial.Scale(t) {
			made++
			c.askActive(t, "a large topic", func(ctx context.Context, active kmsg.Requestor) error {
				code, err := createOnController(ctx, active, fmt.Sprint("large-", made), perTopic)
				return errors.Join(err, errorExcept(code, kerr.TopicAlreadyExists))
			})
		}
		heartbeat(true) // one decision changes every partition
		heartbeat(false)
		c.awaitSnapshots(t)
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
	})
	c.JudgeQuorum(t)
	for _, n := range c.Controllers {
		if got := n.storedImage(t).NumPartitions(); got != made*perTopic {
			t.Errorf("%v has %d partitions, want %d", n, got, made*perTopic)
		}
	}
}

func (c *Cluster) askActive(t *testing.T, what string, ask func(context.Context, kmsg.Requestor) error) {
	t.Helper()
	retry(t, what, func(ctx context.Context) error { return ask(ctx, c.ActiveController(t).ControllerConn) })
}

// playBroker registers a broker that does not exist, and unfences it. It returns the function for further heartbeats.
func (c *Cluster) playBroker(t *testing.T) (heartbeat func(fenced bool)) {
	var epoch int64
	c.askActive(t, "a registration", func(ctx context.Context, active kmsg.Requestor) error {
		req := kmsg.BrokerRegistrationRequest{BrokerID: 1, ClusterID: oracle.ClusterID, IncarnationID: [16]byte{1},
			PreviousBrokerEpoch: -1, LogDirs: [][16]byte{playedDirectory(1, 0)},
			Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "BROKER", Host: "played.invalid", Port: 1}}}
		for _, f := range controller.SupportedFeatures() {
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
		c.askActive(t, "a heartbeat", func(ctx context.Context, active kmsg.Requestor) error {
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
func (c *Cluster) awaitSnapshots(t *testing.T) {
	_, q := c.Quorum(t)
	for _, n := range c.Controllers {
		retry(t, "a snapshot of "+n.String(), func(context.Context) error {
			files, err := filepath.Glob(n.metadataFile("*.checkpoint"))
			for _, file := range files {
				if end, _, _, _ := layout.ParseMetadataSnapshot(filepath.Base(file)); end >= q.HighWatermark {
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("it has %q, and none up to offset %d", files, q.HighWatermark))
		})
	}
}
