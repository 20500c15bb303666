//go:build synctests

package standalone

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/tooltest"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/record"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tierednode"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

// backUp restarts the node around a backup. The result stops the node and restores that backup.
func backUp(t *testing.T, f *tierednode.Fixture) (restore func()) {
	n, saved := f.Node, vfs.NewMem()
	n.Stop(t)
	must.Succeed(t, cluster.CopyTree(saved, n.Dir(), n.FS, n.Dir()))
	f.Start()
	return func() {
		n.Stop(t)
		must.Succeed(t, errors.Join(n.FS.RemoveAll(n.Dir()), cluster.CopyTree(n.FS, n.Dir(), saved, n.Dir())))
	}
}

// uploadAll leaves no record on the node's disk. Later ones stay in the active segment.
func uploadAll(t *testing.T, f *tierednode.Fixture) {
	end := f.EndOffset(t, tierednode.Topic, 0)
	f.MustConfigure("local.retention.ms", "1")
	f.AwaitOffset(tierednode.EarliestLocal, "an empty local log", func(got int64) bool { return got == end })
	f.MustConfigure("local.retention.ms", "-1")
}

// withOldBackup runs a test on a stopped node whose log ends at offset 126, and whose bucket ends at 180.
func withOldBackup(t *testing.T, restarts int, test func(*testing.T, *tierednode.Fixture)) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		restore := backUp(t, f)
		for range restarts {
			f.Restart()
		}
		f.Write(18)
		uploadAll(t, f)
		restore()
		test(t, f)
	})
}

// produceOne returns the offset of a new record, or -1 if the partition rejects writes.
func produceOne(t *testing.T, f *tierednode.Fixture) int64 {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(time.Now().UnixMilli(), nil, []byte("probe"), nil))
	got := must.Value(f.Produce(tierednode.Topic, 0, b.Bytes()))
	if got.Code == kerr.KafkaStorageError.Code {
		return -1
	}
	must.Succeed(t, got.Err())
	return f.EndOffset(t, tierednode.Topic, 0) - 1
}

func expectNextOffset(t *testing.T, f *tierednode.Fixture, want int64) {
	t.Helper()
	if got := produceOne(t, f); got != want {
		t.Fatalf("the next record has offset %d, want %d", got, want)
	}
}

// expectRecords counts the records and markers that a read_committed consumer gets.
func expectRecords(t *testing.T, f *tierednode.Fixture, want int) {
	t.Helper()
	p := &ledger.Partition{Topic: tierednode.Topic, End: f.EndOffset(t, tierednode.Topic, 0)}
	got := ledger.Consume(t, f.Addr, []*ledger.Partition{p}, true, kgo.Dialer(f.Node.Network.DialContext))
	if len(got[p.Name()]) != want {
		t.Fatalf("a consumer gets %d records, want %d", len(got[p.Name()]), want)
	}
}

func restartWith(t *testing.T, f *tierednode.Fixture, recovery string) {
	f.Node.Stop(t)
	f.Node.Settings[config.RemoteRecoveryKey] = recovery
	f.Start()
}

// watchBucket returns a function that lets the node's tasks run, and fails if they have changed an object.
func watchBucket(t *testing.T, f *tierednode.Fixture) (expectUnchanged func()) {
	before := must.Value(f.Store.List(t.Context(), bucket.Query{}))
	return func() {
		t.Helper()
		time.Sleep(time.Second)
		if now := must.Value(f.Store.List(t.Context(), bucket.Query{})); !slices.Equal(now, before) {
			t.Fatalf("the bucket has changed from %v to %v", before, now)
		}
	}
}

func TestRestoredBackupReusesNoOffset(t *testing.T) {
	for _, restarts := range []int{0, 4} {
		t.Run(fmt.Sprint(restarts, " restarts after the backup"), func(t *testing.T) {
			withOldBackup(t, restarts, func(t *testing.T, f *tierednode.Fixture) {
				expectUnchanged := watchBucket(t, f)
				f.Start()
				expectNextOffset(t, f, -1)
				f.Node.AwaitLog(t, "tidemark.remote.recovery=bucket")
				f.Restart()
				expectNextOffset(t, f, -1)
				expectUnchanged()

				restartWith(t, f, config.RecoveryBucket)
				expectNextOffset(t, f, 180)
				restartWith(t, f, config.RecoveryNone)
				expectNextOffset(t, f, 181)
				uploadAll(t, f)
				expectRecords(t, f, 182)
				f.AwaitStore()
			})
		})
	}
}

