import java.nio.charset.StandardCharsets;
import java.util.*;
import kafka.api.FetchRequestBuilder;
import kafka.api.PartitionOffsetRequestInfo;
import kafka.common.TopicAndPartition;
import kafka.javaapi.*;
import kafka.javaapi.consumer.SimpleConsumer;
import kafka.javaapi.producer.Producer;
import kafka.producer.KeyedMessage;
import kafka.producer.ProducerConfig;

/** Usage: OldClient HOST PORT TOPIC. Writes 100 messages in each codec with Kafka 0.8, and reads the partition. */
public class OldClient {
    static final int TIMEOUT_MS = 120_000;

    public static void main(String[] args) {
        String topic = args[2];
        var seed = new SimpleConsumer(args[0], Integer.parseInt(args[1]), TIMEOUT_MS, 65536, "old");
        var partition = seed.send(new TopicMetadataRequest(List.of(topic))).topicsMetadata().get(0)
            .partitionsMetadata().get(0);
        for (String codec : List.of("none", "gzip", "snappy", "lz4")) {
            produce(args[0] + ":" + args[1], topic, codec);
        }
        var leader = new SimpleConsumer(partition.leader().host(), partition.leader().port(), TIMEOUT_MS, 65536, "old");
        long start = offsetBefore(leader, topic, kafka.api.OffsetRequest.EarliestTime());
        long end = offsetBefore(leader, topic, kafka.api.OffsetRequest.LatestTime());
        long byTime = offsetBefore(leader, topic, System.currentTimeMillis() + 3_600_000);
        System.out.printf("replicas=%d start=%d end=%d byTime=%d read=%d%n", partition.replicas().size(), start, end,
            byTime, consume(leader, topic, start, end));
    }

    static String value(long offset) {
        return String.format("%0100d", offset % 100);
    }

    static void produce(String brokers, String topic, String codec) {
        var config = new Properties();
        config.putAll(Map.of("metadata.broker.list", brokers, "serializer.class", "kafka.serializer.StringEncoder",
            "compression.codec", codec, "request.required.acks", "-1", "request.timeout.ms", "" + TIMEOUT_MS));
        var messages = new ArrayList<KeyedMessage<String, String>>();
        for (int i = 0; i < 100; i++) {
            messages.add(new KeyedMessage<>(topic, value(i)));
        }
        var producer = new Producer<String, String>(new ProducerConfig(config));
        producer.send(messages);
        producer.close();
    }

    static long offsetBefore(SimpleConsumer consumer, String topic, long time) {
        var query = Map.of(new TopicAndPartition(topic, 0), new PartitionOffsetRequestInfo(time, 1));
        return consumer.getOffsetsBefore(new OffsetRequest(query, (short) 0, "old")).offsets(topic, 0)[0];
    }

    /** Raises the fetch size only after a partial message, and stops at an empty response. */
    static long consume(SimpleConsumer consumer, String topic, long start, long end) {
        long next = start;
        for (int size = 64; next < end; ) {
            var set = consumer.fetch(new FetchRequestBuilder().addFetch(topic, 0, next, size).build()).messageSet(topic, 0);
            if (set.sizeInBytes() == 0) {
                break;
            }
            if (set.validBytes() == 0) {
                size *= 2;
            }
            for (var entry : set) {
                entry.message().ensureValid();
                String value = StandardCharsets.UTF_8.decode(entry.message().payload()).toString();
                if (entry.offset() != next || !value.equals(value(next))) {
                    throw new AssertionError("expected offset " + next + ", got " + entry.offset() + ": " + value);
                }
                next++;
            }
        }
        return next - start;
    }
}
