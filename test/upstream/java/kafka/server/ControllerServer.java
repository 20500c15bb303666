package kafka.server;

import com.yammer.metrics.core.UncleanElections;
import java.io.IOException;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.metadata.properties.PropertiesUtils;
import scala.Option;
import tidemark.upstream.Interfaces;
import tidemark.upstream.Node;

/** The class that Kafka's test harnesses construct to get a controller. */
public final class ControllerServer {
    private final SharedServer shared;
    private final Node node;
    private final CompletableFuture<Integer> port = new CompletableFuture<>();

    public ControllerServer(SharedServer shared, KafkaConfigSchema schema, BootstrapMetadata features) {
        this.shared = shared;
        this.node = shared.node();
        node.bootstrapWith(features);
    }

    public void startup() throws IOException {
        if (node.config().quorumConfig().voters().isEmpty()) {
            storeDirectoryId();
        }
        UncleanElections.register(node);
        port.complete(node.port(node.config().controllerListenerNames().get(0)));
        node.start();
    }

    /** To simulate a replaced disk, a test formats with one directory id and passes another in memory. */
    private void storeDirectoryId() throws IOException {
        String directory = node.config().metadataLogDir();
        Properties identity = shared.metaPropsEnsemble().logDirProps().get(directory).toProperties();
        PropertiesUtils.writePropertiesFile(identity, directory + "/meta.properties", false);
    }

    public SocketServer socketServer() {
        node.openController();
        return new SocketServer(node);
    }

    public void shutdown() { node.stop(Node.isClusterClosing()); }
    public void awaitShutdown() {}
    public SharedServer sharedServer() { return shared; }
    public KafkaConfig config() { return node.metadata().config(); }
    public String clusterId() { return node.clusterId(); }
    public Controller controller() { return Interfaces.controller(node); }
    public Option<?> authorizerPlugin() { return Interfaces.authorizer(node); }
    public KafkaRaftManager<?> raftManager() { return shared.raftManager(); }
    public CompletableFuture<Integer> socketServerFirstBoundPortFuture() { return port; }
}
