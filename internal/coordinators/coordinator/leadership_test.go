package coordinator

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

// newLeader returns broker 1 as the only replica of "d" and of the internal topics.
func newLeader(t *testing.T) *disk {
	d := newDisk(t, vfs.NewMem(), testImage(t, map[string]int{kafka.TransactionsTopic: 1, kafka.OffsetsTopic: 1,
		kafka.ShareStateTopic: 1, "d": 1}))
	d.settle(t)
	return d
}

func (d *disk) partition(topic string) *replica.Partition {
	p, err := d.replicas.Partition(topic, 0)
	d.check(err)
	return p
}

// elect begins a leader epoch of a topic on the brokers 1 and 2. The first member of the ISR leads.
func (d *disk) elect(topic string, isr ...int32) {
	p := d.partition(topic)
	delta := deltaOf(d.t, d.image, &metadata.PartitionRecord{TopicID: p.TopicID, Replicas: []int32{1, 2}, ISR: isr,
		Leader: isr[0], LeaderEpoch: p.State().LeaderEpoch + 1, PartitionEpoch: p.State().PartitionEpoch + 1})
	d.image = delta.Image()
	d.check(d.replicas.Apply(delta))
	d.settle(d.t)
}

// replicate reports that broker 2 has the records below an offset.
func (d *disk) replicate(topic string, offset int64) {
	result, err := d.partition(topic).Read(replica.ReadRequest{Offset: offset, Replica: 2,
		LeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch})
	d.check(err)
	result.Slice.Release()
	d.settle(d.t)
}

func (d *disk) appendTo(log Log) error {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	d.check(b.Append(d.now.UnixMilli(), []byte("key"), nil, nil))
	_, _, err := log.Append(b.Bytes(), AppendOptions{})
	return err
}

func TestCoordinatorsFollowOnlyTheirOwnTopic(t *testing.T) {
	d, got := newLeader(t), new(responses)
	shares := NewShares(SharesOptions{Image: func() *metadata.Image { return d.image }, Clock: d.clock, Timer: d.timer,
		Go: d.run})
	shares.Leadership(d.partition(kafka.ShareStateTopic), 0, true)
	for lost, topic := range []string{"d", kafka.TransactionsTopic, kafka.OffsetsTopic, kafka.ShareStateTopic} {
		d.elect(topic, 2)
		shares.Leadership(d.partition(topic), 1, false)
		d.coord.Init("t", 1000, txn.NoProducer, errorTo[txn.Producer](got))
		d.groups.Fetch(&group.FetchRequest{Group: "g"}, new(fetchedOffsets), got.add)
		shares.Do(sharestate.Request{Op: sharestate.Summary,
			Key: sharestate.Key{Group: "g", TopicID: d.partition("d").TopicID}}, errorTo[sharestate.State](got))
		d.settle(t)
		got.expect(t, append(repeatError(ErrNotCoordinator, lost), repeatError(nil, 3-lost)...)...)
	}
}

func TestFollowerFetchCompletesAWrite(t *testing.T) {
	d, got := newLeader(t), new(responses)
	d.elect(kafka.TransactionsTopic, 1, 2)
	d.coord.Init("t", 1000, txn.NoProducer, errorTo[txn.Producer](got))
	d.settle(t)
	got.expect(t)
	d.replicate(kafka.TransactionsTopic, 1)
	got.expect(t, nil)
}

func TestLogOfAnEarlierLeadershipIsFenced(t *testing.T) {
	d := newLeader(t)
	old := PartitionLog(d.partition("d"), 0)
	d.check(d.appendTo(old))
	for _, isr := range [][]int32{{2, 1}, {1, 2}} {
		d.elect("d", isr...)
		if err := d.appendTo(old); !errors.Is(err, replica.ErrFencedLeaderEpoch) || old.HighWatermark() != -1 {
			t.Errorf("under leader %d: high watermark %d, append: %v", isr[0], old.HighWatermark(), err)
		}
	}
}

