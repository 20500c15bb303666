import java.net.InetAddress;
import java.util.Optional;
import java.util.Random;
import java.util.function.Supplier;
import org.apache.kafka.common.errors.ThrottlingQuotaExceededException;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.network.Session;
import org.apache.kafka.server.config.ClientQuotaManagerConfig;
import org.apache.kafka.server.quota.ClientQuotaEntity.ConfigEntity;
import org.apache.kafka.server.quota.ClientQuotaManager;
import org.apache.kafka.server.quota.ControllerMutationQuotaManager;
import org.apache.kafka.server.quota.QuotaType;

/**
 * Prints quotas.txt: the throttle times of Kafka's quota managers for random quotas and requests. A dash is an absent
 * name, and a star is the default.
 *
 * <pre>
 * series KEY WINDOWS SECONDS
 * limit USER CLIENT VALUE
 * MS-SINCE-LAST USER CLIENT AMOUNT STRICT THROTTLE-MS
 * </pre>
 */
public class Quotas implements Time {
    static final String[] KEYS = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
        "controller_mutation_rate"};
    final Random random = new Random(1);
    long now = 1_700_000_000_000L;

    public static void main(String[] args) {
        Quotas q = new Quotas();
        for (int i = 0; i < 32; i++) {
            q.series(i % 4, i < 20 ? 11 : 3, i < 20 ? 1 : 2);
        }
        System.exit(0);
    }

    void series(int kind, int windows, int seconds) {
        System.out.printf("series %s %d %d%n", KEYS[kind], windows, seconds);
        var config = new ClientQuotaManagerConfig(windows, seconds);
        var metrics = new Metrics(this);
        ClientQuotaManager manager = switch (kind) {
            case 2 -> new kafka.server.ClientRequestQuotaManager(config, metrics, this, "", Optional.empty());
            case 3 -> new ControllerMutationQuotaManager(config, metrics, this, "", Optional.empty());
            default -> new ClientQuotaManager(config, metrics, QuotaType.FETCH, this, "");
        };
        for (String user : new String[] {"a", "*", "-"}) {
            for (String client : new String[] {"x", "*", "-"}) {
                if (!(user + client).equals("--") && random.nextInt(5) < 2) {
                    int limit = 100 + random.nextInt(100);
                    manager.updateQuota(
                        entity(user, ClientQuotaManager.DEFAULT_USER_ENTITY, new ClientQuotaManager.UserEntity(user)),
                        entity(client, ClientQuotaManager.DEFAULT_USER_CLIENT_ID,
                            new ClientQuotaManager.ClientIdEntity(client)),
                        Optional.of(Quota.upperBound(limit)));
                    System.out.printf("limit %s %s %d%n", user, client, limit);
                }
            }
        }
        for (int i = 0; i < 60; i++) {
            int pause = random.nextInt(random.nextInt(25) == 0 ? 14_000 : 300);
            now += pause;
            String user = pick("a", "b"), client = pick("x", "x", "y", "y", "-");
            int amount = 1 + random.nextInt(100 * (windows - 1) * seconds);
            boolean strict = kind == 3 && random.nextBoolean();
            int throttle = charge(manager, kind, user, client.replace("-", ""), amount, strict);
            System.out.printf("%d %s %s %d %d %d%n", pause, user, client, amount, strict ? 1 : 0, throttle);
        }
    }

    int charge(ClientQuotaManager manager, int kind, String user, String client, int amount, boolean strict) {
        var session = new Session(new KafkaPrincipal("User", user), InetAddress.getLoopbackAddress());
        if (manager instanceof ControllerMutationQuotaManager m) {
            var quota = strict ? m.newStrictQuotaFor(session, client) : m.newPermissiveQuotaFor(session, client);
            try {
                quota.record(amount);
            } catch (ThrottlingQuotaExceededException e) {
                return e.throttleTimeMs();
            }
            return quota.throttleTime();
        }
        int throttle = manager.maybeRecordAndGetThrottleTimeMs(session, client, amount, now);
        if (kind == 1 && throttle > 0) {
            manager.unrecordQuotaSensor(session, client, amount, now);
        }
        return throttle;
    }

    static Optional<ConfigEntity> entity(String name, ConfigEntity any, ConfigEntity named) {
        return name.equals("-") ? Optional.empty() : Optional.of(name.equals("*") ? any : named);
    }

    String pick(String... names) { return names[random.nextInt(names.length)]; }

    public long milliseconds() { return now; }

    public long nanoseconds() { return now * 1_000_000; }

    public void sleep(long ms) {}

    public void waitObject(Object o, Supplier<Boolean> condition, long deadline) {}
}