func TestRestoredBackupWaitsForObjectStorage(t *testing.T) {
	for name, fault := range map[string]s3test.Fault{"hangs": {Hang: true}, "fails": {Fail: true}} {
		t.Run(name, func(t *testing.T) {
			withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
				f.Server.Set(fault)
				restore := backUp(t, f)
				expectNextOffset(t, f, 126) // a restart alone stops no writes
				restore()
				f.Start()
				expectNextOffset(t, f, -1)
				f.Restart()
				expectNextOffset(t, f, -1)
				f.Node.AwaitLog(t, "cannot be compared with the bucket")
				f.Server.Heal()
				eventually.True(t, "writes to resume", func() bool { return produceOne(t, f) == 126 })
			})
		})
	}
}

func TestOldCopiesNeverChangeTheBucket(t *testing.T) {
	for recovery, next := range map[string]int64{config.RecoveryNone: -1, config.RecoveryRehearse: 180} {
		t.Run(recovery, func(t *testing.T) {
			withOldBackup(t, 0, func(t *testing.T, f *tierednode.Fixture) {
				expectUnchanged := watchBucket(t, f)
				f.Node.Settings[config.RemoteRecoveryKey] = recovery
				f.Start()
				expectNextOffset(t, f, next)
				f.MustConfigure("retention.bytes", "1")
				expectUnchanged()
				f.DeleteTopic(t, tierednode.Topic)
				expectUnchanged()
			})
		})
	}
}

func TestDivergedLogIsNeverReplaced(t *testing.T) {
	withOldBackup(t, 0, func(t *testing.T, f *tierednode.Fixture) {
		f.Server.Set(s3test.Fault{Fail: true})
		f.Node.Settings[config.RemoteRecoveryKey] = config.RecoveryLocal
		f.Start()
		for offset := range int64(3) { // the bucket has these offsets in the same leader epoch
			expectNextOffset(t, f, 126+offset)
		}
		restartWith(t, f, config.RecoveryBucket)
		f.Server.Heal()
		f.Node.AwaitLog(t, "lacks records of this log")
		expectNextOffset(t, f, -1)
		restartWith(t, f, config.RecoveryLocal)
		expectNextOffset(t, f, 129)
		restartWith(t, f, config.RecoveryNone)
		expectNextOffset(t, f, 130)
	})
}

func TestLogWithLostFilesContinuesAfterTheBucket(t *testing.T) {
	for _, loss := range []string{"directory", "files", "tail", "directory and metadata"} {
		t.Run(loss, func(t *testing.T) {
			withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
				disk, dir, saved := f.Node.FS, filepath.Join(f.Node.Dir(), tierednode.Topic+"-0"), vfs.NewMem()
				f.Node.Stop(t)
				must.Succeed(t, cluster.CopyTree(saved, dir, disk, dir))
				f.Start()
				f.Write(18)
				uploadAll(t, f)
				if loss == "directory and metadata" {
					f.DeleteTopic(t, tier.MetadataTopic)
				}
				f.Node.Stop(t)
				must.Succeed(t, disk.RemoveAll(dir))
				// With these, a log skips the lost offsets by itself.
				for _, name := range []string{checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile} {
					must.Succeed(t, disk.Remove(filepath.Join(f.Node.Dir(), name)))
				}
				switch loss {
				case "files":
					must.Succeed(t, disk.MkdirAll(dir, 0o700))
				case "tail":
					must.Succeed(t, cluster.CopyTree(disk, dir, saved, dir))
				}
				f.Server.Set(s3test.Fault{Fail: true})
				if strings.HasPrefix(loss, "directory") { // the bucket need not have its last records
					usual := f.Node.Kind
					f.Node.Kind = node.InProcess{Configure: func(o *broker.Options) { o.AcceptLostLogs = true }}
					f.Start()
					f.Node.Stop(t)
					f.Node.Kind = usual
				}
				f.Start()
				expectNextOffset(t, f, -1)
				f.Node.Stop(t)
				f.Server.Heal()
				f.Start()
				if loss == "directory and metadata" {
					expectNextOffset(t, f, -1)
					restartWith(t, f, config.RecoveryBucket)
				}
				expectNextOffset(t, f, 180)
				f.Restart()
				expectRecords(t, f, 181)
			})
		})
	}
}

