package producer

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/clientconf"
	"tidemark/internal/config"
	"tidemark/internal/java/javafloat"
)

const (
	classRuntime = "java.lang.RuntimeException"
	pollTimeout  = time.Minute
)

// latencyRun is one run of kafka-e2e-latency.
type latencyRun struct {
	recordShape
	env         *cli.Env
	settings    cli.Properties
	topic, acks string
	records     int

	producer *sender
	consumer *kgo.Client
}

func (l *latencyRun) run(ctx context.Context) error {
	consumerSettings := l.settingsFor(config.ConsumerKeys(), config.ProducerKeys(), "consumer-1")
	delete(consumerSettings, "fetch.max.wait.ms") // irrelevant with fetch.min.bytes=1
	consumerSettings["fetch.min.bytes"] = "1"
	conf, err := clientconf.NewConsumer(l.env, consumerSettings)
	if err != nil {
		return err
	}
	if l.consumer, err = cli.NewClient(l.env, cli.Consumer, consumerSettings, conf.Options()...); err != nil {
		return err
	}
	defer l.consumer.Close()
	producerSettings := l.settingsFor(config.ProducerKeys(), config.ConsumerKeys(), "producer-1")
	producerSettings.Merge(cli.Properties{"acks": l.acks, "linger.ms": "0", "max.block.ms": strconv.Itoa(math.MaxInt32)})
	if l.producer, err = openSender(l.env, producerSettings, l.topic); err != nil {
		return err
	}
	defer l.producer.close()
	l.producer.sync = true
	if err := l.startAtEnd(ctx); err != nil {
		return err
	}
	return l.measure(ctx)
}

// settingsFor omits the keys that belong only to the other client, because one file configures both.
func (l *latencyRun) settingsFor(own, other *config.Definitions, clientID string) cli.Properties {
	settings := cli.Properties{"client.id": clientID}
	for key, value := range l.settings {
		if own.Lookup(key) != nil || other.Lookup(key) == nil {
			settings[key] = value
		}
	}
	return settings
}

// startAtEnd creates the topic if needed, and puts the consumer at the end of its partitions.
func (l *latencyRun) startAtEnd(ctx context.Context) error {
	admin, err := cli.NewQuietAdmin(l.env, l.settings)
	if err != nil {
		return err
	}
	defer admin.Close()
	topics, err := admin.Topics(ctx)
	if err != nil {
		return err
	}
	partitions := slices.DeleteFunc(cli.Partitions(topics), func(p cli.Partition) bool { return p.Topic != l.topic })
	if len(partitions) == 0 {
		if f := cli.AsFailure(cli.ExecutionFailure(l.createTopic(ctx, admin))); f != nil {
			fmt.Fprintf(l.env.Stdout, "Creation of topic %s failed\n", l.topic)
			return &cli.Failure{Class: classRuntime, Message: f.String(), Cause: f}
		}
		partitions = []cli.Partition{{Topic: l.topic, Leader: -1}} // ListOffsets waits for the leader
	}
	const latest = -1
	ends, err := admin.ListOffsets(ctx, partitions, latest)
	if err != nil {
		return err
	}
	starts := map[int32]kgo.Offset{}
	for _, end := range ends {
		if end.Err != nil {
			return end.Err
		}
		starts[end.ID] = kgo.NewOffset().At(end.Offset)
	}
	l.consumer.AddConsumePartitions(map[string]map[int32]kgo.Offset{l.topic: starts})
	return nil
}

func (l *latencyRun) createTopic(ctx context.Context, admin *cli.Admin) error {
	fmt.Fprintf(l.env.Stdout, "Topic \"%s\" does not exist. Will create topic with 1 partition(s) and replication "+
		"factor = 1\n", l.topic)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: l.topic, NumPartitions: 1, ReplicationFactor: 1}}
	response, err := cli.Send[*kmsg.CreateTopicsResponse](ctx, admin, "createTopics", request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		if f := cli.APIFailure(t.ErrorCode, t.ErrorMessage); f != nil {
			return f
		}
	}
	return nil
}

// measure sends the records one at a time. It prints the latency of every thousandth one, and then the average and the
// percentiles.
func (l *latencyRun) measure(ctx context.Context) error {
	if size := l.minSize(); size > float64(l.producer.memory) { // avoid allocating a record that will be rejected
		return cli.ExecutionFailure(cli.Fail(classRecordTooLong, "The message is at least %.0f bytes when serialized which "+
			"is larger than the total memory buffer you have configured with the buffer.memory configuration.", size))
	}
	var total time.Duration
	var millis []int64
	random := newJavaRandom(0)
	for i := range l.records {
		elapsed, err := l.roundTrip(ctx, l.generate(&random))
		if err != nil {
			return err
		}
		if i%1000 == 0 {
			fmt.Fprintf(l.env.Stdout, "%d\t%s\n", i, javafloat.Double(float64(elapsed)/1e6))
		}
		total += elapsed
		millis = append(millis, elapsed.Milliseconds())
	}
	slices.Sort(millis)
	percentile := func(p float64) int64 { return millis[int(float64(len(millis))*p)] }
	fmt.Fprintf(l.env.Stdout, "Avg latency: %.4f ms\nPercentiles: 50th = %d, 99th = %d, 99.9th = %d\n",
		float64(total)/float64(l.records)/1e6, percentile(0.5), percentile(0.99), percentile(0.999))
	return nil
}

// roundTrip sends a record, waits until the consumer has it, and returns how long that took.
func (l *latencyRun) roundTrip(ctx context.Context, sent inputRecord) (time.Duration, error) {
	begin := l.env.Now()
	if err := l.producer.send(ctx, sent); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for ctx.Err() == nil {
		fetches := l.consumer.PollFetches(ctx)
		if fetches.NumRecords() > 0 {
			return l.env.Now().Sub(begin), checkReceived(sent, fetches.Records())
		}
		if l.env.IsLoginOutage(fetches.Err()) {
			continue
		}
		if f := produceFailure(fetches.Err()); f != nil && f.Code != 0 && !cli.Retriable(f.Code) {
			return 0, f
		}
	}
	return 0, cli.Fail(classRuntime, "poll() timed out before finding a result (timeout:[%dms])",
		pollTimeout.Milliseconds())
}
