//go:build synctests

package standalone

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/simnet"
	"tidemark/test/harness/tierednode"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// withStore runs a test on a node with tiered storage that is not started yet. Its last shutdown must be clean.
func withStore(t *testing.T, test func(*testing.T, *tierednode.Fixture)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		const addr = "127.0.0.1:9092" // the broker warns of any other listener without authentication
		n := node.Simulated(t, nw.Host("node"), map[string]string{"tidemark.admin.listener": "",
			"listeners": "PLAINTEXT://" + addr, "advertised.listeners": "PLAINTEXT://" + addr})
		n.Standalone, n.Addr, n.Network = true, addr, n.Host.NewProcess()
		test(t, tierednode.New(t, n, s3test.FakeOn(t, nw.Host("s3"))))
		if n.Running() {
			n.Stop(t)
		}
	})
}

// withRemoteRecords runs a test on a running node whose records are all remote, except for the active segment.
func withRemoteRecords(t *testing.T, test func(*testing.T, *tierednode.Fixture)) {
	withStore(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Start()
		f.Create()
		f.Write(42)
		f.AwaitCopies()
		test(t, f)
	})
}

func TestServesBothTiersAcrossRestarts(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		for range 2 {
			f.Check()
			f.Restart()
			f.Write(9)
			f.AwaitCopies()
		}
		f.Check()
		f.AwaitStore()
		if log := f.Node.Log(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
			t.Error("the broker has complained")
		}
	})
}

func TestDeleteRecordsAndRetentionRemoveObjects(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.DeleteRecords(t, f.Events, 28)
		f.AwaitStore()
		f.Check()

		// The records have 483 bytes for each batch, so this keeps three full segments and the two batches after them.
		f.MustConfigure("retention.bytes", "6000")
		f.AwaitOffset(tierednode.Earliest, "retention", func(got int64) bool { return got == 84 })
		f.Events.DeleteBefore(84)
		f.AwaitStore()
		f.Restart()
		f.Check()
	})
}

func TestAcknowledgedDeleteRecordsIsOnDiskAndInTheCatalog(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Settings["remote.log.manager.task.interval.ms"] = "30000"
		f.Restart()
		store := tiertest.Open(t, f.Store, tier.Settings{})
		id := tiertest.Segments(t, store)[0].Partition
		for _, start := range []int64{2, 4} {
			f.DeleteRecords(t, f.Events, start)
			f.Node.PowerOff(t, rand.New(rand.NewPCG(1, 1)))
			if got := must.Value(catalog.Load(t.Context(), store, id)).StartOffset; got != start {
				t.Errorf("a restore would start at %d, want %d", got, start)
			}
			f.Node.Network = f.Node.Host.NewProcess() // the client has lost power too
			f.Start()
			if got := must.Value(f.Offset(tierednode.Earliest)); got != start {
				t.Errorf("the log starts at %d, want %d", got, start)
			}
		}
		f.Server.Set(s3test.Fault{Hang: true})
		f.DeleteRecords(t, f.Events, 6)
		f.Node.AwaitLog(t, "the catalog in object storage is not updated yet")
		f.Server.Heal()
	})
}

// The remote log metadata has permitted the deletion of local segments, although appends are not synced.
func TestRemoteLogMetadataIsDurableBeforeItTakesEffect(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		after := f.Node.FS.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(1, 1)), 0)
		written := 0
		for _, e := range must.Value(f.Node.FS.ReadDir(f.Node.Dir())) {
			if !strings.HasPrefix(e.Name(), tier.MetadataTopic) {
				continue
			}
			name := filepath.Join(f.Node.Dir(), e.Name(), layout.FileName(0, layout.Log))
			want := must.Value(vfs.ReadFile(f.Node.FS, name))
			written += len(want)
			if got, _ := vfs.ReadFile(after, name); !slices.Equal(got, want) { // an empty segment may be missing
				t.Errorf("%s has %d bytes after a power loss, want %d", name, len(got), len(want))
			}
		}
		if written == 0 {
			t.Error("there is no remote log metadata")
		}
	})
}

func TestIdleTopicReachesTheStore(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.MustConfigure("local.retention.ms", "1")
		f.AwaitOffset(tierednode.EarliestLocal, "an empty local log", func(got int64) bool { return got == f.Events.End })
		f.Restart()
		f.Check()
		f.Write(1) // the producer's sequence is known
	})
}

