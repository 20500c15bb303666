package tiering

import (
	"context"
	"errors"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

// electIn elects a node with the given leader recovery state, and lets its check finish.
func (w *testCluster) electIn(n *node, recovery int8) {
	w.publish(&metadata.PartitionRecord{TopicID: ordersID, Leader: n.id, LeaderEpoch: w.epoch + 1,
		Replicas: []int32{1, 2}, ISR: []int32{n.id}, Directories: make([]kafka.UUID, 2), LeaderRecoveryState: recovery})
	w.elect(n)
	w.pass(2)
}

func (n *node) expectAdmission(want error) {
	n.w.Helper()
	if err := n.manager.admit(n.manager.guardOf(n.replicas[0]), true); !errors.Is(err, want) {
		n.w.Fatalf("a write gets %v, want %v; the conflict is %+v", err, want, n.status(0).Blocked)
	}
}

// addStoppedFollower returns a node that has replicated the first ten records of a leader.
func (w *testCluster) addStoppedFollower(r *testReplica) *node {
	n := w.addNode()
	r.produce(10, 100)
	n.replicas[0].follow(r, 100)
	w.pass(1)
	n.stop()
	return n
}

func TestUncleanElectionBelowRecordsThatWereNeverUploaded(t *testing.T) {
	for name, want := range map[string]error{"restarted": nil, "down for long": nil, "restarted twice": nil,
		"the ISR grows during an outage": nil, "restored": replica.ErrBehindTier} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, func(w *testCluster, n *node) {
				r := n.replicas[0]
				follower := w.addStoppedFollower(r)
				r.produce(90, 1000)
				must.Succeed(w, r.log.SetStartOffset(100))
				w.pass(1)
				n.stop()
				switch name {
				case "restored":
					follower.disk = "copy"
				case "the ISR grows during an outage":
					follower.faults.Set(s3test.Fault{Fail: true})
				case "down for long":
					time.Sleep(2 * markerLifetime)
				case "restarted twice": // the conflict of the first start removes the check marker
					follower.start()
					follower.stop()
				}
				follower.replicas[0].maySkip = want == nil
				follower.start()
				w.electIn(follower, metadata.LeaderRecovering)
				if name == "the ISR grows during an outage" {
					w.publish(&metadata.PartitionChangeRecord{TopicID: ordersID, Leader: metadata.NoLeaderChange, ISR: []int32{1, 2}})
					follower.faults.Heal()
					w.pass(2)
				}
				follower.expectAdmission(want)
				if end := follower.replicas[0].log.EndOffset(); want == nil && end != 100 {
					w.Errorf("the log continues at offset %d, want 100", end)
				}
			})
		})
	}
}

// discardUploads elects a new node uncleanly at offset 10, after n has uploaded 100 records, and writes five more.
func (w *testCluster) discardUploads(n *node) (elected *node) {
	elected = w.addStoppedFollower(n.replicas[0])
	n.replicas[0].produce(90, 100)
	w.pass(2)
	n.stop()
	elected.unconfirmed = true // keeps the discarded segment in the bucket
	elected.start()
	w.electIn(elected, metadata.LeaderRecovering)
	elected.replicas[0].produce(5, 100)
	return elected
}

func TestEmptyLogDoesNotContinueAfterDiscardedRecords(t *testing.T) {
	for name, rounds := range map[string]int{"the catalog has the deletion": 1, "the catalog lacks it": 0} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 1, func(w *testCluster, n *node) {
				r, elected := n.replicas[0], w.discardUploads(n)
				must.Succeed(w, elected.replicas[0].log.SetStartOffset(15))
				w.pass(rounds)
				n.start()
				r.follow(elected.replicas[0], 100)
				elected.stop()
				w.electIn(n, metadata.LeaderRecovered)
				n.expectAdmission(nil)
				r.expectStarts(15, 15)
			})
		})
	}
}

func TestRestartDuringAnOutageIgnoresDiscardedRecords(t *testing.T) {
	inCluster(t, 1, func(w *testCluster, n *node) {
		elected := w.discardUploads(n)
		elected.faults.Set(s3test.Fault{Fail: true})
		elected.restart(elected.fs)
		w.electIn(elected, metadata.LeaderRecovered)
		elected.expectAdmission(nil)
	})
}

