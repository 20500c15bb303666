import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes each input line to a topic, and prints the offset. Arguments: address, topic, transactional id or "". */
public class LineProducer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        boolean transactional = !args[2].isEmpty();
        if (transactional) {
            config.put("transactional.id", args[2]);
            config.put("transaction.timeout.ms", 600_000);
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (transactional) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
                System.out.println(producer.send(new ProducerRecord<>(args[1], in.nextLine())).get().offset());
            }
            if (transactional) {
                producer.commitTransaction();
            }
        }
    }
}
