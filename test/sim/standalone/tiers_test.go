package tiers

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/storage/tier"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/tiertest/ask"
)

func TestTakesOverKafkasDirectoryAndBucket(t *testing.T) {
	t.Parallel()
	golden, w := tiertest.CopyGolden(t), newWorld(t)
	w.dir, w.props = golden.Dir, maps.Clone(golden.Properties)
	w.props["log.retention.ms"] = "-1"
	w.start()
	client := must(kgo.NewClient(kgo.SeedBrokers(w.Addr)))
	defer client.Close()
	for _, want := range ask.Golden(t) {
		// The start has begun a leader epoch. Kafka looks for the largest timestamp in local segments alone.
		want.Offsets = slices.DeleteFunc(want.Offsets, func(o ask.Offset) bool { return o.Query == -1 || o.Query == -3 })
		if diff := cmp.Diff(want, ask.Again(t, client, want), ask.AbortedInAnyOrder); diff != "" {
			t.Errorf("%s-%d (-Kafka +Tidemark):\n%s", want.Topic, want.Partition, diff)
		}
	}
}

func TestServesBothTiersAcrossRestarts(t *testing.T) {
	w := tiered(t)
	for range 2 {
		w.check()
		w.restart()
		w.write(9)
		w.awaitCopies()
	}
	w.check()
	w.awaitStore()
	if log := w.log(); strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
		t.Error("the broker has complained")
	}
}

func TestDeleteRecordsAndRetentionRemoveObjects(t *testing.T) {
	w := tiered(t)
	w.deleteRecords(28)
	w.awaitStore()
	w.check()

	// The records have 483 bytes for each batch, so this keeps three full segments and the two batches after them.
	w.mustConfigure("retention.bytes", "6000")
	w.awaitOffset(earliest, "retention", func(got int64) bool { return got == 84 })
	w.events.DeleteBefore(84)
	w.awaitStore()
	w.restart()
	w.check()
}

func TestIdleTopicReachesTheStore(t *testing.T) {
	w := tiered(t)
	w.mustConfigure("local.retention.ms", "1")
	w.awaitOffset(earliestLocal, "an empty local log", func(got int64) bool { return got == w.events.End })
	w.restart()
	w.check()
	w.write(1) // the producer's sequence is known
}

func TestCopyingCanBeDisabled(t *testing.T) {
	w := tiered(t)
	copied := must(w.offset(latestTiered))
	w.mustConfigure("remote.log.copy.disable", "true", "local.retention.bytes", "-2")
	w.write(12)
	w.restart()
	w.check()
	if got := must(w.offset(latestTiered)); got != copied || len(w.localBases()) != 4 {
		t.Errorf("copied up to %d, before to %d; local segments %v", got, copied, w.localBases())
	}
	w.mustConfigure("remote.log.copy.disable", "false", "local.retention.bytes", "1")
	w.awaitCopies()
	w.check()
}

func TestTurningTiersOffDeletesTheObjects(t *testing.T) {
	w := tiered(t)
	if err := w.configure("remote.storage.enable", "false"); !errors.Is(err, kerr.InvalidConfig) {
		t.Fatalf("without remote.log.delete.on.disable: %v", err)
	}
	local := w.localBases()[0]
	w.mustConfigure("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
	w.awaitEmptyStore()
	w.events.DeleteBefore(local)
	w.check()

	w.mustConfigure("remote.storage.enable", "true")
	w.write(12)
	w.awaitCopies()
	w.restart()
	w.check()
}

func TestObjectsOfADeletedTopicGoWithItsFolder(t *testing.T) {
	w := tiered(t)
	w.props["tidemark.deleted.topics.keep.ms"] = "3600000"
	w.restart()
	before := must(w.remoteBases())
	w.DeleteTopic(t, topic)
	w.restart()
	w.CreateTopic(t, "other", 1, "remote.storage.enable", "true")
	w.stop()
	if now := must(w.remoteBases()); !slices.Equal(now, before) {
		t.Errorf("the store has %v while the folder is kept, and had %v", now, before)
	}
	w.props["tidemark.deleted.topics.keep.ms"] = "1"
	w.start()
	w.awaitEmptyStore()
}

func TestLostMetadataKeepsTheLogStartAndTheObjects(t *testing.T) {
	w := tiered(t)
	before := must(w.remoteBases())
	w.DeleteTopic(t, tier.MetadataTopic)
	w.restart()
	w.awaitLine("log repair")
	eventually.True(t, "an error of the storage", func() bool {
		code := w.FetchOne(t, topic, 0, 0, 1, 0).ErrorCode
		if code != kerr.ReplicaNotAvailable.Code && code != kerr.KafkaStorageError.Code {
			t.Fatalf("a fetch of a forgotten record: %v", kerr.ErrorForCode(code))
		}
		return code == kerr.KafkaStorageError.Code
	})
	if start, now := must(w.offset(earliest)), must(w.remoteBases()); start != 0 || !slices.Equal(now, before) {
		t.Errorf("the log starts at %d, and the store has %v of %v", start, now, before)
	}
}

func TestStartWithoutTheStoreIsRefused(t *testing.T) {
	w := tiered(t)
	w.stop()
	epochs := filepath.Join(w.dir, topic+"-0", "leader-epoch-checkpoint")
	before := must(os.ReadFile(epochs))
	for key, value := range map[string]string{"remote.log.storage.system.enable": "false",
		"remote.log.storage.manager.class.name": "com.example.Manager"} {
		props := maps.Clone(w.props)
		props[key], props["log.dirs"], props["listeners"] = value, w.dir, "PLAINTEXT://127.0.0.1:0"
		_, err := broker.Start(t.Context(), broker.Options{Properties: props})
		if err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), topic) {
			t.Errorf("with %s=%s: %v", key, value, err)
		}
	}
	if !slices.Equal(before, must(os.ReadFile(epochs))) {
		t.Error("the leader epochs have changed")
	}
}

func TestUnusableStoreAllowsOnlyTopicsWithoutTiers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.props["remote.log.storage.manager.class.name"] = "com.example.Manager"
	w.start()
	w.awaitLine("tiered storage is off")
	w.CreateTopic(t, topic, 1)
	if err := w.configure("remote.storage.enable", "true"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("got %v, want a refusal", err)
	}
}
