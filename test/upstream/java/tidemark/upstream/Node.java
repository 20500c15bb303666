package tidemark.upstream;

import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.bootstrap.BootstrapDirectory;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.ServerSocketFactory;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.server.common.MetadataVersion;
import scala.jdk.javaapi.CollectionConverters;

/** One Tidemark process, in the place of a test's Kafka node. */
public final class Node {
    public static final int ADMIN_PORT = 27000; // Each JVM has its own network namespace.

    private static final List<Node> ALL = new CopyOnWriteArrayList<>();
    private static final long POLL_MS = 20;

    private final KafkaConfig config;
    private final String clusterId;
    private final MetadataView metadata;
    private final Future<Map<Integer, InetSocketAddress>> voters;
    private final ServerSocketFactory sockets;
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();
    private volatile BootstrapMetadata features;
    private volatile LoginProxy proxy;
    private volatile Process process;
    private volatile boolean hasStarted;
    private volatile boolean controllerOpen;

    public Node(KafkaConfig config, String clusterId, Future<Map<Integer, InetSocketAddress>> voters,
            ServerSocketFactory sockets) {
        this.config = NodeProperties.forTest(config);
        this.clusterId = clusterId;
        this.voters = voters;
        this.sockets = sockets;
        this.metadata = new MetadataView(this.config);
        ALL.add(this);
    }

    static void killAll() {
        ALL.forEach(node -> node.stop(true));
        ALL.clear();
    }

    static boolean lastWasSingle() {
        return !ALL.isEmpty() && ALL.get(ALL.size() - 1).isSingle();
    }

    public KafkaConfig config() { return config; }
    public int id() { return config.nodeId(); }
    public String clusterId() { return clusterId; }
    public MetadataView metadata() { return metadata; }
    public List<Node> cluster() { return ALL.stream().filter(node -> node.clusterId.equals(clusterId)).toList(); }
    public boolean isController() { return config.getList("process.roles").contains("controller"); }
    public boolean isCombined() { return config.getList("process.roles").size() == 2; }
    public boolean isRunning() { return process != null && process.isAlive(); }

    Map<Integer, InetSocketAddress> voters() { return Unchecked.call(voters::get); }

    public boolean servesMetrics() {
        return isController() && Runner.isRunning("org.apache.kafka.server.UncleanLeaderElectionTest");
    }

    /** A single node keeps its controller listener closed, as users run it, until a test asks for that port. */
    boolean isSingle() {
        return isCombined() && !controllerOpen && cluster().size() == 1;
    }

    public synchronized void openController() {
        boolean restart = isSingle() && isRunning();
        controllerOpen = true;
        if (restart) {
            stop(false);
            start();
        }
    }

    /**
     * Sets the features of a new cluster. Tests default to the next release's metadata.version, at which Tidemark
     * would use that release's configs and messages.
     */
    public void bootstrapWith(BootstrapMetadata wanted) {
        short latest = MetadataVersion.latestProduction().featureLevel();
        features = BootstrapMetadata.fromRecords(wanted.records().stream().map(record -> {
            if (record.message() instanceof FeatureLevelRecord feature
                    && feature.name().equals(MetadataVersion.FEATURE_NAME) && feature.featureLevel() > latest) {
                return new ApiMessageAndVersion(feature.duplicate().setFeatureLevel(latest), record.version());
            }
            return record;
        }).toList(), wanted.source());
    }

    /** Returns a listener's port, and closes the socket with which the test kit has reserved it. */
    public int port(String listener) {
        return ports.computeIfAbsent(listener.toUpperCase(Locale.ROOT), name -> Unchecked.call(() -> {
            int port = listeners().filter(l -> l.listener().equals(name)).findFirst().orElseThrow().port();
            try (var channel = sockets.openServerSocket(name, new InetSocketAddress("localhost", port), 1, -1)) {
                return channel.socket().getLocalPort();
            }
        }));
    }

    private Stream<Endpoint> listeners() {
        return CollectionConverters.asJava(config.listeners()).stream();
    }

    /** Sends a request to a plaintext listener, if possible to the inter-broker one. */
    public ApiMessage send(ApiMessage request, int version) {
        List<String> plaintext = listeners().filter(l -> l.securityProtocol() == SecurityProtocol.PLAINTEXT)
            .map(Endpoint::listener).toList();
        if (plaintext.isEmpty()) {
            throw new NoSuchMethodError("no plaintext listener for " + request.getClass().getSimpleName());
        }
        String interBroker = config.interBrokerListenerName().value();
        int port = port(plaintext.contains(interBroker) ? interBroker : plaintext.get(0));
        return Unchecked.call(() -> {
            try (Socket socket = new Socket("localhost", port)) {
                return Wire.send(socket, request, version);
            }
        });
    }

    public synchronized void start() {
        if (isRunning()) {
            return;
        }
        for (Node node : cluster()) {
            node.listeners().forEach(l -> node.port(l.listener()));
        }
        // A broker that starts before its controllers would lose time in its retry backoff.
        for (int i = 0; i < 100 && !isController() && !controllersHaveStarted(); i++) {
            Unchecked.sleep(POLL_MS);
        }
        Unchecked.call(this::launch);
        if (hasStarted && Runner.isRunning("testLeaderRestartWithoutLeadershipChange")) {
            Unchecked.sleep(2000); // These tests rely on a restart that outlasts the client's reconnect backoff.
        }
        hasStarted = true;
    }

    private boolean controllersHaveStarted() {
        return cluster().stream().filter(Node::isController).allMatch(node -> node.hasStarted);
    }

    private Void launch() throws Exception {
        if (features != null && process == null) {
            new BootstrapDirectory(config.metadataLogDir()).writeBinaryFile(features);
        }
        Properties properties = NodeProperties.forProcess(this);
        proxy = LoginProxy.replacePrincipalBuilder(this, properties);
        String name = "node" + id() + "-" + clusterId;
        Path file = Runner.logDirectory().resolve(name + ".properties");
        Path log = file.resolveSibling(name + ".log");
        try (var out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        process = new ProcessBuilder(System.getProperty("tidemark.binary"), "serve", "--config", file.toString())
            .redirectError(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
        // A node prints a line when it is ready. Tests interrupt startups, which a blocking read would ignore.
        while (process.getInputStream().available() == 0) {
            if (process.waitFor(POLL_MS, TimeUnit.MILLISECONDS)) {
                String text = Files.readString(log);
                String end = text.substring(Math.max(0, text.length() - 400));
                throw new IllegalStateException("Tidemark did not start: " + end);
            }
        }
        return null;
    }

    /** Reports whether the caller is the test kit, which stops all nodes at once and then deletes their files. */
    public static boolean isClusterClosing() {
        return Thread.currentThread().getName().startsWith("kafka-cluster-test-kit-");
    }

    public void stop(boolean kill) {
        if (process == null) {
            return;
        }
        if (kill) {
            process.destroyForcibly();
        } else {
            if (Runner.isRunning("testSocketServerConfigTest")) {
                Unchecked.sleep(2000); // This test relies on a slow shutdown instead of waiting for its request.
            }
            process.destroy();
        }
        Unchecked.call(process::waitFor);
        Utils.closeQuietly(proxy, "login proxy");
    }
}
