//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/storage/tier"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/proc"
)

var loseFiles = fault{name: "lose files", survivable: true, onlyGo: true, begin: (*strike).loseFiles}

// dataFaults change files, topics or replicas around a broker that is away.
var dataFaults = []fault{
	loseFiles,
	{name: "create again", survivable: true, onlyGo: true, begin: (*strike).createAgain},
	{name: "create on the dead", survivable: true, onlyGo: true, begin: (*strike).createOnTheDead},
	{name: "reassign", begin: (*strike).reassign},
}

// losses are the ways in which a replica loses files. Each gets the .log files in their order.
var losses = []struct {
	name string
	lose func(logs []string) error
}{
	{"all segments", removeSegments},
	{"the first segment", func(logs []string) error { return removeSegments(logs[:1]) }},
	{"a middle segment", func(logs []string) error { return removeSegments(logs[len(logs)/2:][:1]) }},
	{"the later segments", func(logs []string) error { return removeSegments(logs[len(logs)/2:]) }},
	{"the last .log file", func(logs []string) error { return os.Remove(logs[len(logs)-1]) }},
	{"the end of the last .log file", func(logs []string) error { return halve(logs[len(logs)-1]) }},
	{"the folder", func(logs []string) error { return os.RemoveAll(filepath.Dir(logs[0])) }},
}

func removeSegments(logs []string) (err error) {
	for _, log := range logs {
		files, _ := filepath.Glob(log[:len(log)-len("log")] + "*") // the pattern is valid
		for _, file := range files {
			err = errors.Join(err, os.Remove(file))
		}
	}
	return err
}

func halve(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	return os.Truncate(file, info.Size()/2)
}

// loseFiles takes files from each replica of a cleanly stopped broker, and later lets it lead. The other replicas are
// in sync, so no record may be missing in the end.
func (s *strike) loseFiles() {
	c, t := s.cluster, s.t
	retry(t, "three segments", func(context.Context) error {
		if len(s.node.segmentFiles(s.topic, 0)) < 3 {
			return errors.New("the log is shorter")
		}
		return nil
	})
	s.awaitReplicas()
	s.node.stopCleanly(t)
	for _, topic := range s.topics() {
		for _, p := range c.WaitFor(t, topic, "partitions", func(Partition) bool { return true }) {
			loss := losses[s.rng.IntN(len(losses))]
			t.Logf("%s-%d loses %s", topic, p.Partition, loss.name)
			must(t, loss.lose(s.node.segmentFiles(topic, p.Partition)))
		}
	}
	s.after = func() {
		s.awaitReplicas()
		s.leadAgain()
	}
}

// topics returns all that the loads depend on.
func (s *strike) topics() []string {
	topics := append(slices.Clone(coordinatorTopics), s.topic)
	if s.remote != nil {
		topics = append(topics, s.remote.topic, tier.MetadataTopic)
	}
	return topics
}

// awaitReplicas lets the store work meanwhile, because a replica may need it.
func (s *strike) awaitReplicas() {
	defer s.setStore(s.store)
	s.setStore(storeFault{})
	for _, topic := range s.topics() {
		s.cluster.WaitInSync(s.t, topic)
	}
}

// createAgain replaces a topic whose start offsets are in the broker's checkpoints, and kills the broker before its
// next checkpoint. One new log ends below the old start, and one above it.
func (s *strike) createAgain() {
	const old, deleted = 100, 55
	c, t, topic := s.cluster, s.t, s.sideTopic()
	replicas := []int32{s.node.ID, s.node.ID%3 + 1, (s.node.ID+1)%3 + 1}
	c.CreateTopic(t, topic, nil, replicas, replicas)
	c.fillTopic(t, topic, old, old)
	c.deleteRecords(t, topic, deleted)
	s.node.stopCleanly(t)
	c.restore(t)
	c.WaitInSync(t, topic)

	c.deleteTopic(t, topic)
	c.CreateTopic(t, topic, nil, replicas, replicas)
	counts := []int{1 + s.rng.IntN(deleted), deleted + s.rng.IntN(old)}
	c.fillTopic(t, topic, counts...)
	s.node.Kill(t)
	s.after = func() {
		c.checkTopic(t, topic, counts...)
		c.deleteTopic(t, topic)
	}
}

