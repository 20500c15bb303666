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

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// The faults that change files, topics or replicas while a broker is down.
var (
	LoseFiles = Fault{Name: "lose files", survivable: true, applies: isGoBroker, runningLeader: otherBroker,
		begin: (*injection).loseFiles}
	recreateTopic = Fault{Name: "recreate a topic", runningLeader: otherBroker, survivable: true, applies: isGoBroker,
		begin: (*injection).recreateTopic}
	createOnKilled = Fault{Name: "create on a killed broker", survivable: true, runningLeader: otherBroker,
		begin:   (*injection).createOnKilled,
		applies: func(n *Node) bool { return isGoBroker(n) && !n.isController() }}
	reassignReplicas = Fault{Name: "reassign", applies: (*Node).isBroker, begin: (*injection).reassign}
)

// fileLoss is a way in which a replica loses files. It gets the .log files in their order.
type fileLoss struct {
	name string
	lose func(n *Node, logs []string) error
}

const lostEnd = "the end of the last .log file"

var fileLosses = []fileLoss{
	{"the first segment", func(n *Node, logs []string) error { return n.RemoveSegments(logs[:1]) }},
	{"a middle segment", func(n *Node, logs []string) error { return n.RemoveSegments(logs[len(logs)/2:][:1]) }},
	{"all segments", (*Node).RemoveSegments},
	{"the later segments", func(n *Node, logs []string) error { return n.RemoveSegments(logs[len(logs)/2:]) }},
	{"the last .log file", func(n *Node, logs []string) error { return n.FS.Remove(logs[len(logs)-1]) }},
	{lostEnd, func(n *Node, logs []string) error { return halve(n.FS, logs[len(logs)-1]) }},
	{"the folder", func(n *Node, logs []string) error { return n.FS.RemoveAll(filepath.Dir(logs[0])) }},
}

func halve(disk vfs.FS, path string) error {
	f, err := disk.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return f.Truncate(info.Size() / 2)
}

// loseFiles removes files from each replica of a cleanly stopped broker, and later lets it lead. The other replicas are
// in sync, so no record may be missing in the end.
func (s *injection) loseFiles() {
	c, t := s.Cluster, s.t
	Retry(t, "three segments", func(context.Context) error {
		if n := len(s.node.SegmentFiles(s.Topic, 0)); 0 < n && n < 3 {
			return errors.New("the log is shorter")
		}
		return nil
	})
	s.awaitReplicas()
	s.node.Stop(t)
	for _, topic := range s.topics() {
		for _, p := range c.Partitions(t, topic) {
			if !slices.Contains(p.Replicas, s.node.ID) {
				continue
			}
			loss := pick(s.rng, fileLosses)
			c.Logf(t, "%s-%d loses %s", topic, p.Partition, loss.name)
			must.Succeed(t, loss.lose(s.node, s.node.SegmentFiles(topic, p.Partition)))
		}
	}
	s.node.syncDisk()
	s.after = func() {
		s.awaitReplicas()
		s.leadAgain()
	}
}

// awaitReplicas suspends the object storage fault while it waits, because a replica may need remote segments.
func (s *injection) awaitReplicas() {
	defer s.setStore(s.store)
	s.setStore(storeFault{})
	for _, topic := range s.topics() {
		s.Cluster.WaitInSync(s.t, topic)
	}
}

// recreateTopic replaces a topic whose start offsets are in the broker's checkpoints, and kills the broker before its
// next checkpoint. One new log ends below the old start, and one above it.
func (s *injection) recreateTopic() {
	const old, deleted = 100, 55
	c, t, topic := s.Cluster, s.t, s.sideTopic()
	replicas := replicasFrom(s.node)
	c.CreateTopic(t, topic, nil, replicas, replicas)
	c.FillTopic(t, topic, old, old)
	c.DeleteRecords(t, topic, deleted)
	s.node.Stop(t)
	c.EndFaults(t)
	c.WaitInSync(t, topic)

	c.DeleteTopic(t, topic)
	c.CreateTopic(t, topic, nil, replicas, replicas)
	counts := []int{1 + s.rng.IntN(deleted), deleted + s.rng.IntN(old)}
	c.FillTopic(t, topic, counts...)
	s.node.Kill(t)
	s.after = func() {
		c.CheckTopic(t, topic, counts...)
		c.DeleteTopic(t, topic)
	}
}

