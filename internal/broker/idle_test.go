package broker

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/auth"
	"tidemark/internal/checkpoint"
	"tidemark/internal/controller"
	"tidemark/internal/replica"
	"tidemark/record"
	"tidemark/vfs"
)

// startUnreachable starts a broker inside a bubble and closes its socket, which would keep the bubble's clock still.
func startUnreachable(t *testing.T, fsys vfs.FS) *Broker {
	b, err := Start(t.Context(), Options{FS: fsys, Properties: map[string]string{
		"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, b) })
	if err := b.server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestHighWatermarkIsWrittenOneIntervalAfterAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		b := startUnreachable(t, mem)
		expect := func(when string, want checkpoint.Offsets) {
			t.Helper()
			time.Sleep(b.config().ReplicaHighWatermarkCheckpointInterval)
			synctest.Wait()
			got, err := checkpoint.ReadOffsets(mem, "/data/"+checkpoint.HighWatermarkFile)
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("%s: got %v, want %v (%v)", when, got, want, err)
			}
		}
		expect("at the start", nil)
		_, err := b.quorum.Submit(t.Context(), controller.CreateTopics{
			Topics: []controller.NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1}}}, auth.Anonymous)
		if err != nil {
			t.Fatal(err)
		}
		tp := checkpoint.TopicPartition{Topic: "a"}
		expect("new partition", checkpoint.Offsets{tp: 0})
		p, _ := b.replicas.Partition("a", 0)
		batch := record.NewBuilder(record.BuilderOptions{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1})
		if err = batch.Append(time.Now().UnixMilli(), nil, nil, nil); err == nil {
			_, err = p.Append(batch.Bytes(), replica.AppendOptions{LeaderEpoch: replica.NoEpoch})
		}
		if err != nil {
			t.Fatal(err)
		}
		expect("after an append", checkpoint.Offsets{tp: 1})
	})
}