func TestWritesNeedMinInSyncReplicas(t *testing.T) {
	d, got := newLeader(t), new(responses)
	d.elect("d", 1)
	got.add(d.appendTo(PartitionLog(d.partition("d"), 1)))
	d.coord.o.Markers.Write(Marker{}, []kafka.TopicPartition{dataTP(0)}, func(each []error) { got.add(each[0]) })
	got.expect(t, replica.ErrNotEnoughReplicas, replica.ErrNotEnoughReplicas)
}

func TestLocalMarkerWaitsForTheISR(t *testing.T) {
	for want, event := range map[error]func(*disk){
		nil:                  func(d *disk) { d.replicate("d", 1) },
		ErrTimedOut:          func(d *disk) { d.pass(d.t, time.Minute) },
		replica.ErrNotLeader: func(d *disk) { d.elect("d", 2) },
	} {
		synctest.Test(t, func(t *testing.T) {
			d, got := newLeader(t), make(chan []error, 1)
			d.elect("d", 1, 2)
			d.coord.o.Markers.Write(Marker{}, []kafka.TopicPartition{dataTP(9), dataTP(0)}, func(e []error) { got <- e })
			synctest.Wait()
			if len(got) > 0 {
				t.Fatalf("got %v before the follower has fetched", <-got)
			}
			event(d)
			wantResults(t, <-got, replica.ErrUnknownPartition, want)
		})
	}
}

func TestPartitionsRejectStaleMarkers(t *testing.T) {
	d := newLeader(t)
	write := func(m Marker) (errs []error) {
		d.coord.o.Markers.Write(m, []kafka.TopicPartition{dataTP(0), offsetsTP}, func(each []error) { errs = each })
		d.settle(t)
		return errs
	}
	wantResults(t, write(Marker{CoordinatorEpoch: 5}), nil, nil)
	for i, err := range write(Marker{CoordinatorEpoch: 4}) {
		if !errors.As(err, new(*producerstate.TransactionCoordinatorFencedError)) {
			t.Errorf("partition %d, marker of an earlier coordinator: %v", i, err)
		}
	}

	var p txn.Producer
	d.coord.Init("t", 60_000, txn.NoProducer, func(got txn.Producer, err error) { p = got; d.check(err) })
	d.settle(t)
	d.check(d.until(func(done func(error)) { d.produce("t", p, dataTP(0), 2, "a", done) }))
	d.check(d.until(func(done func(error)) { d.commitOffset("t", p, 2, 17, done) }))
	// Under transactions v2, the marker with the epoch of the open transaction belongs to the one before.
	for i, err := range write(Marker{Producer: p, Version: 2}) {
		if !errors.As(err, new(*producerstate.InvalidProducerEpochError)) {
			t.Errorf("partition %d, marker of an earlier transaction: %v", i, err)
		}
	}
}

func TestPruningMakesTheRemainingRecordsDurable(t *testing.T) {
	d := newLeader(t)
	log := partitionLog{d.partition(kafka.ShareStateTopic), 0}
	d.check(errors.Join(d.appendTo(log), d.appendTo(log), log.Prune(1)))
	if start, _, err := log.Bounds(); start != 1 {
		t.Errorf("the log starts at %d (%v), want 1", start, err)
	}
	d.fs = d.fs.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)
	d.start()
	if _, end, err := PartitionLog(d.partition(kafka.ShareStateTopic), 0).Bounds(); end != 2 {
		t.Errorf("after a power loss the log ends at %d (%v), want 2", end, err)
	}
}

func TestOfflineLogDoesNotLookEmpty(t *testing.T) {
	d := newLeader(t)
	log := partitionLog{d.partition("d"), 0}
	d.replicas.Offline("/data", []kafka.TopicPartition{dataTP(0)}, errBroken)
	_, _, boundsErr := log.Bounds()
	_, readErr := log.Read(nil, 0, 100)
	for i, err := range []error{boundsErr, readErr, log.Prune(1)} {
		if !errors.As(err, new(*logdir.OfflineError)) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}
