package producer

import (
	"context"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
)

// topicMeta holds the partitions and leaders of the producer's topic.
type topicMeta struct {
	id      [16]byte
	leaders map[int32]int32 // node by partition
}

// ensureMetadata makes sure that the topic's partitions are known. It waits up to max.block.ms for the topic to be
// created.
func (s *sender) ensureMetadata(ctx context.Context) *cli.Failure {
	if s.invalid > 0 {
		return s.invalidTopic()
	}
	if s.denied != nil {
		return s.denied
	}
	if len(s.meta.leaders) > 0 { // from here on, the library keeps the metadata current
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.conf.Millis("max.block.ms"))
	defer cancel()
	for tries := 1; ; tries++ {
		code, err := s.fetchMetadata(ctx)
		if s.denied = cli.LogAuthFailure(ctx, s.env, cli.Producer, s.conf.Given, err); s.denied != nil {
			return s.denied
		}
		if err == nil && code != 0 {
			s.env.Log("WARN", "org.apache.kafka.clients.NetworkClient", fmt.Sprintf("[Producer clientId=%s] The metadata "+
				"response from the cluster reported a recoverable issue with correlation id %d : {%s=%s}",
				s.clientID, tries, s.topic, cli.CodeName(code)))
		}
		if code == cli.CodeInvalidTopic {
			return s.invalidTopic()
		}
		if code == kerr.TopicAuthorizationFailed.Code {
			s.denied = cli.TopicDenied(s.env, cli.Producer, s.conf.Given, s.topic)
			return s.denied
		}
		if len(s.meta.leaders) > 0 {
			return nil
		}
		if code == cli.CodeUnknownTopic && tries == creationTries {
			if s.denied = s.explainMissingTopic(ctx); s.denied != nil {
				return s.denied
			}
		}
		if !s.backOff(ctx, tries) {
			if f := cli.ConnectFailure(ctx); f != nil {
				return f
			}
			return cli.Fail(classKafkaTimeout, "Topic %s not present in metadata after %d ms.", s.topic,
				s.conf.Int("max.block.ms"))
		}
	}
}

// creationTries is the number of metadata requests after which the producer suspects that auto-creation is off.
const creationTries = 3

// explainMissingTopic suggests a similar topic. It returns a failure if waiting is useless, because the producer may
// not write to any topic, as on a read-only broker.
func (s *sender) explainMissingTopic(ctx context.Context) *cli.Failure {
	cli.SuggestTopic(ctx, s.env, s.client, s.topic)
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionTimeoutMillis = math.MaxInt32
	response, err := request.RequestWith(ctx, s.client)
	if err == nil && response.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return cli.APIFailure(response.ErrorCode, nil)
	}
	return nil
}

// backOff waits before the next attempt, and reports whether there is still time for it.
func (s *sender) backOff(ctx context.Context, tries int) bool {
	return await.Sleep(ctx, s.conf.Backoff(tries))
}

// invalidTopic returns the error for an invalid topic name. As in Kafka's producer, only the first record gets the full
// message.
func (s *sender) invalidTopic() *cli.Failure {
	const class = "org.apache.kafka.common.errors.InvalidTopicException"
	s.invalid++
	if s.invalid > 1 {
		return cli.Fail(class, "%s", s.topic)
	}
	s.env.Log("ERROR", "org.apache.kafka.clients.Metadata", fmt.Sprintf("[Producer clientId=%s] Metadata response "+
		"reported invalid topics [%s]", s.clientID, s.topic))
	return cli.Fail(class, "Invalid topics: [%s]", s.topic)
}

func (s *sender) fetchMetadata(ctx context.Context) (code int16, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = true
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &s.topic
	request.Topics = []kmsg.MetadataRequestTopic{topic}
	resp, err := s.client.Request(ctx, request)
	if err != nil {
		return 0, err
	}
	response, ok := resp.(*kmsg.MetadataResponse)
	if !ok || len(response.Topics) != 1 {
		return 0, fmt.Errorf("unexpected %T in response to Metadata", resp)
	}
	t := response.Topics[0]
	if t.ErrorCode != 0 {
		return t.ErrorCode, nil
	}
	s.meta = topicMeta{id: t.TopicID, leaders: map[int32]int32{}}
	for _, p := range t.Partitions {
		s.meta.leaders[p.Partition] = p.Leader
	}
	return 0, nil
}
