package ledger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

// Client sends single requests to the one server of a cluster.
type Client struct {
	// NoLatest leaves out the lookup of the largest timestamp, which Kafka before 3.8 can answer wrongly (KAFKA-16310).
	NoLatest bool
	// RetryTimeouts repeats a lookup once after REQUEST_TIMED_OUT. Kafka returns that error immediately if a remote
	// lookup finishes between the two calls to isDone in DelayedRemoteListOffsets.tryComplete.
	RetryTimeouts bool

	Addr    string
	client  *kgo.Client
	options []kgo.Opt
}

// timeoutMs is the timeout in requests that have one.
const timeoutMs = int32(proc.Timeout / time.Millisecond)

// Dial returns a client of the server at addr, which must be ready. It is closed at the end of the test.
func Dial(t testing.TB, addr string, options ...kgo.Opt) *Client {
	t.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(0, 12) // later ones name topics by id
	versions.SetMaxKeyVersion(1, 12)
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.MaxVersions(versions),
		kgo.RequestTimeoutOverhead(proc.Timeout)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &Client{Addr: addr, client: client, options: options}
}

// Try sends a request in the highest version that both sides support. It does not retry.
func (c *Client) Try(req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), proc.Timeout)
	defer cancel()
	return c.client.SeedBrokers()[0].Request(ctx, req)
}

// Ask is like [Client.Try], but ends the test if there is no response.
func Ask[R kmsg.Response](t testing.TB, c *Client, req kmsg.Request) R {
	t.Helper()
	resp, err := c.Try(req)
	if err != nil {
		t.Fatalf("%s: %s: %v", c.Addr, kmsg.NameForKey(req.Key()), err)
	}
	answer, ok := resp.(R)
	if !ok {
		t.Fatalf("%s: answer of type %T", c.Addr, resp)
	}
	return answer
}

// Produced is the response to a produce request.
type Produced struct {
	Base          int64
	Code          int16
	LogAppendTime int64
}

// Err returns nil if the batch was accepted.
func (p Produced) Err() error { return kerr.ErrorForCode(p.Code) }

// Produce sends one batch with acks=all.
func (c *Client) Produce(topic string, partition int32, batch []byte) (Produced, error) {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, timeoutMs
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Partition, rp.Records = partition, batch
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	resp, err := c.Try(req)
	if err != nil {
		return Produced{}, err
	}
	answer, ok := resp.(*kmsg.ProduceResponse)
	if !ok || len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return Produced{}, errors.New("no answer for the partition")
	}
	r := answer.Topics[0].Partitions[0]
	return Produced{r.BaseOffset, r.ErrorCode, r.LogAppendTime}, nil
}

// CreateTopic creates a topic with configs given as key, value, …, and waits for its leaders.
func (c *Client) CreateTopic(t testing.TB, topic string, partitions int32, configs ...string) {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = timeoutMs
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, partitions, 1
	for i := 0; i+1 < len(configs); i += 2 {
		rc := kmsg.NewCreateTopicsRequestTopicConfig()
		rc.Name, rc.Value = configs[i], kmsg.StringPtr(configs[i+1])
		rt.Configs = append(rt.Configs, rc)
	}
	req.Topics = append(req.Topics, rt)
	answer := Ask[*kmsg.CreateTopicsResponse](t, c, req)
	if err := kerr.ErrorForCode(answer.Topics[0].ErrorCode); err != nil {
		t.Fatalf("%s: create %s: %v", c.Addr, topic, err)
	}
	c.AwaitLeaders(t, topic, partitions)
}

// DeleteTopic deletes a topic.
func (c *Client) DeleteTopic(t testing.TB, topic string) {
	t.Helper()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = timeoutMs, []string{topic}
	rt := kmsg.NewDeleteTopicsRequestTopic()
	rt.Topic = kmsg.StringPtr(topic)
	req.Topics = append(req.Topics, rt)
	answer := Ask[*kmsg.DeleteTopicsResponse](t, c, req)
	if err := kerr.ErrorForCode(answer.Topics[0].ErrorCode); err != nil {
		t.Fatalf("%s: delete %s: %v", c.Addr, topic, err)
	}
}