func TestCopyingCanBeDisabled(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		copied := must.Value(f.Offset(tierednode.LatestTiered))
		f.MustConfigure("remote.log.copy.disable", "true", "local.retention.bytes", "-2")
		f.Write(12)
		f.Restart()
		f.Check()
		if got := must.Value(f.Offset(tierednode.LatestTiered)); got != copied || len(f.LocalBases()) != 4 {
			t.Errorf("copied up to %d, before to %d; local segments %v", got, copied, f.LocalBases())
		}
		f.MustConfigure("remote.log.copy.disable", "false", "local.retention.bytes", "1")
		f.AwaitCopies()
		f.Check()
	})
}

func TestTurningTiersOffDeletesTheObjects(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		if err := f.Configure("remote.storage.enable", "false"); !errors.Is(err, kerr.InvalidConfig) {
			t.Fatalf("without remote.log.delete.on.disable: %v", err)
		}
		local := f.LocalBases()[0]
		f.MustConfigure("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		f.AwaitEmptyStore()
		f.Events.DeleteBefore(local)
		f.Check()

		f.MustConfigure("remote.storage.enable", "true")
		f.Write(12)
		f.AwaitCopies()
		f.Restart()
		f.Check()
	})
}

func TestObjectsOfADeletedTopicAreRemovedWithItsDirectory(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Settings["tidemark.deleted.topics.keep.ms"] = "3600000"
		f.Restart()
		before := must.Value(f.RemoteBases())
		f.DeleteTopic(t, tierednode.Topic)
		f.Restart()
		f.CreateTopic(t, "other", 1, "remote.storage.enable", "true")
		f.Node.Stop(t)
		if now := must.Value(f.RemoteBases()); !slices.Equal(now, before) {
			t.Errorf("the store has %v while the folder is kept, and had %v", now, before)
		}
		f.Node.Settings["tidemark.deleted.topics.keep.ms"] = "1"
		f.Start()
		f.AwaitEmptyStore()
	})
}

func TestLostMetadataKeepsTheLogStartAndTheObjects(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		before := must.Value(f.RemoteBases())
		f.DeleteTopic(t, tier.MetadataTopic)
		f.Restart()
		f.Node.AwaitLog(t, "log repair")
		eventually.True(t, "an error of the storage", func() bool {
			code := f.FetchOne(t, tierednode.Topic, 0, 0, 1, 0).ErrorCode
			if code != kerr.ReplicaNotAvailable.Code && code != kerr.KafkaStorageError.Code {
				t.Fatalf("a fetch of a forgotten record: %v", kerr.ErrorForCode(code))
			}
			return code == kerr.KafkaStorageError.Code
		})
		if start, now := must.Value(f.Offset(tierednode.Earliest)), must.Value(f.RemoteBases()); start != 0 ||
			!slices.Equal(now, before) {
			t.Errorf("the log starts at %d, and the store has %v of %v", start, now, before)
		}
	})
}

func TestStartupFailsWithoutObjectStorage(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Stop(t)
		epochs := filepath.Join(f.Node.Dir(), tierednode.Topic+"-0", "leader-epoch-checkpoint")
		before := must.Value(vfs.ReadFile(f.Node.FS, epochs))
		for key, value := range map[string]string{"remote.log.storage.system.enable": "false",
			"remote.log.storage.manager.class.name": "com.example.Manager"} {
			original := f.Node.Settings[key]
			f.Node.Settings[key] = value
			err := f.Node.TryStart(t)
			f.Node.Settings[key] = original
			if err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), tierednode.Topic) {
				t.Errorf("with %s=%s: %v", key, value, err)
			}
		}
		if !slices.Equal(before, must.Value(vfs.ReadFile(f.Node.FS, epochs))) {
			t.Error("the leader epochs have changed")
		}
	})
}

func TestUnusableStoreAllowsOnlyTopicsWithoutTiers(t *testing.T) {
	withStore(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Settings["remote.log.storage.manager.class.name"] = "com.example.Manager"
		f.Start()
		f.Node.AwaitLog(t, "tiered storage is off")
		f.CreateTopic(t, tierednode.Topic, 1)
		if err := f.Configure("remote.storage.enable", "true"); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}