func TestCatchingUpAbortsOpenTransactions(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		transact := func(during func()) {
			c := f.Node.Client(t, kgo.TransactionalID("tx"))
			defer c.Close()
			must.Succeed(t, c.BeginTransaction())
			must.Succeed(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: tierednode.Topic}).FirstErr())
			during()
			must.Succeed(t, c.EndTransaction(t.Context(), kgo.TryCommit))
		}
		restore := backUp(t, f)
		transact(func() {})
		transact(func() { f.Write(8) }) // its marker stays local
		f.AwaitCopies()
		end := f.LocalBases()[0]
		restore()
		f.Node.Settings[config.RemoteRecoveryKey] = config.RecoveryBucket
		f.Start()
		expectNextOffset(t, f, end+1)
		transact(func() {}) // the restored coordinator hands out the same producer id with an earlier epoch
		f.Restart()
		expectNextOffset(t, f, end+4)
		expectRecords(t, f, int(end)+5-1) // all but the aborted record
	})
}

func TestEmptiedDirectoryKeepsItsRemoteRecords(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		uploadAll(t, f)
		f.Node.Stop(t)
		dir := filepath.Join(f.Node.Dir(), tierednode.Topic+"-0")
		must.Succeed(t, errors.Join(f.Node.FS.RemoveAll(dir), f.Node.FS.MkdirAll(dir, 0o700)))
		f.Start()
		expectNextOffset(t, f, 126)
		time.Sleep(time.Second)
		expectRecords(t, f, 127)
		store := tiertest.Open(t, f.Store, tier.Settings{})
		if p := must.Value(catalog.Load(t.Context(), store, tiertest.PartitionOf(t, f.Node.FS, dir))); p.StartOffset != 0 ||
			p.EndOffset != 126 {
			t.Errorf("the bucket shows the offsets %d to %d", p.StartOffset, p.EndOffset)
		}
	})
}

func TestLostTailComesBackFromTheBucket(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.MustConfigure("local.retention.bytes", "-2")
		f.Write(12)
		f.AwaitOffset(tierednode.LatestTiered, "the uploads", func(got int64) bool { return got == 155 })
		f.Node.Stop(t)
		for _, base := range f.LocalBases()[1:] {
			name := filepath.Join(f.Node.Dir(), tierednode.Topic+"-0", layout.FileName(base, layout.Log))
			must.Succeed(t, f.Node.FS.Remove(name))
		}
		f.Start()
		expectNextOffset(t, f, 162) // the offsets that were never uploaded stay unused
		acceptLoss(t, f, "156-161")
		expectRecords(t, f, 157)
		f.Restart()
		uploadAll(t, f)
		expectRecords(t, f, 157)
	})
}

// The first start cannot reach the bucket, so only the second can tell which records were uploaded.
func TestTieredLogWithoutSegmentsReportsWhatWasNotUploaded(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		bases := f.LocalBases()
		f.Node.Stop(t)
		dir := filepath.Join(f.Node.Dir(), tierednode.Topic+"-0")
		for _, e := range must.Value(f.Node.FS.ReadDir(dir)) {
			if base, _, numbered := layout.ParseFile(e.Name()); numbered && slices.Contains(bases, base) {
				must.Succeed(t, f.Node.FS.Remove(filepath.Join(dir, e.Name())))
			}
		}
		f.Server.Set(s3test.Fault{Fail: true})
		f.Start()
		f.Node.Stop(t)
		f.Server.Heal()
		f.Start()
		expectNextOffset(t, f, 126)
		f.Restart()
		uploadedEnd := bases[len(bases)-1]
		acceptLoss(t, f, fmt.Sprintf("%d-125", uploadedEnd))
		expectRecords(t, f, int(uploadedEnd)+1)
	})
}

// acceptLoss fails unless the broker knows of exactly these lost offsets.
func acceptLoss(t *testing.T, f *tierednode.Fixture, offsets string) {
	t.Helper()
	var stdout, stderr strings.Builder
	env := &tooltest.Env{Stdout: &stdout, Stderr: &stderr, Now: time.Now,
		ClientOptions: []kgo.Opt{kgo.Dialer(f.Node.Network.DialContext)}}
	if tooltest.Run(t.Context(), env, "cluster", "accept-loss", "--bootstrap-server", f.Addr, "--topic", tierednode.Topic,
		"--partition", "0", "--offsets", offsets, "--apply") != 0 {
		t.Fatal(&stdout, &stderr)
	}
}

func TestRehearsedRestoreNeedsNoSetting(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		f.Node.Stop(t)
		must.Succeed(t, vfs.WriteFileAtomic(f.Node.FS, filepath.Join(f.Node.Dir(), layout.RehearsalFile), nil))
		expectUnchanged := watchBucket(t, f)
		f.Start()
		f.Write(12)
		f.DeleteRecords(t, f.Events, 60)
		expectUnchanged()
	})
}
