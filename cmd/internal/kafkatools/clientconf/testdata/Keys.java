import java.io.PrintWriter;
import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.config.*;

/** Writes a line for each client key to the file args[0]: client, key, default, and the error for each further argument. */
public class Keys {
    public static void main(String[] args) throws Exception {
        try (PrintWriter out = new PrintWriter(args[0])) {
            write(out, "producer", ProducerConfig.configDef(), args);
            write(out, "consumer", ConsumerConfig.configDef(), args);
        }
        System.exit(0);
    }

    static void write(PrintWriter out, String client, ConfigDef keys, String[] args) {
        for (ConfigDef.ConfigKey key : keys.configKeys().values()) {
            String value = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
            out.print(client + "\t" + key.name + "\t" + Objects.toString(value, "").replace("class ", ""));
            for (int i = 1; i < args.length; i++) {
                out.print("\t" + refusal(key, args[i]));
            }
            out.println();
        }
    }

    static String refusal(ConfigDef.ConfigKey key, String text) {
        try {
            if (key.type != ConfigDef.Type.CLASS) {
                new ConfigDef().define(key).parse(Map.of(key.name, text));
            }
            return "";
        } catch (ConfigException e) {
            return e.getMessage();
        }
    }
}
