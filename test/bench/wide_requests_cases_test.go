//go:build linux && oracle

package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

// wideCase is a row of [BenchmarkWideRequests].
type wideCase struct {
	name    string
	prepare func(*wideCluster) exchange
}

// exchange sends a request and checks its response.
type exchange func(*wire) error

var wideCases = []wideCase{
	{"ListOffsets-time", (*wideCluster).offsetsByTime},
	{"ListOffsets-latest", func(c *wideCluster) exchange { return c.listOffsets(-1, wideRecords) }},
	{"ListOffsets-max-timestamp", func(c *wideCluster) exchange { return c.listOffsets(-3, wideRecords-1) }},
	{"Fetch-at-end", func(c *wideCluster) exchange { return c.fetch(wideRecords) }},
	{"Fetch-last-batch", func(c *wideCluster) exchange { return c.fetch(wideRecords - wideBatchRecords) }},
	{"Fetch-incremental", (*wideCluster).fetchInSession},
	{"OffsetForLeaderEpoch", (*wideCluster).offsetForLeaderEpoch},
	{"Metadata", (*wideCluster).metadata},
	{"DescribeTopicPartitions", (*wideCluster).describeTopicPartitions},
	{"DescribeConfigs", (*wideCluster).describeConfigs},
	{"DescribeLogDirs", (*wideCluster).describeLogDirs},
	{"DescribeProducers", (*wideCluster).describeProducers},
	{"ListPartitionReassignments", (*wideCluster).listReassignments},
	{"FindCoordinator", (*wideCluster).findCoordinators},
	{"ListGroups", (*wideCluster).listGroups},
	{"DescribeGroups", (*wideCluster).describeGroups},
	{"ConsumerGroupDescribe", (*wideCluster).describeConsumerGroups},
	{"OffsetFetch-one-group", (*wideCluster).offsetsOfOneGroup},
	{"OffsetFetch-all-groups", (*wideCluster).offsetsOfAllGroups},
	{"ListTransactions", (*wideCluster).listTransactions},
	{"DescribeTransactions", (*wideCluster).describeTransactions},
}

// tally counts the correct entries of a response.
type tally int

func (t *tally) add(correct bool) {
	if correct {
		*t++
	}
}

// expect returns an exchange whose response must have a number of correct entries.
func expect[R kmsg.Response](request kmsg.Request, want int, count func(R, *tally)) exchange {
	return func(w *wire) error {
		response, err := ask[R](w, request)
		if err != nil {
			return err
		}
		var correct tally
		count(response, &correct)
		if int(correct) != want {
			return fmt.Errorf("%d correct entries, want %d: %.600s", correct, want, fmt.Sprintf("%+v", response))
		}
		return nil
	}
}

func isWideTopic(name string) bool { return strings.HasPrefix(name, "orders-") }

func (c *wideCluster) groups() []string {
	return slices.Concat(c.emptyGroups, c.classicGroups, c.consumerGroups)
}

// offsetsByTime asks for another time in each request.
func (c *wideCluster) offsetsByTime() exchange {
	var all []exchange
	for offset := int64(3); offset < wideRecords; offset += 17 {
		all = append(all, c.listOffsets(c.firstTime+offset, offset))
	}
	sent := 0
	return func(w *wire) error {
		sent++
		return all[sent%len(all)](w)
	}
}

func (c *wideCluster) listOffsets(timestamp, want int64) exchange {
	partitions := eachPartition(func(p int32) kmsg.ListOffsetsRequestTopicPartition {
		return kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: timestamp}
	})
	request := &kmsg.ListOffsetsRequest{Version: 9, ReplicaID: -1,
		Topics: eachTopic(c, func(t wideTopic) kmsg.ListOffsetsRequestTopic {
			return kmsg.ListOffsetsRequestTopic{Topic: t.name, Partitions: partitions}
		})}
	return expect(request, c.partitions(), func(r *kmsg.ListOffsetsResponse, n *tally) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				n.add(p.ErrorCode == 0 && p.Offset == want)
			}
		}
	})
}

// fetchRequest reads all partitions from an offset, without a session and without waiting.
func (c *wideCluster) fetchRequest(offset int64) *kmsg.FetchRequest {
	partitions := eachPartition(func(id int32) kmsg.FetchRequestTopicPartition {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = id, offset, 1<<20
		return p
	})
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.ReplicaID, r.MaxBytes, r.SessionEpoch = 17, -1, 50<<20, -1
	r.Topics = eachTopic(c, func(t wideTopic) kmsg.FetchRequestTopic {
		return kmsg.FetchRequestTopic{TopicID: t.id, Partitions: partitions}
	})
	return r
}

