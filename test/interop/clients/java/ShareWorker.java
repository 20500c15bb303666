import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a share group; share_test.go describes its arguments and its output. */
public class ShareWorker {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[1],
            "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            while (true) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(300));
                for (ConsumerRecord<String, String> r : records) {
                    report("got", r);
                    consumer.acknowledge(r, verdict(r.value(), r.deliveryCount().get()));
                }
                if (consumer.commitSync().values().stream().noneMatch(Optional::isPresent)) {
                    records.forEach(r -> report("done", r));
                }
            }
        }
    }

    static AcknowledgeType verdict(String value, int count) {
        if (value.startsWith("never") || value.startsWith("again") && count == 1) {
            return AcknowledgeType.RELEASE;
        }
        return value.startsWith("bad") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    static void report(String what, ConsumerRecord<String, String> r) {
        System.out.println(what + " " + r.value() + " " + r.deliveryCount().get());
    }
}