// createOnKilled gives partitions to a broker that was killed, while the controller still counts it as live.
func (s *injection) createOnKilled() {
	c, t, topic := s.Cluster, s.t, s.sideTopic()
	Retry(t, "a creation before the broker is fenced", func(ctx context.Context) error {
		c.EndFaults(t)
		s.node.Kill(t)
		return c.RequestTopic(ctx, topic, map[string]string{"min.insync.replicas": "1"},
			[]int32{s.node.ID}, []int32{s.node.ID})
	})
	s.after = func() {
		c.WaitInSync(t, topic)
		c.FillTopic(t, topic, 10, 10)
		c.CheckTopic(t, topic, 10, 10)
		c.DeleteTopic(t, topic)
	}
}

// reassign takes a random replica from each partition of the workload, and gives it back afterwards.
func (s *injection) reassign() {
	c, t := s.Cluster, s.t
	s.reassignUnderVerification()
	var fewer [][]int32
	all := c.assignment(t, s.Topic)
	for _, replicas := range all {
		i := s.rng.IntN(len(replicas))
		fewer = append(fewer, slices.Delete(slices.Clone(replicas), i, i+1))
	}
	move := func(replicas [][]int32) {
		for _, w := range s.workloads() {
			c.MoveReplicas(t, w.Topic, replicas...)
		}
	}
	s.healStoreIfNeededBy(fewer)
	move(fewer)
	s.after = func() {
		move(all)
		// As in Kafka, a reassignment never ends if it removes a replica that the previous one is still adding.
		for _, w := range s.workloads() {
			c.WaitInSync(t, w.Topic)
		}
	}
}

// reassignUnderVerification raises a leader's epoch while it asks a paused coordinator about a transaction's first
// batch. The batch may only be accepted, or rejected with an error that clients retry.
func (s *injection) reassignUnderVerification() {
	c, t, topic := s.Cluster, s.t, s.sideTopic()
	coordinator := c.TransactionCoordinator(t, topic)
	others := slices.DeleteFunc(slices.Clone(c.Brokers), func(n *Node) bool { return n == coordinator })
	if others[0].Program != Go {
		slices.Reverse(others)
	}
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "1"}, []int32{others[0].ID, others[1].ID})
	client := c.Client(t, kgo.MaxVersions(kversion.V3_7_0())) // its producers add their partitions themselves
	defer client.Close()
	produce := firstBatch(t, client, topic)
	leader := c.Dial(others[0].Addr, proc.Timeout)
	defer leader.Close()

	coordinator.Pause(t)
	outcome := make(chan error, 1)
	go func() {
		resp, err := leader.RequestPinned(t.Context(), produce)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		}
		outcome <- err
	}()
	time.Sleep(300 * time.Millisecond)
	c.MoveReplicas(t, topic, []int32{others[0].ID})
	coordinator.Resume(t)
	if err := <-outcome; err != nil && !kerr.IsRetriable(err) {
		t.Fatalf("the first batch of a valid transaction was refused: %v", err)
	}
	initProducer(t, client, topic) // aborts the transaction
	c.DeleteTopic(t, topic)
}

func initProducer(t *testing.T, client *kgo.Client, id string) (producer *kmsg.InitProducerIDResponse) {
	Retry(t, "the producer id of "+id, func(ctx context.Context) (err error) {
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
	Retry(t, "a transaction in "+topic, func(ctx context.Context) error {
		add := kmsg.AddPartitionsToTxnRequest{TransactionalID: topic, ProducerID: batch.ProducerID,
			ProducerEpoch: batch.Epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
		added, err := add.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode)
	})
	records, err := batch.Encode()
	must.Succeed(t, err)
	return &kmsg.ProduceRequest{Version: 9, TransactionID: &topic, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
}

func (s *injection) sideTopic() string { return fmt.Sprintf("side-%x", s.rng.Uint64()) }
