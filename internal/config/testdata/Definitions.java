import java.lang.reflect.Field;
import java.util.Collection;
import org.apache.kafka.common.config.ConfigDef;

/** Prints the configs of the Kafka on the class path: kind, name, type, default, validator, and whether it is internal. */
public class Definitions {
    public static void main(String[] args) throws Exception {
        print("broker", find("kafka.server.KafkaConfig$"));
        print("topic", find("org.apache.kafka.storage.internals.log.LogConfig", "kafka.log.LogConfig$"));
        print("group", find("org.apache.kafka.coordinator.group.GroupConfig"));
        print("client-metrics", find("org.apache.kafka.server.metrics.ClientMetricsConfigs"));
        System.out.println("dynamic\t" + dynamic());
    }

    /** Returns the ConfigDef of the first of these classes that exists, or an empty one. */
    static ConfigDef find(String... classes) throws Exception {
        for (String name : classes) {
            try {
                for (Field f : Class.forName(name).getDeclaredFields()) {
                    if (ConfigDef.class.isAssignableFrom(f.getType()) && !f.getName().startsWith("SERVER")) {
                        f.setAccessible(true);
                        return (ConfigDef) f.get(module(f.getDeclaringClass()));
                    }
                }
            } catch (ClassNotFoundException e) {
                // The next name may be that of this release.
            }
        }
        return new ConfigDef();
    }

    static Object module(Class<?> c) throws Exception {
        return c.getName().endsWith("$") ? c.getField("MODULE$").get(null) : null;
    }

    /** Returns the broker keys that can change while the broker runs. */
    @SuppressWarnings("unchecked")
    static String dynamic() throws Exception {
        try {
            Class<?> c = Class.forName("org.apache.kafka.server.config.DynamicBrokerConfig");
            return String.join(" ", (Collection<String>) c.getField("ALL_DYNAMIC_CONFIGS").get(null));
        } catch (ClassNotFoundException e) {
            Class<?> c = Class.forName("kafka.server.DynamicBrokerConfig$");
            return ((scala.collection.Iterable<?>) c.getMethod("AllDynamicConfigs").invoke(module(c))).mkString(" ");
        }
    }

    static void print(String kind, ConfigDef definitions) {
        for (ConfigDef.ConfigKey k : definitions.configKeys().values()) {
            String usual = !k.hasDefault() ? "(required)" : k.defaultValue == null ? "(null)"
                : ConfigDef.convertToString(k.defaultValue, k.type);
            String valid = k.validator == null ? "" : k.validator.toString().replaceAll("\\S*(\\$\\$Lambda|@[0-9a-f]+$).*", "(code)");
            System.out.println(String.join("\t", kind, k.name, k.type.name(), usual, valid, String.valueOf(k.internalConfig)));
        }
    }
}
