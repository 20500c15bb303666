package cli

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topics returns all topics, in the order of the broker's response. It always sends a request; a caller that needs a
// few topics many times uses [Admin.TopicsOf].
func (a *Admin) Topics(ctx context.Context) ([]kmsg.MetadataResponseTopic, error) {
	request := kmsg.NewPtrMetadataRequest()
	response, err := Send[*kmsg.MetadataResponse](ctx, a, "listTopics", request)
	if err != nil {
		return nil, err
	}
	a.topics.replace(response)
	return response.Topics, nil
}

// TopicNames lists the names of all topics, sorted.
func (a *Admin) TopicNames(ctx context.Context, excludeInternal bool) ([]string, error) {
	topics, err := a.Topics(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range topics {
		if t.Topic != nil && !(excludeInternal && t.IsInternal) {
			names = append(names, *t.Topic)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Partition identifies a topic partition and its leader, which is -1 if there is none.
type Partition struct {
	Topic  string
	ID     int32
	Leader int32
}

// OffsetResult is the result of one lookup: the offset (-1 if none was found) or an error.
type OffsetResult struct {
	Partition
	Offset    int64
	Timestamp int64 // of the record that a lookup by time has found
	Err       *Failure
}

// ListOffsets looks up one timestamp, or a negative special value, in each partition and returns the results in the
// same order. If a leader is missing or moves, it retries until the API timeout and then reports the timeout for that
// partition.
func (a *Admin) ListOffsets(ctx context.Context, partitions []Partition, timestamp int64) ([]OffsetResult, error) {
	found := make([]OffsetResult, len(partitions))
	pending := make([]int, len(partitions))
	for i, p := range partitions {
		found[i].Partition = p
		pending[i] = i
	}
	deadline := time.Now().Add(a.timeout)
	var tries int
	for tries = range Attempts(ctx, a.timeout) {
		if tries > 1 {
			if err := a.refreshLeaders(ctx, found); err != nil {
				return nil, err
			}
		}
		if pending = a.listOffsetsOnce(ctx, found, pending, timestamp); len(pending) == 0 {
			return found, nil
		}
	}
	for _, i := range pending {
		found[i].Err = timedOut(found[i].Leader, deadline, time.Now(), tries)
	}
	return found, nil
}

// timedOut returns the error that Kafka's client reports for a partition after the API timeout. The call name in the
// message depends on whether the partition has a leader.
func timedOut(leader int32, deadline, now time.Time, tries int) *Failure {
	api := "LIST_OFFSETS"
	if leader < 0 {
		api = "METADATA"
	}
	return Fail(classTimeout, "Call(callName=listOffsets(api=%s), deadlineMs=%d, tries=%d, nextAllowedTryMs=%d) "+
		"timed out at %d after %d attempt(s)", api, deadline.UnixMilli(), tries, now.Add(Backoff(tries)).UnixMilli(),
		now.UnixMilli(), tries)
}

// listOffsetsOnce sends one request to each leader and returns the partitions to retry. Both pending and the result are
// indexes in found.
func (a *Admin) listOffsetsOnce(ctx context.Context, found []OffsetResult, pending []int, timestamp int64) []int {
	byLeader := map[int32][]int{}
	var again []int
	for _, i := range pending {
		if found[i].Leader < 0 {
			const leaderNotAvailable = 5
			found[i].Err = APIFailure(leaderNotAvailable, nil)
			again = append(again, i)
			continue
		}
		byLeader[found[i].Leader] = append(byLeader[found[i].Leader], i)
	}
	results := make(chan []int, len(byLeader))
	for leader, items := range byLeader {
		send := func() { results <- a.listOffsetsAt(ctx, leader, found, items, timestamp) }
		if a.controllers != nil { // that client is not safe for concurrent use
			send()
		} else {
			go send() // each leader can take seconds for remote storage or a cold disk
		}
	}
	for range byLeader {
		again = append(again, <-results...)
	}
	return again
}

func (a *Admin) listOffsetsAt(ctx context.Context, leader int32, found []OffsetResult, items []int, timestamp int64,
) (again []int) {
	request := listOffsetsRequest(found, items, timestamp)
	if a.ReadCommitted {
		request.IsolationLevel = 1
	}
	response, err := SendToLeader[*kmsg.ListOffsetsResponse](ctx, a, leader, "listOffsets", request)
	if err == nil {
		return takeOffsets(found, items, response)
	}
	if errors.Is(err, ErrBrokerGone) {
		return items
	}
	for _, i := range items {
		found[i].Err = AsFailure(err)
	}
	return nil
}

func listOffsetsRequest(found []OffsetResult, items []int, timestamp int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	request.TimeoutMillis = defaultAPITimeoutMs
	index := map[string]int{}
	for _, i := range items {
		at, ok := index[found[i].Topic]
		if !ok {
			at = len(request.Topics)
			index[found[i].Topic] = at
			topic := kmsg.NewListOffsetsRequestTopic()
			topic.Topic = found[i].Topic
			request.Topics = append(request.Topics, topic)
		}
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = found[i].ID
		partition.Timestamp = timestamp
		partition.CurrentLeaderEpoch = -1 // the broker does not check the epoch
		request.Topics[at].Partitions = append(request.Topics[at].Partitions, partition)
	}
	return request
}

func takeOffsets(found []OffsetResult, items []int, response *kmsg.ListOffsetsResponse) (again []int) {
	results := map[Partition]*kmsg.ListOffsetsResponseTopicPartition{}
	for _, t := range response.Topics {
		for i, p := range t.Partitions {
			results[Partition{Topic: t.Topic, ID: p.Partition}] = &t.Partitions[i]
		}
	}
	for _, i := range items {
		result := results[Partition{Topic: found[i].Topic, ID: found[i].ID}]
		if result == nil {
			found[i].Err = APIFailure(-1, nil)
			continue
		}
		found[i].Offset, found[i].Timestamp = result.Offset, result.Timestamp
		found[i].Err = APIFailure(result.ErrorCode, nil)
		if Retriable(result.ErrorCode) {
			again = append(again, i)
		}
	}
	return again
}

func (a *Admin) refreshLeaders(ctx context.Context, found []OffsetResult) error {
	topics, err := a.Topics(ctx)
	if err != nil {
		return err
	}
	leaders := map[Partition]int32{}
	for _, p := range Partitions(topics) {
		leaders[Partition{Topic: p.Topic, ID: p.ID}] = p.Leader
	}
	for i := range found {
		if leader, ok := leaders[Partition{Topic: found[i].Topic, ID: found[i].ID}]; ok {
			found[i].Leader = leader
		}
	}
	return nil
}

// Partitions lists the partitions of the given topics, sorted by partition number within each topic.
func Partitions(topics []kmsg.MetadataResponseTopic) []Partition {
	var all []Partition
	for _, t := range topics {
		if t.Topic == nil {
			continue
		}
		from := len(all)
		for _, p := range t.Partitions {
			all = append(all, Partition{Topic: strings.Clone(*t.Topic), ID: p.Partition, Leader: p.Leader})
		}
		slices.SortFunc(all[from:], func(x, y Partition) int { return int(x.ID) - int(y.ID) })
	}
	return all
}

// Topic is one topic of a broker's metadata.
type Topic = kmsg.MetadataResponseTopic

// Nodes lists the ids of the brokers that are up, in the order of the response.
func (a *Admin) Nodes(ctx context.Context) ([]int32, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	response, err := Send[*kmsg.DescribeClusterResponse](ctx, a, "listNodes", request)
	if err != nil {
		return nil, err
	}
	if f := APIFailure(response.ErrorCode, response.ErrorMessage); f != nil {
		return nil, f
	}
	var nodes []int32
	for _, b := range response.Brokers {
		nodes = append(nodes, b.NodeID)
	}
	return nodes, nil
}

// OrNull returns the text, or "null" when there is none, as Java prints it.
func OrNull(text *string) string {
	if text == nil {
		return "null"
	}
	return *text
}

// ConfigResources returns the names of the resources of one type that have configs.
func (a *Admin) ConfigResources(ctx context.Context, kind kmsg.ConfigResourceType) (names []string, err error) {
	request := kmsg.NewPtrListConfigResourcesRequest()
	request.ResourceTypes = []int8{int8(kind)}
	response, err := Send[*kmsg.ListConfigResourcesResponse](ctx, a, "listConfigResources", request)
	if err != nil {
		return nil, err
	}
	if f := APIFailure(response.ErrorCode, nil); f != nil {
		return nil, f
	}
	for _, r := range response.ConfigResources {
		names = append(names, r.Name)
	}
	return names, nil
}

// AlterConfigs sends an IncrementalAlterConfigs request and returns the first failure.
func (a *Admin) AlterConfigs(ctx context.Context, resources ...kmsg.IncrementalAlterConfigsRequestResource) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = resources
	response, err := Send[*kmsg.IncrementalAlterConfigsResponse](ctx, a, "incrementalAlterConfigs", request)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		if f := APIFailure(r.ErrorCode, r.ErrorMessage); f != nil {
			return f
		}
	}
	return nil
}
