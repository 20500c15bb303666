package tiering

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
	"tidemark/vfs"
)

// restartAsLeader restarts the node in the next leader epoch.
func (n *node) restartAsLeader() {
	n.restart(n.fs)
	n.w.elect(n)
	n.w.pass(2)
}

// putCatalog stores a catalog with the segments that the node knows.
func (n *node) putCatalog(epoch int32, clusterID string) {
	must.Succeed(n.w, catalog.Write(n.w.Context(), n.store, catalog.Catalog{Partition: orders(0), LeaderEpoch: epoch,
		ClusterID: clusterID, Segments: n.metadataTopic.table.Of(orders(0)).Finished()}))
}

func (w *testCluster) corruptCatalog(epoch int32) {
	must.Value(w.bucket.Put(w.Context(), catalog.Key("", orders(0), epoch), strings.NewReader("TMCATLOG\x00\x02"), 10))
}

// forEachDeletion prepares the partition of withCopies, and then deletes all its remote segments in each possible way.
func forEachDeletion(t *testing.T, name string, prepare, check func(*testCluster, *node)) {
	for way, remove := range map[string]func(*testCluster){
		"retention": func(w *testCluster) { w.change(func() { w.topic.RetentionBytes = 5 * batchBytes }) },
		"tiering is turned off": func(w *testCluster) {
			w.change(func() { w.topic.RemoteStorageEnable, w.topic.RemoteLogDeleteOnDisable = false, true })
		},
		"topic deletion": (*testCluster).deleteTopic,
		"topic deletion and a crash": func(w *testCluster) {
			w.deleteTopic()
			w.nodes[0].restart(w.nodes[0].powerCut())
		},
	} {
		t.Run(name+"/"+way, func(t *testing.T) {
			withCopies(t, func(w *testCluster, n *node, _ *testReplica) {
				prepare(w, n)
				remove(w)
				w.pass(3)
				check(w, n)
			})
		})
	}
}

// startCopy restarts the copy too, because it must not forget that it is one.
func startCopy(_ *testCluster, n *node) {
	n.disk = "copy"
	n.restartAsLeader()
	n.restartAsLeader()
}

// moveDisk starts the node once on another disk, and confirms that it replaces the original.
func (n *node) moveDisk(disk string) {
	n.disk, n.recovery = disk, config.RecoveryLocal
	n.restartAsLeader()
	n.recovery = config.RecoveryNone
}

func TestNothingIsDeletedWithoutProofOfOwnership(t *testing.T) {
	for name, prepare := range map[string]func(*testCluster, *node){
		"a restored backup":         func(_ *testCluster, n *node) { n.putCatalog(1003, "ours") },
		"a copy in the next epoch":  func(w *testCluster, n *node) { n.putCatalog(w.epoch+1, "ours") },
		"a corrupt later catalog":   func(w *testCluster, _ *node) { w.corruptCatalog(1003) },
		"a corrupt earlier catalog": func(w *testCluster, _ *node) { w.corruptCatalog(0) },
		"a copy of a node":          startCopy,
		"a copy of a stopped node": func(w *testCluster, n *node) {
			n.shutdown.Time = time.Now()
			startCopy(w, n)
		},
		"a copy of one of several brokers": func(w *testCluster, n *node) {
			w.addNode().stop()
			startCopy(w, n)
		},
		"a copy in the same epoch, and a restart": func(w *testCluster, n *node) {
			n.putCatalog(w.epoch+1, "ours")
			n.restartAsLeader()
			n.restartAsLeader()
		},
		"the replaced cluster returns, and a restart": func(w *testCluster, n *node) {
			n.putCatalog(1, "theirs")
			w.epoch += 1000
			n.restartAsLeader()
			n.putCatalog(1, "theirs")
			n.restartAsLeader()
		},
	} {
		forEachDeletion(t, name, prepare, func(w *testCluster, n *node) {
			w.expectTidy(n, 4)
			if other := n.status(0).OtherOwner; other == nil || other.Advice == "" || w.logged("another owner") == 0 {
				w.Errorf("the refusal is not reported: %+v", other)
			}
		})
	}
}

func TestOwnerStillDeletes(t *testing.T) {
	for name, prepare := range map[string]func(*testCluster, *node){
		"a crash": func(_ *testCluster, n *node) { n.shutdown = Shutdown{} },
		"leader changes": func(w *testCluster, n *node) {
			other := w.addNode()
			other.replicas[0].follow(n.replicas[0], 10)
			n.stop()
			w.elect(other)
			w.pass(2)
			other.stop()
		},
		"a confirmed move to another disk": func(_ *testCluster, n *node) { n.moveDisk("moved") },
		"a chown and another directory": func(_ *testCluster, n *node) {
			n.moveDisk("7:100,")
			n.disk = "7:200,8:200,"
		},
		"an upgrade from data format 4": func(w *testCluster, n *node) { n.putCatalog(w.epoch, "") },
		"an upgrade from data format 5": func(w *testCluster, n *node) { n.putCatalog(w.epoch, "ours") },
		"a restore": func(w *testCluster, n *node) {
			n.putCatalog(w.epoch, "theirs")
			w.epoch += 1000
		},
	} {
		forEachDeletion(t, name, func(w *testCluster, n *node) {
			prepare(w, n)
			n.restartAsLeader()
		}, func(w *testCluster, n *node) {
			w.expectTidy(n, 0)
			if w.logged("another owner") > 0 {
				w.Error("another owner is reported")
			}
		})
	}
}

