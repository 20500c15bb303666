import java.util.Map;
import java.util.Scanner;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes each input line to a topic, and prints the offset. Arguments: address, topic. */
public class LineProducer {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
                System.out.println(producer.send(new ProducerRecord<>(args[1], in.nextLine())).get().offset());
            }
        }
    }
}