func (c *wideCluster) fetch(offset int64) exchange {
	return expect(c.fetchRequest(offset), c.partitions(), func(r *kmsg.FetchResponse, n *tally) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				first := int64(wideRecords)
				if b, err := record.ParseBatch(p.RecordBatches); err == nil {
					first = b.BaseOffset()
				}
				n.add(p.ErrorCode == 0 && p.HighWatermark == wideRecords && first == offset)
			}
		}
	})
}

// fetchInSession polls a session of all partitions, none of which changes.
func (c *wideCluster) fetchInSession() exchange {
	request := c.fetchRequest(wideRecords)
	request.SessionEpoch = 0
	first, err := ask[*kmsg.FetchResponse](dial(c.b, c.addr), request)
	c.check(cmp.Or(err, kerr.ErrorForCode(first.ErrorCode)))
	request.SessionID, request.SessionEpoch, request.Topics = first.SessionID, 1, nil
	return expect(request, 1, func(r *kmsg.FetchResponse, n *tally) {
		n.add(r.ErrorCode == 0 && r.SessionID != 0 && len(r.Topics) == 0)
		request.SessionEpoch++
	})
}

func (c *wideCluster) offsetForLeaderEpoch() exchange {
	partitions := eachPartition(func(p int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
		return kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p}
	})
	request := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1,
		Topics: eachTopic(c, func(t wideTopic) kmsg.OffsetForLeaderEpochRequestTopic {
			return kmsg.OffsetForLeaderEpochRequestTopic{Topic: t.name, Partitions: partitions}
		})}
	return expect(request, c.partitions(), func(r *kmsg.OffsetForLeaderEpochResponse, n *tally) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				n.add(p.ErrorCode == 0 && p.EndOffset == wideRecords)
			}
		}
	})
}

func (c *wideCluster) metadata() exchange {
	return expect(&kmsg.MetadataRequest{Version: 12}, c.partitions(), func(r *kmsg.MetadataResponse, n *tally) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				n.add(isWideTopic(*t.Topic) && p.ErrorCode == 0 && slices.Contains(p.ISR, p.Leader))
			}
		}
	})
}

// describeTopicPartitions counts all pages as one request.
func (c *wideCluster) describeTopicPartitions() exchange {
	return func(w *wire) error {
		var n tally
		for request := kmsg.NewPtrDescribeTopicPartitionsRequest(); ; {
			r, err := ask[*kmsg.DescribeTopicPartitionsResponse](w, request)
			if err != nil {
				return err
			}
			for _, t := range r.Topics {
				for _, p := range t.Partitions {
					n.add(isWideTopic(*t.Topic) && p.ErrorCode == 0 && slices.Contains(p.ISR, p.LeaderID))
				}
			}
			if r.NextCursor == nil {
				break
			}
			request.Cursor = (*kmsg.DescribeTopicPartitionsRequestCursor)(r.NextCursor)
		}
		if int(n) != c.partitions() {
			return fmt.Errorf("%d correct partitions, want %d", n, c.partitions())
		}
		return nil
	}
}

func (c *wideCluster) describeConfigs() exchange {
	request := &kmsg.DescribeConfigsRequest{Version: 4,
		Resources: eachTopic(c, func(t wideTopic) kmsg.DescribeConfigsRequestResource {
			return kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name}
		})}
	return expect(request, len(c.topics), func(r *kmsg.DescribeConfigsResponse, n *tally) {
		for _, t := range r.Resources {
			for _, config := range t.Configs {
				n.add(config.Name == "cleanup.policy" && *config.Value == "delete")
			}
		}
	})
}

func (c *wideCluster) describeLogDirs() exchange {
	request := &kmsg.DescribeLogDirsRequest{Version: 4}
	return expect(request, c.partitions(), func(r *kmsg.DescribeLogDirsResponse, n *tally) {
		for _, dir := range r.Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					n.add(isWideTopic(t.Topic) && p.Size > wideRecords*100)
				}
			}
		}
	})
}

func (c *wideCluster) describeProducers() exchange {
	request := &kmsg.DescribeProducersRequest{Topics: eachTopic(c, func(t wideTopic) kmsg.DescribeProducersRequestTopic {
		return kmsg.DescribeProducersRequestTopic{Topic: t.name, Partitions: widePartitionIDs}
	})}
	return expect(request, c.partitions(), func(r *kmsg.DescribeProducersResponse, n *tally) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				n.add(len(p.ActiveProducers) == 1 && p.ActiveProducers[0].LastSequence == wideRecords-1)
			}
		}
	})
}