func TestLocalRecoveryEndsARefusal(t *testing.T) {
	for name, prepare := range map[string]func(*testCluster, *node){
		"a copy":            startCopy,
		"another cluster":   func(_ *testCluster, n *node) { n.putCatalog(0, "theirs") },
		"a corrupt catalog": func(w *testCluster, _ *node) { w.corruptCatalog(0) },
	} {
		forEachDeletion(t, name, func(w *testCluster, n *node) {
			prepare(w, n)
			for _, n.recovery = range []string{config.RecoveryNone, config.RecoveryLocal, config.RecoveryNone} {
				n.restartAsLeader()
			}
		}, func(w *testCluster, n *node) { w.expectTidy(n, 0) })
	}
}

func TestLeaderRecognizesItsOwnCatalog(t *testing.T) {
	for _, fault := range []string{"replaced guard", "corrupt catalog"} {
		withCopies(t, func(w *testCluster, n *node, r *testReplica) {
			if fault == "replaced guard" {
				n.manager.guardOf(&testReplica{n: n, id: r.id})
			} else {
				w.corruptCatalog(w.epoch)
			}
			w.change(func() { w.topic.RetentionBytes = 5 * batchBytes })
			w.pass(4)
			w.expectTidy(n, 0)
			if n.status(0).OtherOwner != nil {
				w.Errorf("%s: the leader reports %+v", fault, n.status(0).OtherOwner)
			}
		})
	}
}

func TestPendingDeletionSurvivesARollbackAndAnUpgrade(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, r *testReplica) {
		const name, format = "/" + layout.RemoteDeletionsFile, "%s %s %d %d\n"
		n.restartAsLeader()
		n.putCatalog(1002, "ours")
		w.deleteTopic()
		n.stop()
		// Data formats 4 and 5 read and rewrite the file like this.
		var topic, id string
		var number, notBefore int64
		for line := range strings.Lines(string(must.Value(vfs.ReadFile(n.fs, name)))) {
			must.Value(fmt.Sscanf(line, format, &topic, &id, &number, &notBefore))
		}
		if notBefore != 0 {
			w.Errorf("an earlier release reads the time %d", notBefore)
		}
		must.Succeed(w, vfs.WriteFileAtomic(n.fs, name, fmt.Appendf(nil, format, topic, id, number, notBefore)))
		n.start()
		w.pass(2)
		key := catalog.Key("", r.id, 1002)
		w.expectTidy(n, 4)
		if !strings.Contains(n.status(0).OtherOwner.Advice, key) {
			w.Errorf("the advice is %q", n.status(0).OtherOwner.Advice)
		}
		must.Succeed(w, w.bucket.Delete(w.Context(), key))
		w.pass(2)
		w.expectNothingLeft(n)
	})
}

func TestFailedUploadStaysAfterATakeover(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, r *testReplica) {
		n.putCatalog(1001, "ours")
		n.failAt("after put .rsm-manifest", 1)
		r.produce(5, 10)
		w.pass(3)
		if len(w.keys(".rsm-manifest")) != 6 {
			w.Errorf("the bucket has %v", w.keys(".rsm-manifest"))
		}
	})
}

func TestSweepKeepsTheMarkerInvalidDuringAConflict(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, r *testReplica) {
		n.manager.guardOf(r).update(func(p *checkProgress) { p.conflict = new(Conflict) })
		n.manager.marker.valid.Store(false)
		w.pass(2)
		if n.manager.marker.valid.Load() {
			w.Error("the marker is valid again")
		}
	})
}

func TestUpgradeDuringAnOutageNeedsARecentShutdown(t *testing.T) {
	for downtime, want := range map[time.Duration]error{time.Minute: nil, time.Hour: replica.ErrBehindTier} {
		withCopies(t, func(w *testCluster, n *node, _ *testReplica) {
			n.stop()
			must.Succeed(w, n.fs.Remove("/"+layout.RemoteCheckedFile))
			n.faults.Set(s3test.Fault{Fail: true})
			for _, ago := range []time.Duration{downtime, 0} { // another restart changes nothing
				n.shutdown.Time = time.Now().Add(-ago)
				n.restartAsLeader()
				n.expectAdmission(want)
			}
		})
	}
}

func TestBrokerThatLearnsOfAnElectionLateDeletesAgain(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, _ *testReplica) {
		w.addNode().stop()
		n.moveDisk("moved")
		n.restartAsLeader()
		n.putCatalog(w.epoch+1, "ours")
		w.change(func() { w.topic.RetentionBytes = 5 * batchBytes })
		w.pass(3)
		w.expectTidy(n, 4)
		w.epoch++
		n.restartAsLeader()
		w.expectTidy(n, 0)
	})
}

func TestCurrentBackupIsRestoredUnderKafkaControllers(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, _ *testReplica) {
		w.publish(&metadata.RegisterBrokerRecord{BrokerID: n.id})
		w.pass(1)
		n.stop()
		n.disk, n.recovery = "copy", config.RecoveryBucket
		n.restartAsLeader()
		n.expectAdmission(nil)
		w.change(func() { w.topic.RetentionBytes = 5 * batchBytes })
		w.pass(3)
		w.expectTidy(n, 0)
	})
}

func TestCatalogShowsACopyUntilItTakesOver(t *testing.T) {
	withCopies(t, func(w *testCluster, n *node, r *testReplica) {
		startCopy(w, n)
		for _, want := range []bool{true, false} {
			if got := must.Value(catalog.Read(w.Context(), n.store, r.id)).Shared; got != want {
				w.Errorf("Shared is %t, want %t", got, want)
			}
			n.recovery = config.RecoveryLocal
			n.restartAsLeader()
		}
	})
}