func TestRecentSnapshotRejectsWritesOnceTheBucketIsKnownToBeAhead(t *testing.T) {
	inCluster(t, 1, func(w *testCluster, n *node) {
		snapshot := w.addStoppedFollower(n.replicas[0])
		n.replicas[0].produce(90, 100)
		w.pass(2)
		n.stop()
		w.metadataTopic = nil
		snapshot.failAt("before catching up", 1000)
		snapshot.start()
		w.electIn(snapshot, metadata.LeaderRecovering)
		snapshot.expectAdmission(replica.ErrBehindTier)
	})
}

func TestFormerFollowerWhoseControllerCannotRaiseTheEpoch(t *testing.T) {
	for mode, want := range map[string]error{config.RecoveryLocal: nil, config.RecoveryNone: replica.ErrBehindTier,
		config.RecoveryBucket: replica.ErrBehindTier} {
		t.Run(mode, func(t *testing.T) {
			inCluster(t, 1, func(w *testCluster, n *node) {
				w.publish(&metadata.RegisterBrokerRecord{BrokerID: n.id})
				n.replicas[0].produce(10, 100)
				w.pass(1)
				must.Succeed(w, catalog.Write(w.Context(), n.store, catalog.Catalog{Partition: orders(0), StartOffset: 100}))
				n.stop()
				n.disk, n.recovery = "copy", mode
				n.start()
				w.electIn(n, metadata.LeaderRecovered)
				n.expectAdmission(want)
			})
		})
	}
}

// keepLeaderEpoch responds like a controller that ignores the minimum leader epoch.
func keepLeaderEpoch(context.Context, controller.AlterPartition) (r controller.AlterPartitionResult, _ error) {
	r.Partitions = make([]controller.AlteredPartition, 1)
	return r, nil
}

func TestInvalidatedCheckMarkerDoesNotReturnAfterPowerLoss(t *testing.T) {
	inCluster(t, 1, func(w *testCluster, n *node) {
		w.pass(2)
		for _, valid := range []bool{true, false} {
			n.manager.marker.valid.Store(valid)
			n.manager.marker.save(nil)
			n.shutdown.Time = time.Now()
			o := n.options()
			o.FS = n.powerCut()
			var after checkMarker
			after.open(&o)
			if after.covers(orders(0), 0) != valid {
				w.Errorf("writes are accepted without a check: %t, want %t", !valid, valid)
			}
		}
	})
}

// Only an unclean election explains why a leader lacks uploaded records. Any other leader must not reuse their offsets.
func TestCleanlyElectedLeaderContinuesAfterTheBucket(t *testing.T) {
	inCluster(t, 1, func(w *testCluster, n *node) {
		follower := w.addStoppedFollower(n.replicas[0])
		n.replicas[0].produce(90, 10)
		w.pass(2)
		n.stop()
		follower.replicas[0].maySkip = true
		follower.start()
		w.electIn(follower, metadata.LeaderRecovered)
		follower.expectAdmission(nil)
		if end := follower.replicas[0].log.EndOffset(); end != 100 {
			w.Errorf("the log continues at offset %d, want 100", end)
		}
	})
}

// The test's clock advances only during the requests to the bucket.
func TestFirstWritesAfterRestartOfManyPartitions(t *testing.T) {
	inCluster(t, 1000, func(w *testCluster, n *node) {
		for _, r := range n.replicas {
			r.produce(2, 1)
		}
		w.pass(2)
		n.stop()
		time.Sleep(2 * markerLifetime)
		n.faults.Set(s3test.Fault{Delay: 50 * time.Millisecond})
		began := time.Now()
		n.start()
		w.elect(n)
		for _, r := range n.replicas {
			must.Succeed(w, n.manager.admit(n.manager.guardOf(r), true))
		}
		if waited := time.Since(began); waited > 2*time.Second {
			w.Errorf("the last partition took its first write after %v", waited)
		}
	})
}
