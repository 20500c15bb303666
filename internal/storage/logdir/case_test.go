package logdir

import (
	"errors"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/casefold"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestPartitionsThatDifferInCase(t *testing.T) {
	disk, config := vfs.NewMem(), commitlog.DefaultConfig()
	lower, upper := kafka.TopicPartition{Topic: "orders"}, kafka.TopicPartition{Topic: "Orders"}
	m := openManager(t, testOptions(casefold.Wrap(disk), &byHand{}, "/a"))
	collides := func(err error) {
		t.Helper()
		if !errors.Is(err, layout.ErrCaseCollision) {
			t.Fatalf("got error %v, want a collision", err)
		}
		for _, d := range m.Directories() {
			must.Succeed(t, d.Err)
		}
	}
	create := func(tp kafka.TopicPartition) error {
		_, err := m.Create(tp, m.opts.NewID(), config)
		return err
	}
	both := m.CreateAll([]NewPartition{{Partition: lower, Config: config}, {Partition: upper, Config: config}})
	must.Succeed(t, both[0].Err)
	collides(both[1].Err)
	collides(create(upper))
	collides(create(kafka.TopicPartition{Topic: "__Cluster_Metadata"}))
	if err := m.Delete(upper); !errors.Is(err, ErrUnknownPartition) || !exists(t, disk, "/a/orders-0") {
		t.Fatalf("deleting the rejected partition returned %v, or removed the other one", err)
	}
	must.Succeed(t, m.Delete(lower), create(upper), m.Close(1))

	// Existing partitions in separate directories keep working, but cannot move to the same one.
	m = openManager(t, testOptions(disk, &byHand{}, "/a", "/b"))
	must.Succeed(t, create(lower), m.Close(2))
	m = openManager(t, testOptions(casefold.Wrap(disk), &byHand{}, "/a", "/b"))
	collides(m.Move(lower, "/a"))
	collides(m.Move(upper, "/b"))
	must.Succeed(t, create(lower), create(upper), m.Close(3))
}