// SetConfigs sets configs of a resource, given as key, value, …, and returns the error in the response.
func (c *Client) SetConfigs(t testing.TB, kind kmsg.ConfigResourceType, name string, configs ...string) error {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for pair := range slices.Chunk(configs, 2) {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	return kerr.ErrorForCode(Ask[*kmsg.IncrementalAlterConfigsResponse](t, c, req).Resources[0].ErrorCode)
}

// DeleteRecords moves the log start offset of a partition, on the broker and in the ledger.
func (c *Client) DeleteRecords(t testing.TB, p *Partition, before int64) {
	t.Helper()
	req := &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.Topic,
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.ID, Offset: before}}}}}
	got := Ask[*kmsg.DeleteRecordsResponse](t, c, req).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil || got.LowWatermark != before {
		t.Fatalf("delete the records of %s before %d: low watermark %d, %v", p.Name(), before, got.LowWatermark, err)
	}
	p.DeleteBefore(before)
}

// AwaitLeaders waits until all partitions of a topic serve ListOffsets.
func (c *Client) AwaitLeaders(t testing.TB, topic string, partitions int32) {
	t.Helper()
	queries := make(map[int32]int64)
	for p := range partitions {
		queries[p] = -1
	}
	eventually.NoError(t, func() error {
		var last error
		for _, p := range c.listOffsets(t, map[string]map[int32]int64{topic: queries})[topic] {
			last = errors.Join(last, kerr.ErrorForCode(p.code))
		}
		if last == nil {
			return nil
		}
		return fmt.Errorf("%s: %s is not led: %w", c.Addr, topic, last)
	})
}

// Metadata describes the topics named, or all.
func (c *Client) Metadata(t testing.TB, topics ...string) map[string]kmsg.MetadataResponseTopic {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		rt := kmsg.NewMetadataRequestTopic()
		rt.Topic = kmsg.StringPtr(topic)
		req.Topics = append(req.Topics, rt)
	}
	out := make(map[string]kmsg.MetadataResponseTopic)
	for _, topic := range Ask[*kmsg.MetadataResponse](t, c, req).Topics {
		if topic.ErrorCode == 0 && topic.Topic != nil {
			out[*topic.Topic] = topic
		}
	}
	return out
}

type listed struct {
	Found
	code int16
}

// listOffsets looks up one timestamp per partition.
func (c *Client) listOffsets(t testing.TB, queries map[string]map[int32]int64) map[string]map[int32]listed {
	t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	for topic, partitions := range queries {
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic = topic
		for p, ts := range partitions {
			rp := kmsg.NewListOffsetsRequestTopicPartition()
			rp.Partition, rp.Timestamp, rp.CurrentLeaderEpoch = p, ts, -1
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	out := make(map[string]map[int32]listed)
	for _, topic := range c.lookUp(t, req).Topics {
		out[topic.Topic] = make(map[int32]listed)
		for _, p := range topic.Partitions {
			out[topic.Topic][p.Partition] = listed{Found{p.Offset, p.Timestamp, p.LeaderEpoch}, p.ErrorCode}
		}
	}
	return out
}

func (c *Client) lookUp(t testing.TB, req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	t.Helper()
	resp := Ask[*kmsg.ListOffsetsResponse](t, c, req)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if c.RetryTimeouts && p.ErrorCode == kerr.RequestTimedOut.Code {
				return Ask[*kmsg.ListOffsetsResponse](t, c, req)
			}
		}
	}
	return resp
}

// ForTime returns the result and the error code of a timestamp lookup.
func (c *Client) ForTime(t testing.TB, topic string, partition int32, ts int64, isolation int8) (Found, int16) {
	t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.IsolationLevel = -1, isolation
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp, rp.CurrentLeaderEpoch = partition, ts, -1
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	p := c.lookUp(t, req).Topics[0].Partitions[0]
	return Found{p.Offset, p.Timestamp, p.LeaderEpoch}, p.ErrorCode
}

// EndOffset is the log end offset of a partition that has no open transaction.
func (c *Client) EndOffset(t testing.TB, topic string, partition int32) int64 {
	t.Helper()
	got := c.listOffsets(t, map[string]map[int32]int64{topic: {partition: -1}})[topic][partition]
	if err := kerr.ErrorForCode(got.code); err != nil {
		t.Fatalf("%s: end of %s-%d: %v", c.Addr, topic, partition, err)
	}
	return got.Offset
}
