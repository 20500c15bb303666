package rescue

import (
	"crypto/rand"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

func TestInterruptedRestore(t *testing.T) {
	to := restoreOf(t, "orders")
	run := func(d disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }
	interrupt(t, disk{vfs.NewMem(), []string{to.To}, "1"}, run, func(d disk) {
		entries, _ := d.fs.ReadDir(to.To)
		_, err := d.fs.Stat(to.To + "/" + layout.UnfinishedMarker("restore"))
		if err != nil && layout.IsLogDir(entries) {
			d.verify(t) // nothing keeps a broker out, so it must be complete
		}
	}, func(d disk) { d.verify(t) })
}

// restoreOf returns the options to restore one topic from a copy of the golden bucket.
func restoreOf(t *testing.T, topic string) RestoreOptions {
	g := tiertest.CopyGolden(t)
	to := RestoreOptions{Store: g.Open(t), StoreSettings: g.Settings, To: "/new/node", Random: rand.Reader,
		Confirm: func() error { return nil }, Wanted: func(t catalog.Topic) bool { return t.Name == topic }}
	to.Server.Values = g.Properties
	return to
}

func TestRestoreWithoutACatalogWarnsOfThePartitionCount(t *testing.T) {
	to := restoreOf(t, "orders")
	newDisk().warns(t, func(_ disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }, "no-catalog")
}

func TestRestoreRejectsATopicThatTheBucketLacks(t *testing.T) {
	to := restoreOf(t, "orders")
	to.Patterns = []string{"orders", "typo"}
	run := func(_ disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }
	disk{fs: vfs.NewMem()}.refuses(t, run, "matches --topic typo")
}

func TestRestoreOfDeletedRecordsNeverChoosesAHistory(t *testing.T) {
	to, id := restoreOf(t, "forked"), tier.PartitionID{Topic: "forked", TopicID: kafka.UUID{4, 5}}
	for epoch := range int32(2) {
		log, none := tiertest.Batches(t, 0, 10, "value"), tiertest.Section(nil)
		s := tier.Segment{Partition: id, ID: kafka.UUID{9, byte(epoch)}, EndOffset: 9, SizeBytes: int32(len(log)),
			Epochs: []checkpoint.EpochEntry{{Epoch: epoch}}}
		_, err := to.Store.Upload(t.Context(), s, objects.Source{Log: tiertest.Section(log), OffsetIndex: none,
			TimeIndex: none, Snapshot: producerstate.EncodeSnapshot(nil), Epochs: checkpoint.FormatEpochs(s.Epochs)})
		check(t, err)
	}
	check(t, catalog.Write(t.Context(), to.Store, catalog.Catalog{Partition: id, LeaderEpoch: 1, StartOffset: 10,
		Epochs: []checkpoint.EpochEntry{{Epoch: 1, StartOffset: 10}}, Partitions: 1}))
	run := func(_ disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }
	to.KeepDeleted = true
	disk{fs: vfs.NewMem()}.refuses(t, run, "several histories of forked-0")
	to.History = catalog.Choice{catalog.Latest}
	newDisk().warns(t, run, "other-history")
}

func TestRestoreKeepsExpiredSegmentsInTheBucket(t *testing.T) {
	to, id := restoreOf(t, "old"), tier.PartitionID{Topic: "old", TopicID: kafka.UUID{4, 5}}
	log, none, now := tiertest.Batches(t, 0, 10, "value"), tiertest.Section(nil), time.Now()
	s := tier.Segment{Partition: id, ID: kafka.UUID{9}, EndOffset: 9, SizeBytes: int32(len(log)),
		MaxTimestamp: now.UnixMilli(), Epochs: []checkpoint.EpochEntry{{}}, State: tier.CopyFinished}
	_, err := to.Store.Upload(t.Context(), s, objects.Source{Log: tiertest.Section(log), OffsetIndex: none,
		TimeIndex: none, Snapshot: producerstate.EncodeSnapshot(nil), Epochs: checkpoint.FormatEpochs(s.Epochs)})
	check(t, err)
	check(t, catalog.Write(t.Context(), to.Store, catalog.Catalog{Partition: id, Epochs: s.Epochs,
		Segments: []tier.Segment{s}, Partitions: 1, WrittenMs: now.Add(time.Hour).UnixMilli(),
		Configs: map[string]string{"retention.ms": "604800000"}}))
	for age, want := range map[time.Duration]string{24 * time.Hour: "604800000 ", 30 * 24 * time.Hour: "-1 604800000"} {
		d := disk{vfs.NewMem(), []string{to.To}, "1"}
		d.apply(t, at(now.Add(age), func(_ disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }))
		configs := d.configsOf(t, "old")
		same(t, "total and local retention", want, configs["retention.ms"]+" "+configs["local.retention.ms"])
	}
}