// createOnTheDead gives partitions to a broker that was killed, while the controller still counts it as live.
func (s *strike) createOnTheDead() {
	c, t, topic := s.cluster, s.t, s.sideTopic()
	retry(t, "a creation before the broker is fenced", func(ctx context.Context) error {
		c.restore(t)
		s.node.Kill(t)
		return c.requestTopic(ctx, topic, map[string]string{"min.insync.replicas": "1"},
			[]int32{s.node.ID}, []int32{s.node.ID})
	})
	s.after = func() {
		c.WaitInSync(t, topic)
		c.fillTopic(t, topic, 10, 10)
		c.checkTopic(t, topic, 10, 10)
		c.deleteTopic(t, topic)
	}
}

// reassign takes a random replica from each partition of the load, and gives it back afterwards.
func (s *strike) reassign() {
	c, t := s.cluster, s.t
	s.reassignUnderVerification()
	var fewer [][]int32
	for _, replicas := range loadReplicas {
		i := s.rng.IntN(len(replicas))
		fewer = append(fewer, slices.Delete(slices.Clone(replicas), i, i+1))
	}
	move := func(replicas [][]int32) {
		for _, w := range s.loads() {
			c.moveReplicas(t, w.topic, replicas...)
		}
	}
	move(fewer)
	s.after = func() { move(loadReplicas) }
}

// reassignUnderVerification raises a leader's epoch while it asks a frozen coordinator about a transaction's first
// batch. The batch may only be accepted, or refused with an error that clients retry.
func (s *strike) reassignUnderVerification() {
	c, t, topic := s.cluster, s.t, s.sideTopic()
	coordinator := c.transactionCoordinator(t, topic)
	others := slices.DeleteFunc(slices.Clone(c.Brokers), func(n *Node) bool { return n == coordinator })
	if others[0].Kind != Go {
		slices.Reverse(others)
	}
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "1"}, []int32{others[0].ID, others[1].ID})
	client := c.Client(t, kgo.MaxVersions(kversion.V3_7_0())) // its producers add their partitions themselves
	defer client.Close()
	produce := firstBatch(t, client, topic)
	leader := c.security.dialer().To(others[0].Addr, proc.Patience)
	defer leader.Close()

	coordinator.Freeze(t)
	outcome := make(chan error, 1)
	go func() {
		resp, err := leader.RequestPinned(t.Context(), produce)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		}
		outcome <- err
	}()
	time.Sleep(300 * time.Millisecond)
	c.moveReplicas(t, topic, []int32{others[0].ID})
	coordinator.Thaw(t)
	if err := <-outcome; err != nil && !kerr.IsRetriable(err) {
		t.Fatalf("the first batch of a valid transaction was refused: %v", err)
	}
	initProducer(t, client, topic) // aborts the transaction
	c.deleteTopic(t, topic)
}

func initProducer(t *testing.T, client *kgo.Client, id string) (producer *kmsg.InitProducerIDResponse) {
	retry(t, "the producer id of "+id, func(ctx context.Context) (err error) {
		req := kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 900_000,
			ProducerID: -1, ProducerEpoch: -1}
		if producer, err = req.RequestWith(ctx, client); err != nil {
			return err
		}
		return kerr.ErrorForCode(producer.ErrorCode)
	})
	return producer
}

// firstBatch begins a transaction that has the name of its topic, and returns the request for its first batch.
func firstBatch(t *testing.T, client *kgo.Client, topic string) *kmsg.ProduceRequest {
	producer := initProducer(t, client, topic)
	batch := ledger.Batch{ProducerID: producer.ProducerID, Epoch: producer.ProducerEpoch, Transactional: true,
		Records: []ledger.Record{{Timestamp: time.Now().UnixMilli()}}}
	retry(t, "a transaction in "+topic, func(ctx context.Context) error {
		add := kmsg.AddPartitionsToTxnRequest{TransactionalID: topic, ProducerID: batch.ProducerID,
			ProducerEpoch: batch.Epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
		added, err := add.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode)
	})
	records, err := batch.Encode()
	must(t, err)
	return &kmsg.ProduceRequest{Version: 9, TransactionID: &topic, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
}

func (s *strike) sideTopic() string { return fmt.Sprintf("side-%x", s.rng.Uint64()) }
