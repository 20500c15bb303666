package tidemark.junit;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;

/** A Kafka broker in its own process, which ends at the latest when this JVM does. It does not need JUnit. */
public final class TidemarkBroker implements AutoCloseable {
    private final BrokerProcess process;
    private final Path directory;
    private final String address;

    private TidemarkBroker(BrokerProcess process, Path directory, Duration timeout) {
        this.process = process;
        this.directory = directory;
        address = process.awaitReady(timeout);
    }

    /** Starts a broker with a free port and a temporary directory. */
    public static TidemarkBroker start() {
        return builder().start();
    }

    /** Returns a builder with the default options. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns the HOST:PORT of the first listener. */
    public String bootstrapServers() {
        return address;
    }

    /** Returns the port of the first listener. */
    public int port() {
        return Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
    }

    /** Returns the log directory. */
    public Path directory() {
        return directory;
    }

    /** Returns what the broker has logged, also after it has stopped. */
    public String log() {
        return process.log();
    }

    /** Stops the broker, and throws {@link BrokerException} if it has crashed. Further calls do nothing. */
    @Override
    public void close() {
        int status = process.stop();
        if (status != 0) {
            throw process.failure("did not stop cleanly (exit status " + status + ")", null);
        }
    }

    /** The options of a broker. One builder can start several brokers. */
    public static final class Builder {
        private final Map<String, String> config = new TreeMap<>();
        private Path directory;
        private int port;
        private Duration timeout = Duration.ofMinutes(1);

        private Builder() {
        }

        /** Sets a broker config to a string, number, boolean or path. The value needs no escapes. */
        public Builder config(String key, Object value) {
            require(!key.isEmpty() && !key.contains("="), "\"" + key + "\" is not the name of a config");
            require(!key.matches("log\\.dirs?"), "give the directory with directory(), not as the config " + key);
            require(value instanceof CharSequence || value instanceof Number || value instanceof Boolean
                || value instanceof Path, "the config " + key + " must be a string, number, boolean or path");
            // Java replaces the characters of an argument that the locale lacks with question marks.
            require(Charset.forName(System.getProperty("native.encoding")).newEncoder().canEncode(value.toString()),
                "the locale cannot encode the value of " + key + ": set LC_ALL to a UTF-8 locale");
            config.put(key, value.toString());
            return this;
        }

        /** Sets the log directory, which is created if needed, and kept. The default is a temporary one. */
        public Builder directory(Path path) {
            require(!path.toString().isEmpty(), "the directory is empty: give a path, or omit it for a temporary one");
            directory = path;
            return this;
        }

        /** Sets the port on 127.0.0.1. The default is a free one. */
        public Builder port(int number) {
            port = number;
            return this;
        }

        /** Sets the startup timeout. The default is one minute. */
        public Builder timeout(Duration limit) {
            timeout = Objects.requireNonNull(limit, "timeout");
            return this;
        }

        /** Starts a broker and returns it once it serves clients, or throws {@link BrokerException}. */
        public TidemarkBroker start() {
            Path data = Objects.requireNonNullElse(directory,
                Path.of(System.getProperty("java.io.tmpdir"), "tidemark-" + UUID.randomUUID())).toAbsolutePath();
            require(!data.toString().contains(","),
                "Kafka would split the path " + data + " at its comma: choose another directory, or java.io.tmpdir");
            require(port == 0 || !config.containsKey("listeners"),
                "give the port either with port() or in the config listeners");
            Map<String, String> all = new TreeMap<>(config);
            all.putIfAbsent("tidemark.admin.listener", ""); // its fixed port would collide
            all.putIfAbsent("listeners", "PLAINTEXT://127.0.0.1:" + port);
            List<String> options = all.keySet().stream().map(key -> "--set=" + key + "=" + all.get(key)).toList();
            try {
                return new TidemarkBroker(new BrokerProcess(data, directory == null, options), data, timeout);
            } catch (IOException e) {
                throw new BrokerException("the broker did not start: " + e, e);
            }
        }

        private static void require(boolean valid, String message) {
            if (!valid) {
                throw new IllegalArgumentException(message);
            }
        }
    }
}
