package differential

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
)

// TestRepeats compares the responses to requests that name something twice, or that leave no time.
func TestRepeats(t *testing.T) { pair.Run(t, runRepeats) }

func runRepeats(t *testing.T, p *pair.Pair) {
	w := &txnTest{wireTest: newWireTest(t, p, "offsets.topic.num.partitions", "7",
		"transaction.state.log.num.partitions", "7")}
	w.run(t, "FindCoordinator", w.testFindCoordinator)
	w.create(t, "data", 2)
	w.create(t, "more", 2)
	w.run(t, "named twice", w.testRepeats)
	w.run(t, "lists with repeats", w.testRepeatedNames)
	w.run(t, "two producers", w.testTwoProducers)
	w.run(t, "no time", w.testNoTime)
	w.run(t, "empty names", w.testEmptyNames)
	w.stop(t)
}

// repeats are ways to name a topic or a partition more than once.
var repeats = map[string][]topicPartitions{
	"partition twice":           {{"data", []int32{0, 0, 1}}},
	"topic twice":               {{"data", []int32{0}}, {"more", []int32{0}}, {"data", []int32{1}}},
	"topic and partition twice": {{"data", []int32{1}}, {"more", []int32{0}}, {"data", []int32{1, 0}}},
	"unknown topic twice":       {{"nope", []int32{0}}, {"data", []int32{0}}, {"nope", []int32{0}}},
	"unknown partition twice":   {{"data", []int32{9, 0, 9}}},
	"no partitions":             {{"data", nil}, {"more", []int32{0}}},
}

// inOrder sorts the lists that Kafka returns in the order of its hash tables.
var inOrder = sorted("Topics", "Partitions", "Groups", "UnknownStateFilters", "TransactionStates")

// aboutPartitions makes a request of a version that names partitions.
type aboutPartitions func(s *side, version int16, topics []topicPartitions) kmsg.Request

func (w *txnTest) testRepeats(t *testing.T) {
	p := w.init(t, "repeats")
	w.same(t, "a group", func(s *side) kmsg.Request { return commitOf(s, 8, repeats["partition twice"]) }, inOrder)
	for name, r := range byKey(map[string]struct {
		first, last int16
		ask         aboutPartitions
	}{
		"ListOffsets":          {1, 8, listOffsetsOf},
		"DeleteRecords":        {0, 2, deleteRecordsOf},
		"OffsetForLeaderEpoch": {2, 4, epochEndsOf},
		"OffsetCommit":         {2, 10, commitOf},
		"OffsetDelete":         {0, 0, deleteOffsetsOf},
		"AddPartitionsToTxn":   {0, 3, addPartitionsOf("repeats", p)},
		"AlterReplicaLogDirs":  {1, 2, alterDirsOf},
		"DescribeProducers":    {0, 0, producersOf},
		"TxnOffsetCommit":      {0, 4, txnCommitOf("repeats", p)},
	}) {
		for kind, topics := range byKey(repeats) {
			for v := r.first; v <= r.last; v++ {
				w.txn(t, kind+" "+name, func(s *side) kmsg.Request { return r.ask(s, v, topics) },
					hide("LeaderEpoch"), inOrder)
			}
		}
	}
	w.txn(t, "abort", endTxn(3, "repeats", p, false))
	w.settle(t, "repeats")
}