// listReassignments names all partitions, as kafka-topics --describe does. None of them is being reassigned.
func (c *wideCluster) listReassignments() exchange {
	request := &kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60_000,
		Topics: eachTopic(c, func(t wideTopic) kmsg.ListPartitionReassignmentsRequestTopic {
			return kmsg.ListPartitionReassignmentsRequestTopic{Topic: t.name, Partitions: widePartitionIDs}
		})}
	return expect(request, 1, func(r *kmsg.ListPartitionReassignmentsResponse, n *tally) {
		n.add(r.ErrorCode == 0 && len(r.Topics) == 0)
	})
}

func (c *wideCluster) findCoordinators() exchange {
	request := &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorKeys: c.groups()}
	return expect(request, len(request.CoordinatorKeys), func(r *kmsg.FindCoordinatorResponse, n *tally) {
		for _, found := range r.Coordinators {
			n.add(found.ErrorCode == 0 && loopback(int(found.Port)) == c.addr)
		}
	})
}

func (c *wideCluster) listGroups() exchange {
	return expect(&kmsg.ListGroupsRequest{Version: 5}, len(c.groups()), func(r *kmsg.ListGroupsResponse, n *tally) {
		for _, g := range r.Groups {
			n.add(g.GroupState == "Stable" || g.GroupState == "Empty" && strings.HasPrefix(g.Group, "empty-"))
		}
	})
}

func (c *wideCluster) describeGroups() exchange {
	request := &kmsg.DescribeGroupsRequest{Version: 6, Groups: slices.Concat(c.emptyGroups, c.classicGroups)}
	return expect(request, len(request.Groups), func(r *kmsg.DescribeGroupsResponse, n *tally) {
		for _, g := range r.Groups {
			n.add(g.State == "Stable" && len(g.Members) == 1 || g.State == "Empty" && strings.HasPrefix(g.Group, "empty-"))
		}
	})
}

func (c *wideCluster) describeConsumerGroups() exchange {
	request := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: c.consumerGroups}
	return expect(request, len(request.Groups), func(r *kmsg.ConsumerGroupDescribeResponse, n *tally) {
		for _, g := range r.Groups {
			for _, m := range g.Members {
				for _, t := range m.Assignment.TopicPartitions {
					n.add(g.State == "Stable" && len(t.Partitions) == widePartitions)
				}
			}
		}
	})
}

// offsetsOfOneGroup names all partitions, as a consumer does after a rebalance.
func (c *wideCluster) offsetsOfOneGroup() exchange {
	topics := eachTopic(c, func(t wideTopic) kmsg.OffsetFetchRequestGroupTopic {
		return kmsg.OffsetFetchRequestGroupTopic{Topic: t.name, Partitions: widePartitionIDs}
	})
	return committedOffsets([]kmsg.OffsetFetchRequestGroup{{Group: wideGroup, MemberEpoch: -1, Topics: topics}},
		c.partitions())
}

// offsetsOfAllGroups names no partitions, as a lag monitor does.
func (c *wideCluster) offsetsOfAllGroups() exchange {
	var groups []kmsg.OffsetFetchRequestGroup
	for _, name := range c.groups() {
		groups = append(groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	return committedOffsets(groups, len(groups)*widePartitions)
}

func committedOffsets(groups []kmsg.OffsetFetchRequestGroup, want int) exchange {
	request := &kmsg.OffsetFetchRequest{Version: 9, RequireStable: true, Groups: groups}
	return expect(request, want, func(r *kmsg.OffsetFetchResponse, n *tally) {
		for _, g := range r.Groups {
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					n.add(p.ErrorCode == 0 && p.Offset == 1)
				}
			}
		}
	})
}

func (c *wideCluster) listTransactions() exchange {
	request := &kmsg.ListTransactionsRequest{Version: 1, DurationFilterMillis: -1}
	return expect(request, len(c.transactions), func(r *kmsg.ListTransactionsResponse, n *tally) {
		for _, t := range r.TransactionStates {
			n.add(t.TransactionState == "Ongoing")
		}
	})
}

func (c *wideCluster) describeTransactions() exchange {
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: c.transactions}
	return expect(request, len(c.transactions), func(r *kmsg.DescribeTransactionsResponse, n *tally) {
		for _, t := range r.TransactionStates {
			n.add(t.State == "Ongoing" && len(t.Topics) == 1 && len(t.Topics[0].Partitions) == widePartitions)
		}
	})
}