func listOffsetsOf(_ *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrListOffsetsRequest()
	req.SetVersion(v)
	for _, tp := range topics {
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic = tp.topic
		for _, p := range tp.partitions {
			rp := kmsg.NewListOffsetsRequestTopicPartition()
			rp.Partition, rp.Timestamp = p, -1
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func deleteRecordsOf(_ *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.SetVersion(v)
	req.TimeoutMillis = 10_000
	for _, tp := range topics {
		rt := kmsg.NewDeleteRecordsRequestTopic()
		rt.Topic = tp.topic
		for i, p := range tp.partitions {
			rp := kmsg.NewDeleteRecordsRequestTopicPartition()
			rp.Partition, rp.Offset = p, int64(-i)
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func epochEndsOf(_ *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.SetVersion(v)
	for _, tp := range topics {
		rt := kmsg.NewOffsetForLeaderEpochRequestTopic()
		rt.Topic = tp.topic
		for _, p := range tp.partitions {
			rp := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			rp.Partition, rp.CurrentLeaderEpoch = p, -1
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func commitOf(s *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.SetVersion(v)
	req.Group = "repeats"
	for _, tp := range topics {
		rt := kmsg.NewOffsetCommitRequestTopic()
		rt.Topic, rt.TopicID = tp.topic, s.topicID(tp.topic)
		for _, p := range tp.partitions {
			rp := kmsg.NewOffsetCommitRequestTopicPartition()
			rp.Partition = p
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func deleteOffsetsOf(_ *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.SetVersion(v)
	req.Group = "repeats"
	for _, tp := range topics {
		rt := kmsg.NewOffsetDeleteRequestTopic()
		rt.Topic = tp.topic
		for _, p := range tp.partitions {
			rt.Partitions = append(rt.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func addPartitionsOf(id string, p producer) aboutPartitions {
	return func(s *side, v int16, topics []topicPartitions) kmsg.Request {
		req := addPartitions(v, id, p, "")(s).(*kmsg.AddPartitionsToTxnRequest)
		req.Topics = nil
		for _, tp := range topics {
			req.Topics = append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: tp.topic, Partitions: tp.partitions})
		}
		return req
	}
}

func alterDirsOf(s *side, v int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.SetVersion(v)
	d := kmsg.NewAlterReplicaLogDirsRequestDir()
	d.Dir = s.Dir
	for _, tp := range topics {
		d.Topics = append(d.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: tp.topic, Partitions: tp.partitions})
	}
	req.Dirs = append(req.Dirs, d)
	if len(topics) > 1 {
		again := kmsg.NewAlterReplicaLogDirsRequestDir()
		again.Dir, again.Topics = s.Dir+"/", d.Topics[:1]
		req.Dirs = append(req.Dirs, again)
	}
	return req
}

func producersOf(_ *side, _ int16, topics []topicPartitions) kmsg.Request {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, tp := range topics {
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: tp.topic, Partitions: tp.partitions})
	}
	return req
}

func txnCommitOf(id string, producer producer) aboutPartitions {
	return func(s *side, v int16, topics []topicPartitions) kmsg.Request {
		req := kmsg.NewPtrTxnOffsetCommitRequest()
		req.SetVersion(v)
		req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = id, "repeats", producer.on(s), producer.epoch
		for _, tp := range topics {
			rt := kmsg.NewTxnOffsetCommitRequestTopic()
			rt.Topic = tp.topic
			for _, p := range tp.partitions {
				rp := kmsg.NewTxnOffsetCommitRequestTopicPartition()
				rp.Partition = p
				rt.Partitions = append(rt.Partitions, rp)
			}
			req.Topics = append(req.Topics, rt)
		}
		return req
	}
}

func (w *txnTest) testRepeatedNames(t *testing.T) {
	w.txn(t, "states twice", listTxns(2, func(r *kmsg.ListTransactionsRequest) {
		r.StateFilters = []string{"Nope", "Ongoing", "Nope", "Ongoing", "Other"}
	}), inOrder)
	w.txn(t, "transaction twice", describeTxn("repeats", "nobody", "repeats", "nobody"), inOrder)
	for v := int16(0); v <= 5; v++ {
		w.same(t, "group twice", describeGroups(v, "repeats", "nobody", "repeats"), inOrder)
	}
	for v := int16(4); v <= 6; v++ {
		w.same(t, "key twice", findCoordinator(v, 0, "a", "b", "a"))
		w.same(t, "share group", findCoordinator(v, 2, "g"))
	}
	for v := int16(0); v <= 3; v++ {
		w.same(t, "share group", findCoordinator(v, 2, "g"))
	}
	for _, v := range []int16{8, 9} {
		w.same(t, "group twice", func(s *side) kmsg.Request {
			req := fetchCommitted(v, "repeats", "data", "more", "data")(s).(*kmsg.OffsetFetchRequest)
			req.Groups = append(req.Groups, req.Groups[0])
			return req
		})
	}
	w.same(t, "config twice", func(s *side) kmsg.Request {
		one := describeConfigs(4, kmsg.ConfigResourceTypeTopic, "data", "retention.ms", "retention.ms")
		req := one(s).(*kmsg.DescribeConfigsRequest)
		req.Resources = append(req.Resources, req.Resources[0])
		return req
	})
	w.same(t, "consumer group twice", func(*side) kmsg.Request {
		req := kmsg.NewPtrConsumerGroupDescribeRequest()
		req.Groups = []string{"repeats", "nobody", "repeats"}
		return req
	}, hideID, inOrder)
	w.same(t, "deleted twice", deleteGroups(2, "nobody", "repeats", "nobody", "repeats"), inOrder)
}

// testTwoProducers has requests with batches of several producers, and with wrong acks.
func (w *txnTest) testTwoProducers(t *testing.T) {
	one, two := w.init(t, "one"), w.init(t, "two")
	id := "one"
	for _, v := range []int16{8, 11, 12} {
		for _, acks := range []int16{-1, 1, 5} {
			for kind, producers := range byKey(map[string][2]producer{"two producers": {one, two}, "one producer": {one, one},
				"strangers": {stranger, stranger}}) {
				w.txn(t, fmt.Sprintf("%s, acks %d", kind, acks), func(s *side) kmsg.Request {
					req := produceTxn(v, &id, producers[0], 0, 0)(s).(*kmsg.ProduceRequest)
					other := produceTxn(v, &id, producers[1], 1, 0)(s).(*kmsg.ProduceRequest)
					req.Acks = acks
					req.Topics[0].Partitions = append(req.Topics[0].Partitions, other.Topics[0].Partitions...)
					return req
				}, hideTimes, inOrder)
				for _, s := range w.sides {
					for _, p := range producers {
						s.ask(t, endTxn(3, id, p, false)(s))
					}
				}
				w.settle(t, id)
			}
		}
	}
}

// testNoTime has changes whose time is over before they begin: nothing is done.
func (w *txnTest) testNoTime(t *testing.T) {
	for _, ms := range []int32{0, -1} {
		for v := int16(2); v <= 7; v++ {
			w.same(t, fmt.Sprintf("time-out %d", ms), func(s *side) kmsg.Request {
				req := createCase{topic: "late", partitions: 1, replication: 1}.request(v)(s).(*kmsg.CreateTopicsRequest)
				req.TimeoutMillis = ms
				return req
			}, hideID)
		}
		for v := int16(1); v <= 6; v++ {
			w.same(t, fmt.Sprintf("time-out %d", ms), func(s *side) kmsg.Request {
				req := deleteTopics(v, deletion{name: "more"})(s).(*kmsg.DeleteTopicsRequest)
				req.TimeoutMillis = ms
				return req
			}, hideID)
		}
		for v := int16(0); v <= 3; v++ {
			w.same(t, fmt.Sprintf("time-out %d", ms), func(s *side) kmsg.Request {
				req := moreCase{topic: "more", count: 5}.request(v)(s).(*kmsg.CreatePartitionsRequest)
				req.TimeoutMillis = ms
				return req
			})
		}
		for v := int16(0); v <= 2; v++ {
			w.same(t, fmt.Sprintf("time-out %d", ms), func(*side) kmsg.Request {
				req := kmsg.NewPtrElectLeadersRequest()
				req.SetVersion(v)
				req.TimeoutMillis = ms
				req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "more", Partitions: []int32{0}}}
				return req
			})
		}
		w.same(t, fmt.Sprintf("time-out %d", ms), func(*side) kmsg.Request {
			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			req.TimeoutMillis = ms
			req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "more",
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}}}
			return req
		})
		w.same(t, fmt.Sprintf("time-out %d", ms), func(*side) kmsg.Request {
			req := kmsg.NewPtrListPartitionReassignmentsRequest()
			req.TimeoutMillis = ms
			return req
		})
		w.same(t, fmt.Sprintf("time-out %d", ms), func(s *side) kmsg.Request {
			req := deleteRecords(2, "more", 0, 0)(s).(*kmsg.DeleteRecordsRequest)
			req.TimeoutMillis = ms
			return req
		})
	}
	w.same(t, "nothing was done", metadata(12, []string{"late", "more"}, false), hide("ClusterID"), byTopic)
}

func (w *txnTest) testEmptyNames(t *testing.T) {
	for v := int16(1); v <= 4; v++ {
		w.same(t, "group without a name", describeConfigs(v, 32, ""), byName)
		w.same(t, "metrics without a name", describeConfigs(v, 16, ""), byName)
	}
	w.same(t, "empty topic and cursor", describePartitions(10, cursor("", 0), ""))
	w.same(t, "empty cursor", describePartitions(10, cursor("", 0), "data"))
	w.same(t, "negative cursor", describePartitions(10, cursor("data", -1), "data"))
	w.same(t, "empty topic, cursor", describePartitions(10, cursor("data", 0), "", "data"))
	w.describeWithEmptyName(t, 10, "data")
}

// TestFewSessionsAndNoDeletion compares what two settings change.
func TestFewSessionsAndNoDeletion(t *testing.T) { pair.Run(t, runFewSessionsAndNoDeletion) }

func runFewSessionsAndNoDeletion(t *testing.T, p *pair.Pair) {
	w := newWireTest(t, p, "delete.topic.enable", "false", "max.incremental.fetch.session.cache.slots", "2")
	w.create(t, "kept", 1)
	w.run(t, "DeleteTopics", func(t *testing.T) {
		for v := int16(1); v <= 6; v++ {
			w.same(t, "one", deleteTopics(v, deletion{name: "kept"}))
			w.same(t, "unknown", deleteTopics(v, deletion{name: "nope"}))
			w.same(t, "twice", deleteTopics(v, deletion{name: "nope"}, deletion{name: "nope"}))
			w.same(t, "none", deleteTopics(v))
		}
		w.same(t, "both name and id", func(s *side) kmsg.Request {
			req := deleteTopics(6, deletion{name: "kept"})(s).(*kmsg.DeleteTopicsRequest)
			req.Topics[0].TopicID = s.topicID("kept")
			return req
		})
		w.same(t, "by id", deleteTopics(6, deletion{idOf: "kept"}))
		w.same(t, "neither", deleteTopics(6, deletion{noName: true}))
	})
	w.run(t, "sessions", func(t *testing.T) {
		f := newFetch("kept", 0)
		f.sessEpoch = 0
		for range 3 {
			w.same(t, "a session", f.request(11), hide("SessionID"))
		}
	})
}

// TestNoCoordinator compares what is answered before there is __consumer_offsets.
func TestNoCoordinator(t *testing.T) { pair.Run(t, runNoCoordinator) }

func runNoCoordinator(t *testing.T, p *pair.Pair) {
	w := &groupTest{wireTest: newWireTest(t, p, "group.initial.rebalance.delay.ms", "30000"),
		ids: map[*side]map[string]string{}}
	for _, s := range w.sides {
		w.ids[s] = map[string]string{}
	}
	w.create(t, "t", 1)
	w.run(t, "requests", func(t *testing.T) {
		w.beat(t, "heartbeat", joins("g", "a", "t"))
		w.describeConsumers(t, "describe", "g")
		w.group(t, "join", w.joinRequest(newJoin(5, "g", "")))
		w.group(t, "sync", w.syncRequest(5, "g", "a", "", 1))
		w.group(t, "classic heartbeat", w.heartbeatRequest(4, "g", "a", "", 1))
		w.group(t, "leave", w.leaveRequest(4, "g", "a"))
		w.group(t, "commit", w.commitRequest(commitSpec{version: 8, group: "g", generation: -1, topic: "t",
			partitions: []int32{0}}))
		w.group(t, "fetch", fetchCommitted(8, "g", "t"))
		w.group(t, "describe", describeGroups(5, "g"))
		w.group(t, "delete", deleteGroups(2, "g"))
	})
	w.run(t, "upgrade in the first rebalance", func(t *testing.T) {
		for _, s := range w.sides {
			s.waitFor(t, "coordinator found", func() bool {
				answer, ok := s.ask(t, findCoordinator(4, 0, "g")(s)).(*kmsg.FindCoordinatorResponse)
				return ok && answer.Coordinators[0].ErrorCode == 0
			})
			s.waitFor(t, "group loaded", func() bool {
				answer, ok := s.ask(t, fetchCommitted(7, "first", "t")(s)).(*kmsg.OffsetFetchResponse)
				return ok && answer.ErrorCode == 0
			})
		}
		w.upgradeInFirstRebalance(t, "first")
	})
	w.stop(t)
}
